//! The tag is a variable. macOS hides the variables of its own programs, such as `/bin/sh`, but not their arguments. So a
//! shell has the tag in its line too, and a process without one has that of its parent.

use super::process::look_at;
use std::collections::BTreeMap;
use std::process::Command;
use sysinfo::{Process, ProcessRefreshKind, ProcessesToUpdate, UpdateKind};

const VARIABLE: &str = "PLAIT_TAG";
/// It ends the inheritance from a parent.
const NO_TAG: u64 = 0;

pub fn give(command: &mut Command, tag: Option<u64>) {
    command.env(VARIABLE, tag.unwrap_or(NO_TAG).to_string());
}

pub fn show_in(line: &str, tag: u64) -> String {
    format!(": {VARIABLE}={tag}; {line}")
}

fn own_tag(process: &Process) -> Option<u64> {
    let value = |assignment: &str| assignment.strip_prefix(VARIABLE)?.strip_prefix('=')?.parse().ok();
    let in_line = || value(process.cmd().get(2)?.to_str()?.strip_prefix(": ")?.split_once(';')?.0);
    process.environ().iter().find_map(|it| value(it.to_str()?)).or_else(in_line)
}

pub fn of(pid: u32) -> Option<u64> {
    all().into_iter().find(|(found, _)| *found == pid)?.1
}

pub fn all() -> Vec<(u32, Option<u64>)> {
    let what = ProcessRefreshKind::nothing().with_cmd(UpdateKind::Always).with_environ(UpdateKind::Always);
    let read = |it: &Process| (own_tag(it), it.parent().map(|parent| parent.as_u32()));
    let table = BTreeMap::from_iter(look_at(ProcessesToUpdate::All, what, read));

    let inherited = |pid: u32| {
        let ancestors = std::iter::successors(table.get(&pid), |(_, parent)| table.get(&(*parent)?));
        // The table is not read in one instant, so a reused pid could close a circle.
        ancestors.take(table.len()).find_map(|(tag, _)| *tag).filter(|tag| *tag != NO_TAG)
    };
    table.keys().map(|pid| (*pid, inherited(*pid))).collect()
}
