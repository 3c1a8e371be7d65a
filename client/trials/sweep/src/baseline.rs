//! Runs the command without a fault until its caches are warm, and keeps the requests that it then sends.

use crate::runs::{Pace, Ran, Runner};
use crate::shell::Exit;
use plait_control::aim::{Kind, Order, REQUESTS_MAX, Request};
use plait_control::context::{Context, Step};
use plait_control::fail::{Fail, Res};
use plait_control::text;
use std::collections::BTreeSet;
use std::time::Duration;

/// The doors must have no request for this time before the first run.
const LISTEN: Duration = Duration::from_millis(300);
/// Largest number of runs that are spent on finding two with the same requests.
const RUNS_MAX: usize = 8;
const EXCUSES_MAX: usize = 32;

pub(crate) struct Baseline {
    /// The requests of the last run.
    pub requests: Vec<Request>,
    /// The shape and the occurrence of each request of the run before it.
    earlier: BTreeSet<(u32, u32)>,
    /// The time of the command.
    pub took: Duration,
    /// The ports of nodes that the application uses past the front doors.
    pub bypassed: Vec<String>,
}

fn names<'a>(requests: impl IntoIterator<Item = &'a Request>) -> BTreeSet<(u32, u32)> {
    requests.into_iter().map(|request| (request.key, request.nth)).collect()
}

impl Baseline {
    /// True if both runs have sent this request.
    pub fn is_steady(&self, request: &Request) -> bool {
        self.earlier.contains(&(request.key, request.nth))
    }

    /// True if a run without a fault sends this request too.
    pub fn has(&self, request: &Request) -> bool {
        self.requests.iter().any(|usual| (usual.key, usual.nth) == (request.key, request.nth))
    }
}

/// The error for requests that the command has not sent. `None` if there are only such as keep a connection alive.
fn other_traffic(requests: &[Request]) -> Option<Fail> {
    let request = requests.iter().rfind(|request| request.kind != Kind::Setup)?;
    let why =
        format!("`{}` came while no command ran; a sweep would take it for the command's", request.shape);
    Some(
        Fail::state("another client uses the front doors", why)
            .next("stop that client; run work in the background with --settle")
            .next("or give the sweep a cluster of its own, with `plait run`"),
    )
}

/// Fails unless a run without a fault has placed exactly its order.
fn check(ctx: &Context, ran: &Ran) -> Res<()> {
    if ran.record.requests.len() >= REQUESTS_MAX {
        let why = format!("a sweep takes fewer than {} for one order", text::count(REQUESTS_MAX as u64));
        return Err(Fail::usage("the command sends too many requests", why)
            .next("move what prepares the data to --before"));
    }
    if let Some(failure) = ran.exits[0].failure() {
        return Err(Fail::state("the command fails without any fault", format!("it {failure}")).next(
            format!("make it work first, with $PLAIT_ORDER and the variables of: {}", ctx.command("env")),
        ));
    }
    if let Some(fail) = other_traffic(&ran.record.requests).filter(|_| !ran.is_quiet) {
        return Err(fail);
    }
    ran.harm.as_ref().map_or(Ok(()), |harm| {
        Err(Fail::state("the data is wrong without any fault", harm.clause())
            .next("--orders must return one row for each order, with the value of $PLAIT_ORDER in it")
            .next("each check must hold after an order"))
    })
}

/// True if the last two runs have sent the same requests, or if more runs are not worth their time.
fn are_enough(runs: &[Ran]) -> bool {
    let [.., earlier, last] = runs else { return false };
    let of_data = |ran: &Ran| names(ran.record.requests.iter().filter(|request| request.kind != Kind::Setup));
    runs.len() == RUNS_MAX || of_data(earlier) == of_data(last)
}

pub(crate) async fn record(runner: &mut Runner<'_>, step: &Step<'_>) -> Res<Baseline> {
    let ctx = runner.ctx;
    // Each connection of a pool that the sweep has closed may fail one run.
    let mut excuses = runner.doors.order(Order::Look).await?.closed.min(EXCUSES_MAX);
    tokio::time::sleep(LISTEN).await;
    other_traffic(&runner.doors.take().await?.requests).map_or(Ok(()), Err)?;

    let mut runs: Vec<Ran> = Vec::new();
    while !are_enough(&runs) {
        step.now(&format!("run {}", runs.len() + 1));
        let ran = runner.run(None, Pace::default()).await?.map_err(|broken| {
            Fail::state("a check fails before any order", broken.clause())
                .next("correct it, or prepare the data with --before")
        })?;

        if matches!(ran.exits[0], Exit::Failed(_)) && ran.is_quiet && excuses > 0 {
            excuses -= 1;
            continue;
        }
        check(ctx, &ran)?;
        runs.push(ran);
    }

    let (Some(last), Some(earlier)) = (runs.pop(), runs.pop()) else { unreachable!("two have run") };
    step.gives(&text::counted(last.record.requests.len() as u64, "request"));
    Ok(Baseline {
        earlier: names(&earlier.record.requests),
        requests: last.record.requests,
        took: last.took,
        bypassed: last.bypassed.intersection(&earlier.bypassed).cloned().collect(),
    })
}
