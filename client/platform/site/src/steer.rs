//! Takes machines out of the running balancers, and puts them back, through the balancers' sockets.
//!
//! Invariant: a web node gets a request only after it has passed a check, and no machine loses a request that it has.

use crate::layout::{Layout, PAIR};
use crate::machine::Machine;
use crate::status::balance;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::supervise::talk;
use std::time::Duration;

/// Longest wait for the requests of the machines that leave, at a timing scale of 1, and for a balancer's answer.
pub const WAIT_MAX: Duration = Duration::from_secs(120);
/// The backends of a balancer that check the gateways. All others follow these two.
const CHECKING: [&str; 2] = ["ready", "alive"];

/// A machine, as one balancer sees it.
struct Server {
    is_disabled: bool,
    /// The requests that it has now.
    requests: u64,
}

impl Server {
    /// Reads the answer to `show stat`. `None` if it lacks this machine.
    fn of(statistics: &str, machine: Machine) -> Option<Server> {
        // The manual of HAProxy, section 9.1, fixes the order of these columns.
        let (name, rows) =
            (machine.to_string(), statistics.lines().map(|line| line.split(',').collect::<Vec<_>>()));
        let rows: Vec<Vec<&str>> = rows.filter(|row| row.len() > 17 && row[1] == name).collect();
        (!rows.is_empty()).then(|| Server {
            is_disabled: rows.iter().all(|row| row[17].starts_with("MAINT")),
            requests: rows.iter().filter_map(|row| row[4].parse::<u64>().ok()).sum(),
        })
    }
}

/// Changes machines in one balancer, and returns their state afterwards. `None` if it did not answer in time.
async fn change(
    layout: &Layout,
    balancer: &str,
    machines: &[Machine],
    changes: fn(&Server) -> &'static [&'static str],
) -> Option<Vec<Server>> {
    let (before, mut commands) = (balance::ask(layout, balancer, "show stat").await, String::new());
    for machine in machines {
        for change in changes(&Server::of(&before, *machine)?) {
            commands.extend(CHECKING.map(|backend| format!("set server {backend}/{machine} {change};")));
        }
    }
    let after = balance::ask(layout, balancer, &format!("{commands}show stat")).await;
    machines.iter().map(|machine| Server::of(&after, *machine)).collect()
}

/// Repeats changes in every balancer that runs, until `is_done` holds for all these machines. False after `patience`.
async fn steer(
    ctx: &Context,
    layout: &Layout,
    machines: &[Machine],
    changes: fn(&Server) -> &'static [&'static str],
    is_done: fn(&Server) -> bool,
    patience: Duration,
) -> Res<bool> {
    let look = async || {
        let (units, mut done) = (talk::units(&layout.place).await?, true);
        for name in PAIR.map(|copy| format!("lb{copy}")) {
            if units.iter().any(|unit| unit.name == name && unit.state.up()) {
                done &=
                    change(layout, &name, machines, changes).await.is_some_and(|all| all.iter().all(is_done));
            }
        }
        Ok(done)
    };
    ctx.until_true(patience, look).await
}

fn silent(ctx: &Context) -> Fail {
    Fail::timeout("a balancer does not take the change", "it does not answer at its socket")
        .next(format!("start it again: {}", ctx.command("site up")))
}

/// Lets the balancers use all machines of the site, each from its next good check on.
pub async fn admit(ctx: &Context, layout: &Layout) -> Res<()> {
    // HAProxy takes a server for healthy when it is enabled. So it is marked as down while it can get no request.
    let changes = |server: &Server| match server.is_disabled {
        true => &["state drain", "health down", "state ready"][..],
        false => &["state ready"],
    };
    let machines: Vec<Machine> = layout.machines().collect();
    let is_done = steer(ctx, layout, &machines, changes, |server| !server.is_disabled, WAIT_MAX).await?;
    is_done.then_some(()).ok_or_else(|| silent(ctx))
}

/// Gives these machines no new requests, and waits for those that they have. `what` says what it means if they take too
/// long. [`admit`] undoes it.
pub async fn drain(ctx: &Context, layout: &Layout, machines: &[Machine], what: &str) -> Res<()> {
    let changes = |server: &Server| if server.is_disabled { &[][..] } else { &["state drain"] };
    let patience = ctx.patience(layout.scaled(WAIT_MAX));
    if steer(ctx, layout, machines, changes, |server| server.requests == 0, patience).await? {
        return Ok(());
    }
    let names = machines.iter().map(Machine::to_string).collect::<Vec<_>>().join(" or ");
    let why = format!(
        "after {} s a request still runs on {names}, or a balancer does not answer",
        patience.as_secs()
    );
    Err(Fail::timeout(what, why)
        .next("wait longer: add --timeout 10m")
        .next(format!("cut its requests off: {}", ctx.command(&format!("kill {}/php", machines[0])))))
}

/// Disables machines that have no request.
pub async fn disable(ctx: &Context, layout: &Layout, machines: &[Machine]) -> Res<()> {
    let is_done =
        steer(ctx, layout, machines, |_| &["state maint"], |server| server.is_disabled, WAIT_MAX).await?;
    is_done.then_some(()).ok_or_else(|| silent(ctx))
}
