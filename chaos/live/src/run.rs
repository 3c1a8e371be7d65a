//! Runs the workloads, one after the other, each with its own directory, and returns their verdicts.

use crate::alone::alone;
use crate::fault::{self, Fault};
use crate::one::{Judged, One};
use crate::target;
use plait_base::Draws;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::supervise::talk;
use plait_load::{Service, Settings};
use plait_trial::{Load, Pace, Server};
use std::path::PathBuf;
use std::time::Duration;

/// Largest number of clients.
const CLIENTS_MAX: u32 = 1_024;
/// Maximum rate, in transactions per second. One process can't measure higher rates reliably.
const RATE_MAX: f64 = 100_000.0;
const SPAN: Duration = Duration::from_secs(60);

#[derive(Debug, Clone)]
pub enum Faults {
    None,
    /// `are_named` is false for the default kinds, of which a short run may lack some.
    Drawn {
        words: Vec<String>,
        every: Duration,
        are_named: bool,
    },
    Plan(PathBuf),
}

#[derive(Debug, Clone)]
pub struct Options {
    /// The workloads to run. The total run time is divided among them.
    pub workloads: Vec<String>,
    pub settings: Settings,
    /// The consistency model for the verdict. `None` selects the model that matches the isolation level.
    pub model: Option<String>,
    /// Addresses of foreign servers. Empty: the cluster of the context.
    pub targets: Vec<String>,
    pub faults: Faults,
    /// Length of the run. `None` means the plan's length, or one minute if there is no plan.
    pub span: Option<Duration>,
    /// Transactions per second.
    pub rate: f64,
    pub clients: u32,
    pub seed: u64,
    /// Longest time for a statement or a login.
    pub deadline: Duration,
    pub out: Option<PathBuf>,
}

fn check(options: &Options) -> Res<()> {
    for name in &options.workloads {
        plait_load::make(name, &options.settings).map_err(|why| {
            Fail::usage(why.to_string(), "name one of these workloads").next("--workload bank,list-append")
        })?;
    }
    if options.workloads.is_empty() {
        return Err(Fail::usage("no workload was named", "there is nothing to run").next("--workload bank"));
    }
    if !(1..=CLIENTS_MAX).contains(&options.clients) {
        return Err(Fail::usage(
            format!("{} clients can't be run", options.clients),
            format!("there are 1 to {CLIENTS_MAX}"),
        )
        .next("--clients 9"));
    }
    if !(options.rate > 0.0 && options.rate <= RATE_MAX) {
        return Err(Fail::usage(
            format!("{} transactions a second can't be run", options.rate),
            format!("a rate is above 0 and at most {RATE_MAX}"),
        )
        .next("--rate 200/s"));
    }
    if !options.targets.is_empty() && !matches!(options.faults, Faults::None) {
        return Err(Fail::usage(
            "faults can be made only on a cluster of Plait",
            "of another cluster only the client protocol is known, not its processes and links",
        )
        .next("leave out --faults and --plan, and break the other cluster yourself while this runs")
        .next("leave out --target, to use the cluster that `plait up` started"));
    }
    Ok(())
}

/// The servers of a service.
async fn servers(ctx: &Context, options: &Options, name: &str, service: Service) -> Res<Vec<Server>> {
    if options.targets.is_empty() {
        talk::view(&ctx.place).await.map_err(|fail| {
            Fail::unfit("there is no cluster", format!("{}: {}", fail.what, fail.why))
                .next(format!("start one: {}", ctx.command("up")))
                .next("name another: --name NAME, --data-dir DIR")
                .next("ask another cluster: --target mysql://user:password@host:port/db")
        })?;
        return Server::all(ctx, service);
    }
    let (offered, servers) = target::foreign(&options.targets)?;
    if offered != service {
        let names = if offered == Service::Sql { &plait_load::NAMES[..] } else { &plait_load::CACHE_NAMES };
        return Err(Fail::usage(format!("{name} can't run on this target"), "it needs another protocol")
            .next(format!("choose a --workload among {}", names.join(", "))));
    }
    Ok(servers)
}

/// Checks that every server accepts a login, before the run changes anything.
async fn reach(options: &Options, load: &Load) -> Res<()> {
    for server in &load.servers {
        load.reach(server).await.map_err(|why| {
            let at = server.socket().map_or(String::new(), |(host, port)| format!(" ({host}:{port})"));
            let fail = Fail::unfit(format!("can't log in to {}{at}", server.name), why);
            match options.targets.is_empty() {
                true => fail.next("start what does not run: plait up").next("undo faults: plait heal"),
                false => {
                    fail.next("check address, user, password and database").next("check that the server runs")
                }
            }
        })?;
    }
    Ok(())
}

/// The first signal ends the load; faults are undone and the last reads are made. The second ends the run.
pub async fn run(ctx: &Context, options: &Options) -> Res<Vec<Judged>> {
    check(options)?;
    let mut loads = Vec::new();
    for (number, name) in (0_u64..).zip(&options.workloads) {
        let work = plait_load::make(name, &options.settings).expect("the name was checked");
        let servers = servers(ctx, options, name, work.service()).await?;
        // The first workload uses the seed unchanged, so it generates the same transactions as when it runs alone.
        let seed = match number {
            0 => options.seed,
            n => Draws::new(options.seed, "live-workload", n).below(1_000_000_000),
        };
        let (clients, pace) = (0..options.clients as usize, Pace::Open(options.rate));
        loads.push(Load { clients, pace, seed, deadline: options.deadline, ..Load::new(work, servers) });
    }
    // Runs on different services of one cluster must take the same lock.
    let is_ours = options.targets.is_empty();
    let _alone = alone(&if is_ours { Server::all(ctx, Service::Sql)? } else { loads[0].servers.clone() }[0])?;
    for fault in if is_ours { talk::view(&ctx.place).await?.faults } else { Vec::new() } {
        ctx.note(&format!("there is a fault already, which will be undone at the end: {}", fault.text));
    }
    for load in &loads {
        reach(options, load).await?;
    }
    let (plan, plan_span) = read_plan(ctx, &options.faults)?;
    let span = options.span.or(plan_span).unwrap_or(SPAN) / loads.len() as u32;
    ctx.cancelled_by_signals(async {
        let mut all = Vec::new();
        for load in loads.iter().take_while(|_| !ctx.is_cancelled()) {
            let faults = match &options.faults {
                Faults::Drawn { words, every, .. } => fault::draw(load.seed, words, *every, span)?,
                _ => plan.clone().unwrap_or_default(),
            };
            all.push(One { ctx, options, load, span }.run(faults).await?);
        }
        Ok(all)
    })
    .await
}

fn read_plan(ctx: &Context, faults: &Faults) -> Res<(Option<Vec<Fault>>, Option<Duration>)> {
    let Faults::Plan(file) = faults else { return Ok((None, None)) };
    let name = file.display().to_string();
    let unreadable = |why: String| Fail::usage(format!("{name} can't be read"), why).next("name a plan.json");
    let bytes = std::fs::read(file).map_err(|why| unreadable(why.to_string()))?;
    let text = plait_control::text::decode(&bytes).map_err(|why| unreadable(why.to_string()))?;

    let (faults, span_ms) = fault::read(&text, &name)?;
    plait_world::plan::Plan::warnings(&text)
        .iter()
        .for_each(|warning| ctx.note(&format!("{name}: {warning}")));
    if plait_world::plan::Plan::parse(&text).is_ok_and(|plan| plan.play.is_some()) {
        ctx.note(&format!(
            "{name}: the playground's actions are left out; use a scenario: plait test --live"
        ));
    }
    Ok((Some(faults), Some(Duration::from_millis(span_ms.max(1)))))
}
