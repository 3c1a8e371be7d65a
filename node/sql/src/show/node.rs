//! The subjects of SHOW that a node knows without reading the catalogue.

use crate::parse::show::OfNode;
use crate::session::Context;
use crate::session::vars::Vars;
use crate::show::{Answer, accounts, activity, row};
use plait_store::{Charset, Collation, Value};

pub fn answer(subject: &OfNode, vars: &Vars, ctx: &Context<'_>) -> Answer {
    let pairs = |pairs: Vec<(String, String)>| {
        Answer::of(&["Variable_name", "Value"], pairs.into_iter().map(|(name, value)| row![name, value]))
    };
    let warnings =
        |errors: bool| vars.state.warnings.iter().filter(move |warning| !errors || warning.level == "Error");
    match subject {
        OfNode::Variables { global } => pairs(vars.all(*global, ctx)),
        OfNode::Status { global } => pairs(activity::status(*global, vars, ctx)),
        OfNode::Warnings { errors } => {
            let rows = warnings(*errors)
                .map(|warning| row![warning.level, u32::from(warning.code), &warning.message]);
            Answer::of(&["Level", "#Code", "Message"], rows)
        }
        OfNode::WarningCount { errors } => {
            let name = if *errors { "#@@session.error_count" } else { "#@@session.warning_count" };
            Answer::of(&[name], [row![warnings(*errors).count()]])
        }
        OfNode::Engines => {
            Answer::of(&["Engine", "Support", "Comment", "Transactions", "XA", "Savepoints"], engines())
        }
        OfNode::Collations => {
            let columns = ["Collation", "Charset", "#Id", "Default", "Compiled", "#Sortlen", "Pad_attribute"];
            Answer::of(&columns, collations(vars))
        }
        OfNode::Charsets => {
            let rows = charsets(vars).into_iter().map(|mut row| {
                row.swap(1, 2);
                row
            });
            Answer::of(&["Charset", "Description", "Default collation", "#Maxlen"], rows)
        }
        OfNode::Privileges => Answer::of(&["Privilege", "Context", "Comment"], accounts::privileges()),
        OfNode::Processes { full } => Answer::of(
            &["#Id", "User", "Host", "db", "Command", "#Time", "State", "Info"],
            activity::processes(if *full { usize::MAX } else { activity::SHORT_CHARS }, vars, ctx),
        ),
        OfNode::Empty(columns) => Answer::new(columns),
    }
}

pub fn engines() -> Vec<Vec<Value>> {
    vec![row!["InnoDB", "DEFAULT", "Rows in memory, ordered by a majority of three nodes", true, false, true]]
}

pub fn collations(vars: &Vars) -> Vec<Vec<Value>> {
    let mut all = Collation::ALL;
    all.sort_by_key(|collation| collation.name());
    let one = |collation: Collation| {
        let default = if vars.defaults().of_charset(collation.charset()) == collation { "Yes" } else { "" };
        let pads = if collation.pads() { "PAD SPACE" } else { "NO PAD" };
        row![collation, collation.charset(), u32::from(collation.id()), default, "Yes", 1, pads]
    };
    all.map(one).into()
}

/// Each character set's name, default collation, description and longest character.
pub fn charsets(vars: &Vars) -> Vec<Vec<Value>> {
    let mut all = Charset::ALL;
    all.sort_by_key(|charset| charset.name());
    let one = |charset: Charset| {
        let description = match charset {
            Charset::Utf8mb4 | Charset::Utf8mb3 => "UTF-8 Unicode",
            Charset::Latin1 => "cp1252 West European",
            Charset::Ascii => "US ASCII",
            Charset::Binary => "Binary pseudo charset",
        };
        row![charset, vars.defaults().of_charset(charset), description, charset.bytes_max()]
    };
    all.map(one).into()
}
