//! Calls the function that carries out a command.

use super::{Ctx, Verb};
use crate::verb;
use plait_control::fail::Res;
use std::process::ExitCode;

pub(super) async fn verb(ctx: &Ctx, verb: Verb) -> Res<ExitCode> {
    match verb {
        Verb::Up(args) => verb::up::run(ctx, &args).await?,
        Verb::Down { wipe } => verb::down::run(ctx, wipe).await?,
        Verb::Ls => verb::ls::run(ctx).await?,
        Verb::Status { watch, every } => verb::status::run(ctx, watch, every).await?,
        Verb::Backup(args) => return verb::backup::run(ctx, args).await,
        Verb::Project(verb) => verb::project::run(ctx, &verb)?,
        Verb::Environment(args) => verb::environment::run(ctx, args).await?,
        Verb::Deploy(args) => verb::environment::deploy(ctx, args).await?,
        Verb::Console(args) => verb::console::run(ctx, &args).await?,
        Verb::Lab(args) => return verb::lab::run(ctx, args).await,
        Verb::Wipe { nodes, i_accept_data_loss } => {
            verb::node::wipe(ctx, &nodes.0, i_accept_data_loss).await?
        }
        Verb::Explain { since, faults } => verb::explain::run(ctx, since, faults).await?,
        Verb::Probe(verb) => return verb::probe::run(ctx, &verb).await,
        Verb::Jobs { verb } => verb::jobs::run(ctx, verb).await?,
        Verb::Sql(args) => verb::sql::run(ctx, &args).await?,
        Verb::Cache { words } => verb::cache::run_explained(ctx, &words).await?,
        Verb::Failover { service: verb::failover::Service::Cache, to } => {
            verb::failover::cache(ctx, to).await?
        }
        Verb::Files { verb: verb::files::FilesVerb::Heal { .. }, .. } => {
            return verb::files::heal::heal(ctx).await;
        }
        Verb::Files { verb: verb::files::FilesVerb::Scrub, .. } => {
            return verb::files::heal::scrub(ctx).await;
        }
        Verb::Files { node, verb } => verb::files::run(ctx, node, &verb).await?,
        Verb::Site(verb) => return verb::site::run(ctx, verb).await,
        Verb::UndoOperation { guard } => verb::undo::run(ctx, guard).await?,
        Verb::Unit(args) => verb::unit::run(ctx, &args).await?,
        Verb::Kill { node } => verb::node::kill(ctx, node).await?,
        Verb::Start { node, no_wait, refill } => verb::node::start(ctx, node, no_wait, refill).await?,
        Verb::Stop { node } => verb::node::stop(ctx, node).await?,
        Verb::Pause { node } => verb::node::pause(ctx, node).await?,
        Verb::Resume { node } => verb::node::resume(ctx, node).await?,
        Verb::Cut { links } => verb::fault::cut(ctx, &links).await?,
        Verb::Clock { nodes, by } => verb::fault::clock(ctx, &nodes.0, by).await?,
        Verb::Slow { links, delay, jitter } => verb::fault::slow(ctx, &links, delay, jitter).await?,
        Verb::Drop { links, loss } => verb::fault::drop(ctx, &links, loss).await?,
        Verb::Throttle { links, rate } => verb::fault::throttle(ctx, &links, rate).await?,
        Verb::Disk(verb) => verb::fault::disk(ctx, verb).await?,
        Verb::Heal { all: true, .. } => verb::fault::heal_all(ctx).await?,
        Verb::Heal { id, .. } => verb::fault::heal(ctx, id).await?,
        Verb::PowerOff { target, before_answer } => verb::power::off(ctx, &target, before_answer).await?,
        Verb::Bootstrap { node, i_accept_data_loss } => {
            verb::bootstrap::run(ctx, node, i_accept_data_loss).await?
        }
        Verb::Logs { who, lines, follow } => verb::logs::run(ctx, who.as_deref(), lines, follow).await?,
        Verb::Events { node, since, lines, follow } => {
            verb::events::run(ctx, &verb::events::Wanted { node, since, lines, follow }).await?
        }
        Verb::Wait { what, node } => verb::wait::run(ctx, what, node).await?,
        Verb::Risks(args) => return verb::risks::run(ctx, &args).await,
        Verb::Doctor => return verb::doctor::run(ctx).await,
        Verb::Env => verb::env::run(ctx)?,
        Verb::Rotate(args) => verb::rotate::run(ctx, args).await?,
        Verb::Hosts(args) => verb::hosts::run(ctx, args)?,
        Verb::Attach(args) => verb::attach::run(ctx, &args).await?,
        Verb::Config(verb) => verb::config::run(ctx, &verb).await?,
        Verb::Debug(verb) => verb::debug::run(ctx, &verb)?,
        Verb::Drill(args) => return verb::drill::run(ctx, args).await,
        Verb::OwnTests(verb) => return verb::own_tests::run(ctx, verb).await,
        Verb::Compare(args) => return verb::compare::run(ctx, args).await,
        Verb::Load(verb) => return verb::load::run(ctx, &verb).await,
        Verb::Bench { .. }
        | Verb::Chaos { .. }
        | Verb::Play(_)
        | Verb::Test(_)
        | Verb::Completion { .. }
        | Verb::ManualPages { .. }
        | Verb::Version
        | Verb::Keep { .. }
        | Verb::Supervise { .. } => {
            unreachable!("done before the runtime was made")
        }
    }
    Ok(ExitCode::SUCCESS)
}
