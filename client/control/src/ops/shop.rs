//! A load on all three services at once, as a shop makes it: orders into the database, sessions into the cache, and
//! invoices into the shared files.
//!
//! Each write has a number. At the end, every confirmed number must be there, and no refused one. A write without an
//! answer is never sent again.

mod services;

use super::load::Pause;
use crate::context::Context;
use crate::fail::{Code, Fail, Res};
use crate::home::Lock;
use crate::supervise::talk;
use crate::text::{count, span};
use plait_library::Outcome;
use serde::Serialize;
use serde_json::json;
pub(super) use services::open_cache;
use services::{Service, Writer};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until};

/// Largest number of orders in a run.
const ORDERS_MAX: u64 = 500_000;
/// Number of orders for each invoice.
const ORDERS_PER_FILE: u32 = 10;
/// With fewer confirmed writes of a service, the verdict is *unknown*.
const CONFIRMED_MIN: u64 = 3;
const SHOW_EVERY: Duration = Duration::from_millis(250);
/// Longest wait for a service before and after the load, and the pause between two attempts.
const SERVES_MAX: Duration = Duration::from_secs(30);
const TRY_EVERY: Duration = Duration::from_millis(50);

#[derive(Debug, Default, Clone, Serialize)]
pub struct Report {
    pub service: &'static str,
    pub yes: u64,
    pub no: u64,
    pub unknown: u64,
    /// Number of writes without an answer that turned out done.
    pub unknown_done: u64,
    /// Number of confirmed writes that are missing, and of refused writes that are there.
    pub lost: u64,
    pub done_but_refused: u64,
    /// The reason why the service could not be read at the end.
    pub not_checked: Option<String>,
    pub longest_pause_s: f64,
    pub longest_pause_because: Option<String>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Shop {
    /// `valid`, `invalid` or `unknown`.
    pub verdict: &'static str,
    pub sentence: String,
    pub span_s: f64,
    pub services: Vec<Report>,
}

impl Shop {
    /// The exit code; `None` if the verdict is *valid*.
    pub fn code(&self) -> Option<Code> {
        match self.verdict {
            "valid" => None,
            "invalid" => Some(Code::Invalid),
            _ => Some(Code::Unknown),
        }
    }
}

/// The answers of one service. A write's number is its index.
#[derive(Default)]
struct Ledger {
    outcomes: Vec<Outcome>,
    counts: [u64; 3],
    pause: Pause,
}

/// Refuses a load that would be too large to check.
pub fn check_size(span: Duration, rate: u32) -> Res<()> {
    if rate > 0 && span.as_secs_f64() * f64::from(rate) <= ORDERS_MAX as f64 {
        return Ok(());
    }
    let why = format!("a run has at most {} orders, and at least one a second", count(ORDERS_MAX));
    Err(Fail::usage("this load is not run", why).next("change --for or --rate"))
}

/// Runs the load for `time`, or until Ctrl-C, with `rate` orders a second.
pub async fn shop(ctx: &Context, time: Duration, rate: u32) -> Res<Shop> {
    crate::cluster::need_three(&ctx.place, "this load writes on three nodes, and compares them")?;
    check_size(time, rate)?;
    let mut interrupt = signal(SignalKind::interrupt())
        .map_err(|e| Fail::unfit("can't listen for signals", e.to_string()))?;
    talk::view(&ctx.place).await?;
    let _only = Lock::take(&ctx.place.run().join("shop.lock"), Duration::ZERO)?.ok_or_else(|| {
        Fail::state(
            "a shop's load runs on this cluster already",
            "two at a time would remove each other's writes",
        )
        .next(format!("wait for it; if it is a job, end it: {}", ctx.command("jobs cancel")))
    })?;
    let step = ctx.step("setup", "emptying the shop's table, key and directory");
    let mut writers = Vec::new();
    for service in Service::ALL {
        let mut writer = Writer::new(ctx, service)?;
        patiently(async || writer.empty().await).await.map_err(|why| {
            Fail::state(format!("the {} can't be prepared", service.name()), why).next(ctx.command("status"))
        })?;
        writers.push(writer);
    }
    step.done("");

    let step = ctx.step("load", format!("{rate} orders a second for {}", span(time)));
    let (ledgers, over, began) = (<[RefCell<Ledger>; 3]>::default(), Cell::new(false), Instant::now());
    let clock = async {
        let mut shows = interval(SHOW_EVERY);
        loop {
            tokio::select! {
                biased;
                _ = interrupt.recv() => break,
                () = sleep_until(began + time) => break,
                _ = shows.tick() => {
                    let counts = ledgers.each_ref().map(|ledger| ledger.borrow().counts);
                    let [yes, no, unknown] = [0, 1, 2].map(|at| counts.iter().map(|one| one[at]).sum::<u64>());
                    let now = format!("{} confirmed, {} refused, {} without an answer", count(yes), count(no), count(unknown));
                    let done = began.elapsed().as_secs_f64() / time.as_secs_f64();
                    step.figures(&now, &json!({ "done": done, "yes": yes, "no": no, "unknown": unknown }));
                }
            }
        }
        over.set(true);
        began.elapsed()
    };
    let every = Duration::from_secs(1) / rate;
    let [sql, cache, files] = &mut writers[..] else { unreachable!("there are three services") };
    let (took, ..) = tokio::join!(
        clock,
        sell(sql, every, &ledgers[0], &over),
        sell(cache, every, &ledgers[1], &over),
        sell(files, every * ORDERS_PER_FILE, &ledgers[2], &over)
    );
    let ledgers = ledgers.map(RefCell::into_inner);
    step.done(&format!("{} confirmed", count(ledgers.iter().map(|ledger| ledger.counts[0]).sum())));

    let step = ctx.step("check", "comparing the answers with what the cluster holds");
    let mut services = Vec::new();
    for (writer, ledger) in writers.iter_mut().zip(&ledgers) {
        let there = patiently(async || writer.numbers().await).await;
        let longest_pause_because = ledger.pause.cause(&ctx.place);
        services.push(Report { longest_pause_because, ..compare(writer.service.name(), ledger, there) });
    }
    step.done("");
    let (verdict, sentence) = judge(&services);
    Ok(Shop { verdict, sentence, span_s: took.as_secs_f64(), services })
}

async fn patiently<T>(mut attempt: impl AsyncFnMut() -> Result<T, String>) -> Result<T, String> {
    let deadline = Instant::now() + SERVES_MAX;
    loop {
        match attempt().await {
            Err(_) if Instant::now() < deadline => sleep(TRY_EVERY).await,
            result => return result,
        }
    }
}

async fn sell(writer: &mut Writer, every: Duration, ledger: &RefCell<Ledger>, over: &Cell<bool>) {
    let (mut pace, mut last_yes) = (interval(every), Instant::now());
    pace.set_missed_tick_behavior(MissedTickBehavior::Skip);
    while !over.get() {
        let number = ledger.borrow().outcomes.len() as u64;
        let outcome = writer.write(number).await;
        {
            let mut ledger = ledger.borrow_mut();
            ledger.outcomes.push(outcome);
            ledger.counts[outcome as usize] += 1;
            if outcome == Outcome::Yes {
                ledger
                    .pause
                    .note(std::mem::replace(&mut last_yes, Instant::now()).elapsed().saturating_sub(every));
            }
        }
        pace.tick().await;
    }
    ledger.borrow_mut().pause.note(last_yes.elapsed().saturating_sub(every));
}

fn compare(service: &'static str, ledger: &Ledger, there: Result<BTreeSet<u64>, String>) -> Report {
    let [yes, no, unknown] = ledger.counts;
    let report = Report {
        service,
        yes,
        no,
        unknown,
        longest_pause_s: ledger.pause.span.as_secs_f64(),
        ..Report::default()
    };
    let there = match there {
        Ok(there) => there,
        Err(why) => return Report { not_checked: Some(why), ..report },
    };
    let found = |wanted: Outcome| {
        there.iter().filter(|number| ledger.outcomes.get(**number as usize) == Some(&wanted)).count() as u64
    };
    Report {
        lost: yes - found(Outcome::Yes),
        done_but_refused: found(Outcome::No),
        unknown_done: found(Outcome::Unknown),
        ..report
    }
}

fn judge(services: &[Report]) -> (&'static str, String) {
    if let Some(Report { service, lost, done_but_refused, .. }) =
        services.iter().find(|s| s.lost + s.done_but_refused > 0)
    {
        let sentence = format!(
            "The {service} lacks {lost} confirmed writes, and has {done_but_refused} that were refused."
        );
        return ("invalid", sentence);
    }
    match services.iter().find(|s| s.not_checked.is_some() || s.yes < CONFIRMED_MIN) {
        Some(Report { service, not_checked: Some(why), .. }) => {
            ("unknown", format!("The {service} could not be read: {why}"))
        }
        Some(Report { service, .. }) => {
            ("unknown", format!("The {service} confirmed too few writes for a verdict."))
        }
        None => {
            let all = count(services.iter().map(|service| service.yes).sum());
            ("valid", format!("All {all} confirmed writes are there, and no refused one."))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Outcome::{No, Unknown, Yes};

    fn verdict(there: Result<&[u64], &str>) -> &'static str {
        let ledger =
            Ledger { outcomes: vec![Yes, Yes, Yes, No, Unknown], counts: [3, 1, 1], ..Ledger::default() };
        let there = there.map(|numbers| numbers.iter().copied().collect()).map_err(str::to_owned);
        judge(&[compare("cache", &ledger, there)]).0
    }

    #[test]
    fn a_lost_or_a_refused_write_is_invalid_and_an_unanswered_one_may_go_either_way() {
        assert_eq!([verdict(Ok(&[0, 1, 2])), verdict(Ok(&[0, 1, 2, 4]))], ["valid"; 2]);
        assert_eq!([verdict(Ok(&[0, 2, 4])), verdict(Ok(&[0, 1, 2, 3]))], ["invalid"; 2]);
        assert_eq!(verdict(Err("no majority")), "unknown");
    }
}
