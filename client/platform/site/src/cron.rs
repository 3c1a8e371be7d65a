//! Runs the application's cron jobs on one node at a time.
//!
//! Each node has this unit. The one that holds a lease in the cache runs the jobs, and kills them before its lease can
//! expire. It also notes each due time in the cache, so no time runs twice, and a new holder makes up for the last one.
//! A node that wakes from a freeze may go on with a job for a moment, until it has seen that its lease is over.

use crate::layout::{Host, Layout, port};
use croner::parser::CronParser;
use jiff::Timestamp;
use jiff::tz::Offset;
use plait_control::fail::{Fail, Res};
use plait_control::http::Request;
use plait_control::ports::local;
use plait_control::process::Process;
use plait_control::process::tree::Table;
use plait_control::slot::Slot;
use plait_library::resp::{Answer, AsyncConnection};
use plait_proto::doors;
use rustix::process::Signal;
use std::io;
use std::str::FromStr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::process::{Child, Command};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep_until, timeout_at};

/// The file in the unit's directory that has one job on each line.
pub(crate) const TABLE: &str = "crontab";
const DATABASE: &str = "15";
const HOLDER: &str = "plait:cron";
/// The lease, and the part of it that its holder uses, at a timing scale of 1.
const LEASE: Duration = Duration::from_secs(4);
const USED: Duration = Duration::from_secs(3);
const ROUND: Duration = Duration::from_millis(500);

const HOLD: &str = "local holder = redis.call('GET', KEYS[1]) \
    if holder and holder ~= ARGV[1] then return 0 end \
    redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2]) return 1";
const RELEASE: &str = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end return 1";
const CLAIM: &str = "if tonumber(redis.call('GET', KEYS[1]) or 0) >= tonumber(ARGV[1]) then return 0 end \
    redis.call('SET', KEYS[1], ARGV[1], 'EX', 86400) return 1";

#[derive(Debug, Clone)]
enum Schedule {
    /// Seconds between two runs.
    Every(i64),
    Times(Box<croner::Cron>),
}

/// A line of a crontab: five fields for the times, in UTC, or `@every 30s`; then a command for the shell.
#[derive(Debug, Clone)]
pub struct Job {
    pub line: String,
    schedule: Schedule,
    command: String,
}

/// Rewrites the loose forms that crontabs may have, and that croner refuses or reads in another way.
fn strict_field(field: &str, is_weekday: bool) -> String {
    let field = field.replace('?', "*").replace('+', "");
    let entries = field.split(',').filter(|entry| !entry.is_empty());
    let entries = entries.map(|entry| match entry.split_once('/') {
        // A step from one weekday goes on to 7, which is Sunday.
        Some((first, step)) if is_weekday && !first.is_empty() && !first.contains(['*', '-']) => {
            format!("{first}-7/{step}")
        }
        _ => entry.to_owned(),
    });
    entries.collect::<Vec<_>>().join(",")
}

fn parse_times(fields: &[&str]) -> Result<croner::Cron, croner::CronError> {
    let fields: Vec<String> =
        fields.iter().enumerate().map(|(at, field)| strict_field(field, at == 4)).collect();
    // This allows a step from one number, as in `5/15`.
    let parser = CronParser::builder().sloppy_ranges(true).build();
    parser.parse(&fields.join(" "))
}

impl FromStr for Job {
    type Err = Fail;

    fn from_str(line: &str) -> Res<Job> {
        let line = line.trim();
        let wrong = |why: String| {
            Fail::usage(format!("'{line}' is no cron job"), why)
                .next("write its times and its command: --cron '*/5 * * * * php cron.php'")
                .next("--cron '@every 30s php cron.php'")
        };
        let count = if line.starts_with("@every") {
            2
        } else if line.starts_with('@') {
            1
        } else {
            5
        };
        let fields: Vec<&str> = line.split_whitespace().take(count).collect();
        let command = fields.iter().fold(line, |rest, field| rest[field.len()..].trim_start());
        if command.is_empty() || line.contains(['\n', '\0']) {
            return Err(wrong("it must be one line, with a command after its times".into()));
        }
        let schedule = match fields[..] {
            ["@every", span] => match plait_control::faults::span(span).map(|span| span.as_secs() as i64) {
                Ok(seconds @ 1..) => Schedule::Every(seconds),
                _ => return Err(wrong(format!("'{span}' is no time of a second or more"))),
            },
            _ => Schedule::Times(parse_times(&fields).map_err(|e| wrong(e.to_string()))?.into()),
        };
        Ok(Job { line: line.to_owned(), schedule, command: command.to_owned() })
    }
}

impl Job {
    /// The first due time after `now`, both in seconds since 1970. `None` if there is none.
    fn next(&self, now: i64) -> Option<i64> {
        match &self.schedule {
            Schedule::Every(seconds) => Some((now / seconds + 1) * seconds),
            Schedule::Times(times) => {
                let now = Offset::UTC.to_datetime(Timestamp::from_second(now).ok()?);
                let next = times.find_next_occurrence(&now, false).ok()?;
                Some(Offset::UTC.to_timestamp(next).ok()?.as_second())
            }
        }
    }
}

struct Timer {
    job: Job,
    next: Option<i64>,
    /// The newest due time, until this node has tried to claim it.
    due: Option<i64>,
    running: Option<Child>,
}

fn wall() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs() as i64
}

fn log(text: &str) {
    eprintln!("{} {text}", wall());
}

async fn connect(layout: &Layout, port: u16) -> io::Result<AsyncConnection> {
    let mut cache = AsyncConnection::open(local(port)).await?;
    if let Some(password) = &layout.cache_password {
        cache.ask(&["AUTH", password]).await?;
    }
    match cache.ask(&["SELECT", DATABASE]).await? {
        Answer::Error(why) => Err(io::Error::other(why)),
        _ => Ok(cache),
    }
}

/// The node that runs the jobs now.
pub(crate) async fn holder(layout: &Layout) -> Option<Slot> {
    let mut cache = connect(layout, layout.block.front(&doors::CACHE_FRONT)).await.ok()?;
    let Answer::Bytes(holder) = cache.ask(&["GET", HOLDER]).await.ok()? else { return None };
    String::from_utf8_lossy(&holder).split(' ').next()?.parse().ok()
}

struct Cron<'a> {
    layout: &'a Layout,
    slot: Slot,
    /// This process's name in the lease.
    me: String,
    cache: Option<AsyncConnection>,
    holds_until: Option<Instant>,
    timers: Vec<Timer>,
}

impl Cron<'_> {
    async fn script(&mut self, script: &str, words: &[&str]) -> io::Result<bool> {
        // The connection is put back only after a whole answer.
        let mut cache = match self.cache.take() {
            Some(cache) => cache,
            None => connect(self.layout, self.layout.block.port(&doors::CACHE, self.slot)).await?,
        };
        let Answer::Integer(answer) = cache.ask(&[&["EVAL", script, "1"], words].concat()).await? else {
            return Err(io::Error::other("the cache has refused"));
        };
        self.cache = Some(cache);
        Ok(answer == 1)
    }

    /// Renews or takes the lease, and starts the jobs that are due.
    async fn round(&mut self) -> io::Result<()> {
        // The jobs reach search, queue and partners through this node's gateway.
        let gateway = self.layout.at(Host::Gateway(self.slot), port::HTTP);
        Request::get("/.plait/health")
            .send(gateway, self.layout.scaled(ROUND))
            .await
            .map_err(io::Error::other)?;
        let (asked, me) = (Instant::now(), self.me.clone());
        if !self.script(HOLD, &[HOLDER, &me, &self.layout.scaled(LEASE).as_millis().to_string()]).await? {
            self.give_up();
            return Ok(());
        }
        if self.holds_until.replace(asked + self.layout.scaled(USED)).is_none() {
            log("this node runs the jobs now");
        }
        for at in 0..self.timers.len() {
            let Timer { due: Some(due), running: None, job, .. } = &self.timers[at] else { continue };
            let (key, due) = (format!("{HOLDER}:{}", job.line), due.to_string());
            let is_mine = self.script(CLAIM, &[&key, &due]).await?;
            let timer = &mut self.timers[at];
            timer.due = None;
            if is_mine && self.holds_until > Some(Instant::now()) {
                let mut shell = Command::new("/bin/sh");
                shell.args(["-c", &timer.job.command]).current_dir(self.layout.code(self.slot));
                let started =
                    shell.spawn().inspect_err(|e| log(&format!("can't start {}: {e}", timer.job.command)));
                timer.running = started.ok();
            }
        }
        Ok(())
    }

    /// Kills the jobs, and the processes that ended jobs have left in the background.
    fn give_up(&mut self) {
        if self.holds_until.take().is_none() {
            return;
        }
        log("this node no longer runs the jobs");
        let me = Process::myself();
        loop {
            let mut jobs = Table::read().tree(&me, &self.layout.place.dir());
            jobs.retain(|process| *process != me);
            if jobs.is_empty() {
                break;
            }
            for job in jobs {
                job.signal(Signal::KILL);
                job.wait(ROUND);
            }
        }
        self.timers.iter_mut().for_each(|timer| timer.running = None);
    }

    fn look_at_timers(&mut self) {
        let now = wall();
        for timer in &mut self.timers {
            if timer.next.is_some_and(|next| next <= now) {
                (timer.due, timer.next) = (timer.next, timer.job.next(now));
            }
            if let Some(status) = timer.running.as_mut().and_then(|running| running.try_wait().ok()?) {
                timer.running = None;
                if !status.success() {
                    log(&format!("{} has failed, {status}", timer.job.command));
                }
            }
        }
    }

    async fn keep_going(&mut self) {
        loop {
            let began = Instant::now();
            self.look_at_timers();
            let deadline = self.holds_until.unwrap_or(began + self.layout.scaled(USED));
            let _ = timeout_at(deadline, self.round()).await;
            sleep_until(self.holds_until.map_or(began + ROUND, |until| until.min(began + ROUND))).await;
            if self.holds_until.is_some_and(|until| until <= Instant::now()) {
                self.give_up();
            }
        }
    }
}

/// Runs the unit of one node until it gets SIGTERM.
pub async fn serve(layout: &Layout, slot: Slot) -> Res<()> {
    let mut term = signal(SignalKind::terminate())
        .map_err(|e| Fail::unfit("can't listen for signals", e.to_string()))?;
    let path = layout.unit_dir(&format!("{slot}/cron")).join(TABLE);
    let table = std::fs::read_to_string(&path).map_err(|e| Fail::file("read", &path, &e))?;
    let timer = |job: Job| Timer { next: job.next(wall()), job, due: None, running: None };
    let timers = table.lines().map(|line| line.parse().map(timer)).collect::<Res<_>>()?;
    let me = format!("{slot} {}", std::process::id());
    let mut cron = Cron { layout, slot, me: me.clone(), cache: None, holds_until: None, timers };
    tokio::select! {
        () = cron.keep_going() => {}
        _ = term.recv() => {}
    }
    cron.give_up();
    let _ = tokio::time::timeout(ROUND, cron.script(RELEASE, &[HOLDER, &me])).await;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_times_and_a_command() {
        // This is Thursday, 1 January 1970, at 00:01:05.
        let read = |line: &str| line.parse::<Job>().map(|job| (job.next(65), job.command));
        assert_eq!(read(" */5\t* * *  * php  a.php '* b'\r"), Ok((Some(300), "php  a.php '* b'".into())));
        assert_eq!(read("0 0 9 * 5 x"), Ok((Some(86_400), "x".into())), "the day or the weekday");
        assert_eq!(read("@hourly x"), Ok((Some(3600), "x".into())));
        assert_eq!(read("@every 30s x"), Ok((Some(90), "x".into())));
        for line in
            ["", "* * * * *", "61 * * * * x", "* * * php a.php b", "@every 1ms x", "@often x", "@hourly a\nb"]
        {
            assert!(read(line).is_err(), "{line}");
        }
    }

    #[test]
    fn loose_times_are_due_when_their_strict_forms_are() {
        let due_times = |times: &str| {
            let job: Job = format!("{times} x").parse().unwrap();
            std::iter::successors(job.next(0), |&now| job.next(now)).take(50).collect::<Vec<_>>()
        };
        for (loose, strict) in [
            ("5/15 /6 * * *", "5,20,35,50 0,6,12,18 * * *"),
            ("? ?/12 ? ? ?", "* 0,12 * * *"),
            ("+5 0 9 * +5", "5 0 9 * 5"),
            ("1, ,2 3,,4 * *", "1 2 3,4 * *"),
            ("0 0 * * 5/2", "0 0 * * 0,5"),
            ("0 0 * * mon/3", "0 0 * * 0,1,4"),
        ] {
            assert_eq!(due_times(loose), due_times(strict), "{loose}");
        }
    }
}
