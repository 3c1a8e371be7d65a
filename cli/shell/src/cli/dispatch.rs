//! Calls the function that carries out a command.

use super::{Ctx, Journal, Verb};
use crate::verb;
use plait_control::fail::Res;
use plait_control::slot::Slot;
use plait_words::command::Request;
use std::path::Path;
use std::process::ExitCode;

pub(super) async fn request(ctx: &Ctx, request: &Request, journal: &Journal) -> Res<ExitCode> {
    let named = request.node(&Path::is_file)?;
    let node = ctx.node(named.as_ref()).await?;
    let words = request.plain_words(&journal.typed, named.as_ref().zip(node));
    journal.record(words, ask(ctx, request, node)).await
}

async fn ask(ctx: &Ctx, request: &Request, node: Option<Slot>) -> Res<ExitCode> {
    match request {
        Request::Status { watch, every } => verb::status::run(ctx, *watch, *every).await?,
        Request::Explain { since, faults } => verb::explain::run(ctx, *since, *faults).await?,
        Request::Sql(args) => verb::sql::run(ctx, node, &args.meaning(&Path::is_file)?.1).await?,
        Request::Cache(args) => verb::cache::run(ctx, node, args).await?,
        Request::Files(args) => return verb::files::run(ctx, node, &args.verb).await,
        Request::Load(verb) => return verb::load::run(ctx, verb).await,
        Request::Probe(verb) => return verb::probe::run(ctx, verb).await,
    }
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn verb(ctx: &Ctx, verb: Verb) -> Res<ExitCode> {
    match verb {
        Verb::Up(args) => verb::up::run(ctx, &args).await?,
        Verb::Down { wipe } => verb::down::run(ctx, wipe).await?,
        Verb::Ls => verb::ls::run(ctx).await?,
        Verb::Backup(args) => return verb::backup::run(ctx, args).await,
        Verb::Project(verb) => verb::project::run(ctx, &verb)?,
        Verb::Environment(args) => verb::environment::run(ctx, args).await?,
        Verb::Deploy(args) => verb::environment::deploy(ctx, args).await?,
        Verb::Console(args) => verb::console::run(ctx, &args).await?,
        Verb::Lab(args) => return verb::lab::run(ctx, args).await,
        Verb::Jobs { verb } => verb::jobs::run(ctx, verb).await?,
        Verb::Site(verb) => return verb::site::run(ctx, verb).await,
        Verb::UndoOperation { guard } => verb::undo::run(ctx, guard).await?,
        Verb::Logs { who, lines, follow } => verb::logs::run(ctx, who.as_deref(), lines, follow).await?,
        Verb::Events { node, since, lines, follow } => {
            let node = ctx.node(node.as_ref()).await?;
            verb::events::run(ctx, &verb::events::Wanted { node, since, lines, follow }).await?
        }
        Verb::Wait(args) => verb::wait::run(ctx, &args).await?,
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
        Verb::Change(_)
        | Verb::Request(_)
        | Verb::Simulated(_)
        | Verb::Bench { .. }
        | Verb::Chaos { .. }
        | Verb::Play(_)
        | Verb::Test(_)
        | Verb::Completion { .. }
        | Verb::ManualPages { .. }
        | Verb::Version
        | Verb::Keep { .. }
        | Verb::Supervise { .. } => {
            unreachable!("`run` carries these out")
        }
    }
    Ok(ExitCode::SUCCESS)
}
