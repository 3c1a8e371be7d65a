//! `plait status` prints a one-sentence summary of the cluster, followed by the details.
//!
//! The command finishes within a deadline, regardless of the nodes' state. It shows which nodes are dead,
//! paused or cut off, and derives the cluster's state from the nodes that answered.

pub(crate) mod findings;

use crate::account::{self, Account};
use crate::cli::Ctx;
use crate::fail::Res;
use crate::faults::{self, Way};
use crate::home::Place;
use crate::process::Process;
use crate::say;
use crate::slot::Slot;
use crate::supervise::talk::{self, NodeState, NodeView, View};
use crate::verb::up::ready::mending;
use plait_proto::doors;
use serde_json::{Value, json};
use std::time::Duration;

/// Largest width of the text, in characters.
const WIDTH: usize = 80;
/// Timeout for the nodes' answers.
const ASK_MAX: Duration = Duration::from_millis(700);

/// All data for one status report.
struct Picture {
    view: View,
    accounts: [Account; 3],
    /// Memory of each node's process, read from the kernel and not from the node.
    pss_bytes: [Option<u64>; 3],
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Verdict {
    available: bool,
    sentence: String,
}

pub async fn run(ctx: &Ctx, watch: bool, every: Duration) -> Res<()> {
    if !watch {
        return once(ctx).await;
    }
    let mut interrupt = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::interrupt())
        .map_err(|e| crate::fail::Fail::unfit("can't listen for signals", e.to_string()))?;
    let terminal = std::io::IsTerminal::is_terminal(&std::io::stdout()) && !ctx.say.json;
    loop {
        if terminal {
            // Moves the cursor to the top left corner and clears the screen.
            print!("\x1b[H\x1b[2J");
        }
        once(ctx).await?;
        tokio::select! {
            biased;
            _ = interrupt.recv() => return Ok(()),
            () = tokio::time::sleep(every) => {}
        }
    }
}

async fn once(ctx: &Ctx) -> Res<()> {
    let view = talk::view(&ctx.place).await?;
    let accounts = account::all(&ctx.place, ASK_MAX).await;
    let pss = |slot: Slot| Process::now(view.node(slot).pid?)?.pss_bytes();
    let picture = Picture { pss_bytes: Slot::ALL.map(pss), view, accounts };
    ctx.say.result("status", picture.json(ctx), || picture.text(ctx));
    Ok(())
}

/// True if the node's links to both peers are cut, each in at least one direction. The node may still serve
/// until its lease expires.
fn is_cut_off(view: &View, slot: Slot) -> bool {
    let rules = faults::rules(&view.faults);
    let cut = |from, to| rules.get(&Way { from, to }).is_some_and(|rule| rule.cut);
    slot.others().all(|other| cut(slot, other) || cut(other, slot))
}

/// Derives the one-sentence summary from the nodes that serve.
fn judge(view: &View, accounts: &[Account; 3]) -> Verdict {
    let serves = |a: &&Account| a.serves() && !is_cut_off(view, a.slot);
    let serving: Vec<Slot> = accounts.iter().filter(serves).map(|a| a.slot).collect();
    let names = |slots: &[Slot]| slots.iter().map(Slot::to_string).collect::<Vec<_>>().join(", ");
    let others: Vec<String> = accounts
        .iter()
        .filter(|a| !serves(a))
        .map(|a| {
            let node = view.node(a.slot);
            let how = match node.state {
                NodeState::Running if a.serves() => "is cut off and is about to refuse".into(),
                NodeState::Running if a.answered() => format!("refuses: {}", a.why_not()),
                NodeState::Running => "does not answer".into(),
                NodeState::Crashed if node.restarts => "is down and about to be started again".into(),
                other => format!("is {}", other.word()),
            };
            format!("{} {how}", a.slot)
        })
        .collect();
    let others = others.join("; ");
    let leader = accounts.iter().find(|a| a.leads() && serves(a)).map(|a| a.slot);
    let led = leader.map_or_else(String::new, |leader| format!(" ({leader} leads)"));
    let sentence = match serving.len() {
        3 => format!("Available: all three nodes serve{led}. {}", findings::outlook(accounts)),
        2 => format!("Available on {}{led}: {others}. One more failure stops it.", names(&serving)),
        1 => format!(
            "Not available: {} alone is no majority; {others}. What is on two disks is safe; two nodes are needed to go on.",
            names(&serving)
        ),
        // Exit code 74: the data directory was deleted while the node ran.
        _ if view.nodes.iter().any(|node| node.exit_code == Some(74) && !node.state.up()) => {
            format!("Not available: {others}.")
        }
        _ => format!("Not available: {others}. What they have stored is on their disks."),
    };
    Verdict { available: serving.len() >= 2, sentence }
}

/// Describes a node's unexpected exit: how and why the node exited, and what the user can do.
fn crashed(ctx: &Ctx, node: &NodeView) -> String {
    let slot = node.slot;
    let exit = node.exit.as_deref().unwrap_or("no reason is known");
    let mut text = format!("\n{} {slot} crashed: {exit}\n", ctx.say.bad(ctx.say.cross()));
    if let Some(why) = &node.why {
        text.push_str(&format!("  why:  {why}\n"));
    }
    if node.restarts {
        return text + "  it is about to be started again\n";
    }
    let [mend, otherwise] = mending(ctx, slot, node.exit_code);
    text + &format!("  next: {mend}\n    or: {otherwise}\n    or: {}\n", ctx.command(&format!("logs {slot}")))
}

impl Picture {
    fn chain_word(&self, account: &Account) -> &'static str {
        let (Some(seqno), Some(chain)) = (account.number("seqno"), account.text("chain")) else { return "-" };
        let peers =
            self.accounts.iter().filter(|a| a.slot != account.slot && a.number("seqno") == Some(seqno));
        let mut peers = peers.peekable();
        if peers.peek().is_none() {
            return "moving";
        }
        if peers.all(|a| a.text("chain").as_deref() == Some(&chain)) { "equal" } else { "DIFFERS" }
    }

    fn lag(&self, account: &Account) -> Option<u64> {
        let most = self.accounts.iter().filter_map(|a| a.number("commit_index")).max()?;
        Some(most.saturating_sub(account.number("applied_index")?))
    }

    /// One line for each node.
    fn table(&self) -> String {
        let head = ["node", "state", "role", "term", "reads", "behind", "seqno", "chain", "memory"];
        let mut rows = vec![head.map(str::to_owned).to_vec()];
        for account in &self.accounts {
            let node = self.view.node(account.slot);
            let get = |name: &str| account.text(name).unwrap_or_else(|| "-".into());
            let role = match (account.answered(), account.leads()) {
                (false, _) => "-",
                (true, true) => "leader",
                (true, false) => "follower",
            };
            // The way in which the node serves reads: by its lease, by asking the leader, or from its own state.
            let read = if findings::is(account, "galera_compat") {
                Some("local".into())
            } else {
                account.text("read")
            };
            let reads = match (account.lease(), account.answered(), read.as_deref()) {
                (true, ..) => "lease",
                (_, false, _) => "-",
                (.., Some(way @ ("index" | "local"))) => way,
                _ => "none",
            };
            let state = match node.state {
                NodeState::Running if account.answered() => get("state"),
                NodeState::Running => "silent".into(),
                other => other.word().to_owned(),
            };
            rows.push(vec![
                account.slot.to_string(),
                state,
                role.into(),
                get("term"),
                reads.into(),
                self.lag(account).map_or_else(|| "-".into(), |lag| lag.to_string()),
                get("seqno"),
                self.chain_word(account).into(),
                self.pss_bytes[account.slot.at()].map_or_else(|| "-".into(), say::bytes),
            ]);
        }
        say::table(&rows)
    }

    fn text(&self, ctx: &Ctx) -> String {
        let view = &self.view;
        let verdict = judge(view, &self.accounts);
        let sentence = say::wrap(&verdict.sentence, WIDTH);
        let sentence = if verdict.available { ctx.say.good(&sentence) } else { ctx.say.bad(&sentence) };
        let mut text = format!("{sentence}\n\n{}", self.table());
        for account in &self.accounts {
            let node = view.node(account.slot);
            if node.state == NodeState::Crashed {
                text.push_str(&crashed(ctx, node));
            } else if let (true, Some(why)) = (node.state == NodeState::Running, account.silence()) {
                text.push_str(&format!("\n! {} does not answer: {why}\n", account.slot));
            }
        }
        for finding in findings::all(ctx, &self.accounts) {
            let mark = if finding.serious { ctx.say.bad(ctx.say.cross()) } else { ctx.say.warn("!") };
            text.push_str(&format!(
                "\n{mark} {}\n",
                say::wrap(&finding.found, WIDTH - 2).replace('\n', "\n  ")
            ));
            text.extend(finding.next.map(|next| format!("  next: {next}\n")));
        }
        if !view.faults.is_empty() {
            text.push_str(&format!("\nfaults (undo all: {})\n", ctx.command("heal")));
            let now =
                std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).map_or(0, |d| d.as_secs());
            let mut rows: Vec<Vec<String>> = Vec::new();
            for fault in &view.faults {
                let age = say::lasting(Duration::from_secs(now.saturating_sub(fault.since)));
                rows.push(vec![format!("  {}", fault.id), fault.text.clone(), age]);
            }
            text.push_str(&say::table(&rows));
            let pending: Vec<String> = view
                .nodes
                .iter()
                .filter(|n| n.pending_rules > 0 && n.state.up())
                .map(|n| n.slot.to_string())
                .collect();
            if !pending.is_empty() {
                text.push_str(&format!(
                    "  not in effect yet on {}, which does not answer\n",
                    pending.join(", ")
                ));
            }
            text.push_str(&format!("\nlinks (row sends to column)\n{}", self.links()));
        }
        let block = crate::ports::Block::new(view.port_base).expect("a cluster that runs has a good base");
        let main = view.front().main.map_or_else(|| "no node".into(), |slot| slot.to_string());
        text.push_str(&format!("\nThe SQL front door, port {}, leads to {main}.\n", block.door()));
        text.push_str(&self.cache(block.front(&doors::CACHE_FRONT)));
        text + &self.files() + &self.promises()
    }

    fn promises(&self) -> String {
        let row = |(service, promise)| vec![format!("  {service}"), promise];
        let rows: Vec<Vec<String>> = findings::promises(&self.accounts).into_iter().map(row).collect();
        if rows.is_empty() { String::new() } else { format!("\npromises in force\n{}", say::table(&rows)) }
    }

    /// Describes the size of the shared files.
    fn files(&self) -> String {
        let newest = self.accounts.iter().max_by_key(|account| account.number("cache_applied"));
        let size = newest.and_then(|account| account.number("files").zip(account.number("files_bytes")));
        let Some((inodes, bytes)) = size else { return String::new() };
        format!("The shared files have {} inodes and {}.\n", say::count(inodes), say::bytes(bytes))
    }

    /// Describes the cache: its primary, and how far the replicas are behind.
    fn cache(&self, port: u16) -> String {
        let number = |account: &Account, name| account.number(name).unwrap_or_default();
        let mut text = String::new();
        // In classic cache mode there may be two primaries.
        for primary in self.accounts.iter().filter(|account| account.is_cache_primary()) {
            let (keys, bytes) = (number(primary, "cache_keys"), say::bytes(number(primary, "cache_bytes")));
            text += &format!(
                "The cache, port {port}, has its primary on {}: {keys} keys, {bytes}.\n",
                primary.slot
            );
        }
        if text.is_empty() {
            text = format!("The cache, port {port}, has no primary now.\n");
        }
        let newest =
            self.accounts.iter().map(|account| number(account, "cache_applied")).max().unwrap_or_default();
        for account in
            self.accounts.iter().filter(|account| account.answered() && !account.is_cache_primary())
        {
            let lag = newest - number(account, "cache_applied");
            text += &format!("  {} is a replica, {lag} log entries behind.\n", account.slot);
        }
        text
    }

    /// Writes the links as a matrix with the faults of each link.
    fn links(&self) -> String {
        let rules = faults::rules(&self.view.faults);
        let mut rows = vec![vec!["  ".to_owned(), "n1".into(), "n2".into(), "n3".into()]];
        for from in Slot::ALL {
            let mut row = vec![format!("  {from}")];
            for to in Slot::ALL {
                let cell = rules.get(&Way { from, to }).map_or_else(
                    || "-".to_owned(),
                    |rule| {
                        let mut parts = Vec::new();
                        if rule.cut {
                            parts.push("cut".to_owned());
                        }
                        if rule.delay_ms + rule.jitter_ms > 0 {
                            parts.push(format!("{}±{}ms", rule.delay_ms, rule.jitter_ms));
                        }
                        if rule.loss_per_mille > 0 {
                            parts.push(format!("loses {}%", f64::from(rule.loss_per_mille) / 10.0));
                        }
                        if rule.rate > 0 {
                            parts.push(faults::rate_text(rule.rate));
                        }
                        if parts.is_empty() { "ok".into() } else { parts.join(" ") }
                    },
                );
                row.push(cell);
            }
            rows.push(row);
        }
        say::table(&rows)
    }

    fn json(&self, ctx: &Ctx) -> Value {
        let verdict = judge(&self.view, &self.accounts);
        let nodes: Vec<Value> = self
            .accounts
            .iter()
            .map(|account| {
                let node = self.view.node(account.slot);
                json!({
                    "node": account.slot,
                    "process": node.state,
                    "pid": node.pid,
                    "since": node.since,
                    "exit": node.exit,
                    "exit_code": node.exit_code,
                    "why": node.why,
                    "crashes": node.crashes,
                    "crashed_at": node.crashed_at,
                    "restarts": node.restarts,
                    "answers": account.answered(),
                    "silence": account.silence(),
                    "serves": account.serves(),
                    "leads": account.leads(),
                    "chain": self.chain_word(account).to_lowercase(),
                    "lag_entries": self.lag(account),
                    "pss_bytes": self.pss_bytes[account.slot.at()],
                    "account": account.json(),
                })
            })
            .collect();
        let leader = self.accounts.iter().find(|a| a.leads() && a.serves()).map(|a| a.slot);
        json!({
            "name": ctx.place.name,
            "id": self.view.cluster,
            "available": verdict.available,
            "sentence": verdict.sentence,
            "leader": leader,
            "chains_agree": account::chains_agree(&self.accounts),
            "nodes": nodes,
            "findings": findings::all(ctx, &self.accounts),
            "lost_files": findings::lost(&self.accounts),
            "faults": self.view.faults,
            "front_door": self.view.front(),
            "port_base": self.view.port_base,
            "supervisor_pid": self.view.process.pid,
        })
    }
}

/// Finds the leader, for commands that need one. `None`: no leader serves.
pub async fn leader(place: &Place) -> Option<Slot> {
    let accounts = account::all(place, ASK_MAX).await;
    accounts.iter().find(|a| a.leads() && a.serves()).map(|a| a.slot)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::LinkRule;
    use crate::faults::Fault;

    /// Makes three nodes with these states and reports.
    fn picture(nodes: [(NodeState, Value); 3], faults: Vec<Fault>) -> Picture {
        let mut nodes = Slot::ALL.into_iter().zip(nodes);
        let (mut views, mut accounts) = (Vec::new(), Vec::new());
        for (slot, (state, account)) in &mut nodes {
            views.push(json!({ "slot": slot, "state": state, "pid": 4_194_304, "since": 0, "exit": null,
                "exit_code": null, "epoch": null, "starts": 1, "pending_rules": 0 }));
            let fields =
                if account.is_null() { Err("no answer within 700 ms".to_owned()) } else { Ok(account) };
            accounts.push(Account::new(slot, fields));
        }
        let view = View {
            version: String::new(),
            cluster: String::new(),
            port_base: 13300,
            process: Process::myself(),
            kept: true,
            nodes: serde_json::from_value(views.into()).expect("views of nodes"),
            faults,
            doors: Default::default(),
        };
        let accounts = accounts.try_into().expect("three");
        Picture { view, accounts, pss_bytes: [Some(1_023 << 20); 3] }
    }

    fn account(state: &str, ready: bool) -> Value {
        json!({ "state": state, "ready": ready, "leader": "n1", "lease": "usable", "term": 1_234, "seqno": 123_456_789,
            "chain": "x", "applied_index": 1, "commit_index": 12_345, "unready_because": "it reaches no other node" })
    }

    fn cut(slot: &str) -> Vec<Fault> {
        let others: Vec<&str> = ["n1", "n2", "n3"].into_iter().filter(|other| *other != slot).collect();
        let ways = faults::ways(&format!("{slot}|{}", others.join(","))).expect("links");
        let rule = LinkRule { cut: true, ..LinkRule::default() };
        vec![Fault { id: "f1".into(), text: String::new(), ways, rule, clocks: Vec::new(), since: 0 }]
    }

    #[test]
    fn it_fits_eighty_columns() {
        let running = |state| (NodeState::Running, account(state, false));
        let picture = picture(
            [running("Initialized"), (NodeState::PoweredOff, Value::Null), running("Synced")],
            cut("n1"),
        );
        let text = format!(
            "{}\n{}",
            say::wrap(&judge(&picture.view, &picture.accounts).sentence, WIDTH),
            picture.table()
        );
        let widest = text.lines().max_by_key(|line| line.chars().count()).expect("it has lines");
        assert!(widest.chars().count() <= WIDTH, "{text}");
    }

    #[test]
    fn a_node_that_was_just_cut_off_does_not_count() {
        let synced = || (NodeState::Running, account("Synced", true));
        let sentence = |picture: &Picture| judge(&picture.view, &picture.accounts).sentence;
        assert!(
            sentence(&picture([synced(), synced(), synced()], Vec::new()))
                .starts_with("Available: all three")
        );
        let after = sentence(&picture([synced(), synced(), synced()], cut("n2")));
        assert!(after.contains("n2 is cut off and is about to refuse"), "{after}");
        let refusing = (NodeState::Running, account("Initialized", false));
        let later = sentence(&picture([synced(), refusing, synced()], cut("n2")));
        assert!(later.contains("n2 refuses: it reaches no other node"), "{later}");
    }
}
