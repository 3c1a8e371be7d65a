//! Carries out a command's actions on real processes. The shell, the console's buttons and scenarios all use it.

use super::failover::{self, Moved};
use super::up::Up;
use super::{bootstrap, fault, mend, node, real, status, unit, wait};
use crate::cluster::service_word;
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::real::Service;
use crate::real::plan::UNITS;
use crate::service::Services;
use crate::slot::{CACHE_ROLES, Slot};
use crate::supervise::talk::{self, Deed, Done};
use plait_words::command::{Action, Change, Named};
use plait_words::fault::Fault;

/// What an action has done.
pub enum Executed {
    Done(Done),
    PoweredOff(Vec<Slot>, Done),
    Moved(Moved),
    /// The nodes, and the directories that have their old files.
    Wiped(Vec<Slot>, Vec<String>),
    Started(Box<Up>),
}

impl Executed {
    pub fn sentence(&self) -> String {
        match self {
            Executed::Done(done) | Executed::PoweredOff(_, done) => done.text.clone(),
            Executed::Moved(moved) => format!("{} is the cache's primary", moved.to),
            Executed::Wiped(_, aside) => format!("the old files are kept in {}", aside.join(", ")),
            Executed::Started(_) => "the cluster is up".to_owned(),
        }
    }
}

/// The node that leads, for a command that names this role. It waits for an election that is under way.
async fn leader(ctx: &Context, role: &str) -> Res<Slot> {
    talk::view(&ctx.place).await?;
    let advice = format!("see the nodes, and name one of them: {}", ctx.command("status"));

    if CACHE_ROLES.contains(&role) && Services::at(&ctx.place)?.real().contains(&Service::Cache) {
        let why = "the real Redis chooses its primary apart from the leader";
        return Err(Fail::usage(format!("'{role}' names no node of this cluster"), why).next(advice));
    }

    status::elected_leader(ctx).await?.ok_or_else(|| {
        Fail::state("no node leads now", "an election is under way, or no two nodes reach each other")
            .next(advice)
    })
}

/// The node that has this name or role now.
pub async fn node_of(ctx: &Context, named: &Named<Slot>) -> Res<Slot> {
    let Some(role) = named.role() else { return named.text().parse() };
    let leader = leader(ctx, &role).await?;
    named.resolve(&|_| Ok(leader))
}

/// The actions of a command, with the roles that the nodes have now.
pub async fn actions_of(ctx: &Context, change: &Change) -> Res<Vec<Action>> {
    let sample = change.sample_actions()?;
    let Some(role) = change.role() else { return Ok(sample) };
    let leader = leader(ctx, &role).await?;
    change.actions(&|_| Ok(leader))
}

/// Refuses the name of a real server, such as `n2/redis`, on a cluster that has Plait's own service in its place.
fn refuse_absent_server(ctx: &Context, unit: &str) -> Res<()> {
    let Some((node, word)) = unit.split_once('/') else { return Ok(()) };
    let Some((_, service, _)) = UNITS.iter().find(|(.., own)| *own == word) else { return Ok(()) };
    if Services::at(&ctx.place)?.real().contains(service) {
        return Ok(());
    }

    let service = service_word(*service);
    let why =
        format!("only a cluster with `--real {service}` has it; here the service is a part of the node");
    Err(Fail::state(format!("there is no unit '{unit}'"), why)
        .next(format!("name the whole node: {node}"))
        .next(format!("start a cluster with the real service: plait up --name real --real {service}")))
}

async fn power_off(ctx: &Context, slot: Option<Slot>) -> Res<Executed> {
    node::power_off(ctx, slot).await.map(|(slots, done)| Executed::PoweredOff(slots, done))
}

async fn heal_all(ctx: &Context, waits: bool) -> Res<Done> {
    let faults = talk::view(&ctx.place).await?.faults.into_iter().map(|fault| fault.id).collect();
    mend::everything(ctx).await?;

    if waits {
        wait::wait(ctx, wait::What::Ready, None).await?;
        unit::ready(ctx, |_| true, |_| {}).await?;
    }
    let text = format!("No fault is active, and all nodes {}", if waits { "serve" } else { "run" });
    Ok(Done { text, faults, pending: Vec::new() })
}

/// If `waits` is true, an action that starts something returns when that serves.
pub async fn execute(ctx: &Context, action: &Action, waits: bool) -> Res<Executed> {
    if let Some(units) = action.units() {
        refuse_absent_server(ctx, &units.name)?;
    }

    let done = match action {
        Action::Fault(Fault::PowerOff(slot)) => return power_off(ctx, *slot).await,
        Action::PowerOffBeforeAnswer(slot) => {
            node::withhold_answer(ctx, *slot).await?;
            return power_off(ctx, *slot).await;
        }
        Action::Fault(fault) => fault::make(ctx, fault).await?,

        Action::Start(slot) => Box::pin(node::start(ctx, *slot, waits, false)).await?,
        Action::Refill(slot) => Box::pin(node::start(ctx, *slot, waits, true)).await?,
        Action::Resume(slot) => node::resume(ctx, *slot).await?,
        Action::ResumeUnits(units) => unit::act_on_all(ctx, units, Deed::Resume).await?,
        Action::StartUnits(units) => {
            let done = unit::act_on_all(ctx, units, Deed::Start).await?;
            if waits {
                unit::ready(ctx, |unit| units.members.contains(&unit.name), |_| {}).await?;
                real::server_ready(ctx, &units.name).await?;
            }
            done
        }

        Action::Heal(id) => fault::heal(ctx, id.clone()).await?,
        Action::HealNode(slot) => {
            let faults = Box::pin(mend::one(ctx, *slot)).await?;
            Done { text: format!("{slot} runs, and no fault touches it"), faults, pending: Vec::new() }
        }
        Action::HealAll => Box::pin(heal_all(ctx, waits)).await?,

        Action::Failover(to) => return failover::cache_to(ctx, *to).await.map(Executed::Moved),
        Action::Wipe { nodes, accepts_loss } => {
            return node::wipe(ctx, nodes, *accepts_loss)
                .await
                .map(|aside| Executed::Wiped(nodes.clone(), aside));
        }
        Action::Bootstrap { node, accepts_loss } => {
            let up = Box::pin(bootstrap::bootstrap(ctx, *node, *accepts_loss)).await?;
            return Ok(Executed::Started(Box::new(up)));
        }
    };
    Ok(Executed::Done(done))
}
