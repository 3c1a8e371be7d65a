//! Runs the commands that one typed line stands for, and makes one result and one exit code of them.

use super::typed::{self, Words};
use super::{Cli, Verb, complete, finish, help, journal, parse_words, refuse, run};
use crate::say;
use crate::verb::lab;
use clap::Command;
use plait_control::fail::{Code, Fail, Res};
use plait_control::ops::status;
use plait_control::real::Service;
use plait_control::service::Services;
use plait_control::slot::Slot;
use plait_control::supervise::talk;
use std::path::PathBuf;
use std::process::ExitCode;

/// One command of the strict grammar.
pub(super) struct Line {
    pub cli: Cli,
    pub words: Words,
    /// The file that `sql` reads in place of standard input.
    pub script: Option<PathBuf>,
}

pub(super) fn main() -> Result<ExitCode, ExitCode> {
    let (words, grammar): (Words, _) = (std::env::args_os().collect(), help::grammar());
    // Any leader will do to check the line, and to learn which cluster it means.
    let (mut lines, names_a_role) = parse(&words, &grammar, Slot::ALL[0])?;
    let say = lines[0].cli.global.say();
    let verb = typed::verb(&words, &grammar).map_or("", |(_, verb)| verb.get_name());
    if may_be_meant_for_a_lab(verb)
        && let Ok(ctx) = lines[0].cli.global.clone().ctx()
    {
        lab::mention(&ctx, &journal::words(&words));
    }

    if names_a_role {
        let leader =
            complete(leader(lines.swap_remove(0).cli, &words)).map_err(|fail| finish(say, Err(fail)))?;
        lines = parse(&words, &grammar, leader)?.0;
    }
    if lines.len() == 1 {
        return Ok(finish(say, run(lines.swap_remove(0), say)));
    }
    let (mut results, mut code) = (Vec::new(), ExitCode::SUCCESS);
    for line in lines {
        // A node that did not start is not waited for, and a restart takes no other one down.
        let stops_for_restart = verb == "start" && matches!(line.cli.verb, Verb::Stop { .. });
        if code != ExitCode::SUCCESS && (stops_for_restart || matches!(line.cli.verb, Verb::Wait { .. })) {
            break;
        }
        match run(line, say.as_part()) {
            Ok(_) => results.push(say::last_result()),
            // It was down already.
            Err(fail) if stops_for_restart && fail.code == Code::WrongState => {}
            Err(fail) => {
                say.as_part().failed(&fail);
                results.push(fail.json());
                code = ExitCode::from(fail.code as u8);
            }
        }
    }
    say.result(verb, serde_json::json!({ "results": results }), String::new);
    Ok(code)
}

/// True for `status`, and the commands that change data, or make or undo a fault.
fn may_be_meant_for_a_lab(verb: &str) -> bool {
    let is_fault = help::GROUPS.iter().any(|(title, verbs)| *title == help::FAULTS && verbs.contains(&verb));
    let others =
        "kill start status down sql cache files backup site load probe drill sweep rotate failover bootstrap";
    is_fault || others.split(' ').any(|other| other == verb)
}

/// Parses all commands before any of them runs. The flag is true if they depend on `leader`.
fn parse(words: &Words, grammar: &Command, leader: Slot) -> Result<(Vec<Line>, bool), ExitCode> {
    let meant = typed::read(words, grammar, leader).map_err(|fail| refuse(&fail))?;
    let line =
        |words: Words| Ok(Line { cli: parse_words(grammar, &words)?, words, script: meant.script.clone() });
    Ok((meant.lines.into_iter().map(line).collect::<Result<_, ExitCode>>()?, meant.names_a_role))
}

async fn leader(cli: Cli, words: &Words) -> Res<Slot> {
    let ctx = cli.global.ctx()?;
    talk::view(&ctx.place).await?;

    let role = typed::node::CACHE_ROLES.iter().find(|(role, _)| words.iter().any(|word| word == role));
    if let Some((role, _)) = role
        && Services::at(&ctx.place)?.real().contains(&Service::Cache)
    {
        let why = "the real Redis chooses its primary apart from the leader";
        return Err(Fail::usage(format!("'{role}' names no node of this cluster"), why)
            .next(format!("see the nodes, and name one of them: {}", ctx.command("status"))));
    }

    status::elected_leader(&ctx.control()).await?.ok_or_else(|| {
        Fail::state("no node leads now", "an election is under way, or no two nodes reach each other")
            .next(format!("see the nodes, and name one of them: {}", ctx.command("status")))
    })
}
