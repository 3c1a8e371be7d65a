//! Tests of the group as scripts, in `node/consensus/scripts/<topic>/<story>`.
//!
//! A line that begins with `>` is a command, and the lines below it are its output. `#` begins a comment. If
//! `PLAIT_GOLDEN` is `write` in the environment, the output in the files is replaced, and the difference can be
//! reviewed. The commands are listed at [`Play::command`].

use super::table::{Happening, Table, slot};
use super::*;
use std::path::{Path, PathBuf};

struct Play {
    table: Table,
    /// Copies of the nodes' directories.
    copies: BTreeMap<Slot, table::Shelf>,
}

impl Play {
    /// Performs one command. Returns text that is printed after the events; `None` if there is none.
    ///
    /// | command | what it does |
    /// |---|---|
    /// | `cluster` | starts all three, and waits until one leads and all have leases |
    /// | `start n1`, `start n1 alone` | starts a process; `alone`: the other two are lost for ever |
    /// | `kill n1`, `pause n1` | ends a process; after `kill` the others see its connections close |
    /// | `wait 300ms` | lets time pass |
    /// | `propose n2 x` | a client of n2 wants the operation `x` |
    /// | `read n2` | asks whether n2 may answer a read |
    /// | `cut n1`, `cut n1 n2`, `heal` | loses all messages from and to n1; those from n1 to n2; none |
    /// | `disk n2 150ms`, `disk n2 quick` | how long a write takes until it is durable |
    /// | `apply n2 stops`, `apply n2 goes on` | one entry takes long to apply |
    /// | `checkpoint` | every node makes a checkpoint and cuts its log |
    /// | `copy n2`, `restore n2`, `wipe n2` | copies a directory, puts the copy back, deletes everything |
    /// | `dead n3` | proves to the leader that the process of n3 has ended |
    /// | `hand over n1` | asks a leader to give its place to another node |
    /// | `status` | one line for each node |
    fn command(&mut self, words: &[&str]) -> Option<String> {
        let table = &mut self.table;
        let node = words.get(1).and_then(|word| word.strip_prefix('n')?.parse().ok()).and_then(Slot::new);
        let node = || node.unwrap_or_else(|| panic!("`{}` names no node", words.join(" ")));
        match words {
            ["cluster"] => {
                *table = Table::running();
                table.log.clear();
                return Some(self.status());
            }
            ["start", _] => table.start(node()),
            ["start", _, "alone"] => {
                table.bootstrap = true;
                table.start(node());
                table.bootstrap = false;
            }
            ["kill", _] => {
                table.kill(node());
                table.settle();
            }
            ["pause", _] => table.stop(node()),
            ["wait", span] => table.pass(duration(span)),
            ["propose", _, text] => {
                table.propose(node(), text);
                table.settle();
            }
            ["read", _] => {
                return Some(match table.may_read(node()) {
                    Ok(()) => format!("{} answers", node()),
                    Err(why) => format!("{} refuses: {why}", node()),
                });
            }
            ["cut", _] => {
                let cut = node().others().flat_map(|other| [(node(), other), (other, node())]);
                table.cut.extend(cut);
            }
            ["cut", _, to] => {
                let to = to.strip_prefix('n').and_then(|n| n.parse().ok()).expect("a node's name");
                table.cut.insert((node(), slot(to)));
            }
            ["heal"] => table.cut.clear(),
            ["disk", _, "quick"] => {
                table.slow.remove(&node());
            }
            ["disk", _, span] => {
                table.slow.insert(node(), duration(span));
            }
            ["apply", _, "stops"] => {
                table.busy.insert(node());
            }
            ["apply", _, "goes", "on"] => {
                table.busy.remove(&node());
                table.apply();
                table.settle();
            }
            ["checkpoint"] => table.checkpoint(),
            ["copy", _] => {
                self.copies.insert(node(), table.disks[&node()].clone());
            }
            ["restore", _] => {
                table.disks.insert(node(), self.copies[&node()].clone());
            }
            ["wipe", _] => table.wipe(node()),
            ["dead", _] => {
                let epoch = table.ended[&node()];
                let (now, leader) = (table.now, table.leader());
                table.nodes.get_mut(&leader).expect("a leader is up").dead(now, node(), epoch);
                table.settle();
            }
            ["hand", "over", name] => {
                let leader = table.leader();
                assert_eq!(leader.to_string(), *name, "only a leader hands over");
                let node = table.nodes.get_mut(&leader).expect("a leader is up");
                node.hand_over(Index::ZERO, "it is about to end");
                table.settle();
            }
            ["status"] => return Some(self.status()),
            _ => panic!("`{}` is no command", words.join(" ")),
        }
        None
    }

    fn status(&self) -> String {
        let line = |slot: Slot| {
            let Some(node) = self.table.nodes.get(&slot) else { return format!("{slot} is down") };
            let role = match node.leader() {
                _ if node.leads() => "leads".to_owned(),
                Some(leader) => format!("follows {leader}"),
                None => "knows of no leader".to_owned(),
            };
            let lease = if self.table.may_read(slot).is_ok() { "lease" } else { "no lease" };
            let (first, last) = (node.first_index(), node.durable_index());
            let log =
                if first > last { "no entries".to_owned() } else { format!("entries {first} to {last}") };
            let (applied, stable) = (node.applied_index(), self.table.stable(slot));
            format!(
                "{slot} {role} in term {}, {lease}; {log}, applied {applied}, stable {stable}",
                node.term()
            )
        };
        Slot::ALL.map(line).join("\n")
    }
}

fn duration(text: &str) -> Duration {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let number = number.parse().expect("a time is a number with its unit");
    match unit {
        "ms" => Duration::from_millis(number),
        "s" => Duration::from_secs(number),
        _ => panic!("`{text}` is no time"),
    }
}

/// Runs a script, and returns its text with the actual output filled in.
fn play(script: &str) -> String {
    let mut play = Play { table: Table::laid(), copies: BTreeMap::new() };
    let mut out = String::new();
    for line in script.lines() {
        let Some(command) = line.strip_prefix("> ") else {
            if line.is_empty() || line.starts_with('#') {
                out += &format!("{line}\n");
            }
            continue;
        };
        let words: Vec<&str> = command.split_whitespace().collect();
        // `trace` before a command also shows the messages.
        let (messages, words) = match words.split_first() {
            Some((&"trace", rest)) => (true, rest),
            _ => (false, &words[..]),
        };
        let told = play.command(words);
        let log = std::mem::take(&mut play.table.log);
        let shown = log.iter().filter(|happening| messages || !matches!(happening, Happening::Sent { .. }));
        out += &format!("{line}\n");
        for line in shown.filter_map(words::line).chain(told) {
            out += &format!("{line}\n");
        }
    }
    out
}

fn scripts() -> Vec<PathBuf> {
    let list = |path: &Path| {
        let entries = std::fs::read_dir(path).expect("a directory of scripts");
        let mut paths: Vec<PathBuf> = entries.map(|entry| entry.expect("an entry").path()).collect();
        paths.sort();
        paths
    };
    let topics = list(&Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts"));
    topics.iter().flat_map(|topic| list(topic)).collect()
}

#[test]
#[allow(clippy::disallowed_methods, reason = "a test may ask whether to write its golden files")]
fn every_script_plays_as_it_is_written() {
    let write = std::env::var("PLAIT_GOLDEN").is_ok_and(|what| what == "write");
    let mut differences = String::new();
    for path in scripts() {
        let script = std::fs::read_to_string(&path).expect("a script is text");
        let now = play(&script);
        if write {
            std::fs::write(&path, now).expect("a script can be written");
        } else if now != script {
            let at = now.lines().zip(script.lines()).position(|(now, script)| now != script).unwrap_or(0);
            let near = |text: &str| text.lines().skip(at).take(4).collect::<Vec<_>>().join("\n    ");
            differences += &format!(
                "{}:{}\n  now:\n    {}\n  script:\n    {}\n",
                path.display(),
                at + 1,
                near(&now),
                near(&script)
            );
        }
    }
    assert!(differences.is_empty(), "{differences}");
}
