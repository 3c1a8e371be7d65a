//! `plait status` prints a one-sentence summary of the cluster, followed by the details.

use crate::cli::Ctx;
use crate::say;
use plait_control::account::Reads;
use plait_control::cluster::service_word;
use plait_control::fail::Res;
use plait_control::faults::{self, Way};
use plait_control::health::Level;
use plait_control::ops::ready::mending;
use plait_control::ops::status::Status;
use plait_control::real::Service;
use plait_control::real::health::Report;
use plait_control::slot::Slot;
use plait_control::supervise::talk::{self, NodeState, NodeView};

use std::time::Duration;

/// Largest width of the text, in characters.
const WIDTH: usize = 80;

pub async fn run(ctx: &Ctx, watch: bool, every: Duration) -> Res<()> {
    if !watch {
        return once(ctx).await;
    }
    let mut interrupt = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::interrupt())
        .map_err(|e| plait_control::fail::Fail::unfit("can't listen for signals", e.to_string()))?;
    let terminal = std::io::IsTerminal::is_terminal(&std::io::stdout()) && !ctx.say.json;
    while crate::say::is_output_open() {
        if terminal {
            // Moves the cursor to the top left corner and clears the screen.
            print!("\x1b[H\x1b[2J");
            super::lab::mention(ctx, &["status", "--watch"].map(str::to_owned));
        }
        once(ctx).await?;
        tokio::select! {
            biased;
            _ = interrupt.recv() => return Ok(()),
            () = tokio::time::sleep(every) => {}
        }
    }
    Ok(())
}

async fn once(ctx: &Ctx) -> Res<()> {
    let status = Status::of(&ctx.control()).await?;
    let (page, mut document, units) = (Page(&status), status.json(&ctx.control()), &status.states.units);
    let trouble = plait_site::status::trouble(&ctx.control(), &status.states.view, units);
    document["site_trouble"] = serde_json::json!(trouble);
    // If the nodes are not available, that is the cause, and comes first.
    let trouble = trouble.filter(|_| document["available"] == true);
    ctx.say.result("status", document, || {
        let headline = trouble.as_ref().map_or(String::new(), |site| {
            let sentence = say::wrap(&site.sentence, WIDTH);
            (if site.serves { ctx.say.warn(&sentence) } else { ctx.say.bad(&sentence) }) + "\n"
        });
        let record = plait_control::backups::Record::of(&ctx.place, &status.states.view.cluster);
        let backups = Some(record.sentences(plait_control::events::now_us())).filter(|text| !text.is_empty());
        let backups = backups.map(|text| format!("\n{}\n", say::wrap(&text, WIDTH))).unwrap_or_default();
        headline + &page.text(ctx) + &backups + &site(ctx, units)
    });
    Ok(())
}

/// One line about the site, if there is one.
fn site(ctx: &Ctx, units: &[talk::UnitView]) -> String {
    let all = units.iter().filter(|unit| unit.planned);
    let running = all.clone().filter(|unit| unit.state == NodeState::Running).count();
    match all.count() {
        0 => String::new(),
        all => format!("\n{running} of the site's {all} units run. See them: {}", ctx.command("site status")),
    }
}

/// Describes a node's unexpected exit: how and why the node exited, and what the user can do.
fn crashed(ctx: &Ctx, node: &NodeView, standing: &[faults::Fault]) -> String {
    let slot = node.slot;
    let exit = node.exit.as_deref().unwrap_or("no reason is known");
    let mut text = format!("\n{} {slot} crashed: {exit}\n", ctx.say.bad(ctx.say.cross()));
    if let Some(why) = &node.why {
        text.push_str(&format!("  why:  {why}\n"));
    }
    if node.restarts {
        return text + "  it is about to be started again\n";
    }
    if faults::disk(standing, slot).full {
        return text
            + &format!("  next: give its disk space again, which also starts it: {}\n", ctx.command("heal"));
    }
    let [mend, otherwise] = mending(&ctx.control(), slot, node.exit_code);
    text + &format!("  next: {mend}\n    or: {otherwise}\n    or: {}\n", ctx.command(&format!("logs {slot}")))
}

/// A status as text.
struct Page<'a>(&'a Status);

impl Page<'_> {
    /// One table for each real service.
    fn real(&self) -> String {
        let table = |report: &Report| {
            let position = match report.service {
                Service::Sql => "seqno",
                Service::Cache => "offset",
                Service::Files => "to heal",
            };
            let head =
                ["node", plait_control::real::program(report.service), position].map(str::to_owned).to_vec();
            let rows = Slot::ALL.iter().zip(&report.nodes).map(|(slot, it)| {
                vec![slot.to_string(), it.text.clone(), it.position.map_or("-".into(), |at| at.to_string())]
            });
            say::table(&[head].into_iter().chain(rows).collect::<Vec<_>>()) + "\n"
        };
        let own = (!self.0.states.reports.is_empty()).then(|| "Plait's own nodes\n".to_owned());
        self.0.states.reports.iter().map(table).chain(own).collect()
    }

    /// One line for each node.
    fn table(&self) -> String {
        let head = ["node", "state", "role", "term", "reads", "behind", "seqno", "chain", "memory"];
        let mut rows = vec![head.map(str::to_owned).to_vec()];
        for account in self.0.states.view.own(&self.0.states.accounts) {
            let node = self.0.states.view.node(account.slot);
            let status = account.status();
            let role = match (account.answered(), account.leads()) {
                (false, _) => "-",
                (true, true) => "leader",
                (true, false) => "follower",
            };
            let reads = match status.map(|it| it.reads()) {
                None => "-",
                _ if account.lease() => "lease",
                Some(Reads::Lease) => "none",
                Some(Reads::Index) => "index",
                Some(Reads::Local) => "local",
            };
            let state = match node.state {
                NodeState::Running => status.map_or("silent".into(), |it| it.state.clone()),
                other => other.word().to_owned(),
            };
            rows.push(vec![
                account.slot.to_string(),
                state,
                role.into(),
                status.map_or("-".into(), |it| it.term.to_string()),
                reads.into(),
                self.0.lag(account).map_or_else(|| "-".into(), |lag| lag.to_string()),
                status.map_or("-".into(), |it| it.seqno.to_string()),
                self.0.chain_word(account).into(),
                self.0.pss_bytes[account.slot.at()].map_or_else(|| "-".into(), say::bytes),
            ]);
        }
        say::table(&rows)
    }

    fn text(&self, ctx: &Ctx) -> String {
        let view = &self.0.states.view;
        let mut text = format!("{}\n\n{}{}", self.headline(ctx), self.real(), self.table());
        for account in self.0.states.view.own(&self.0.states.accounts) {
            let node = view.node(account.slot);
            if node.state == NodeState::Crashed {
                text.push_str(&crashed(ctx, node, &view.faults));
            } else if node.state == NodeState::Unreachable {
                let (slot, why) = (node.slot, node.reason());
                text += &format!("\n! {slot} is unreachable: {why}\n");
                text += &format!("  next: on its machine, systemctl status plait-{slot}\n");
            } else if let (true, Some(why)) = (node.state == NodeState::Running, account.silence()) {
                text.push_str(&format!("\n! {} does not answer: {why}\n", account.slot));
            }
        }
        for finding in self.0.reading.findings.iter().filter(|it| {
            !self.0.reading.sentence.contains(&it.found) || it.next.as_ref() != self.0.reading.next.first()
        }) {
            let mark = if finding.serious { ctx.say.bad(ctx.say.cross()) } else { ctx.say.warn("!") };
            text.push_str(&format!(
                "\n{mark} {}\n",
                say::wrap(&finding.found, WIDTH - 2).replace('\n', "\n  ")
            ));
            text.extend(finding.next.as_ref().map(|next| format!("  next: {next}\n")));
        }
        if !view.faults.is_empty() {
            text.push_str(&format!("\nfaults (undo all: {})\n", ctx.command("heal")));
            let now = plait_control::events::now_us() / 1_000_000;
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
        let block =
            plait_control::ports::Block::new(view.port_base).expect("a cluster that runs has a good base");
        let main = view.front().main.map_or_else(|| "no node".into(), |slot| slot.to_string());
        text.push_str(&format!("\nThe SQL proxy, port {}, leads to {main}.\n", block.door()));
        for provider in self.0.states.services.all() {
            text.extend(provider.summary(&self.0.states).into_iter().map(|line| line + "\n"));
        }
        text + &self.promises()
    }

    fn promises(&self) -> String {
        let mut rows = Vec::new();
        for provider in self.0.states.services.all() {
            let name = format!("  {}", service_word(provider.service()));
            rows.extend(
                provider.promises(&self.0.states).into_iter().map(|promise| vec![name.clone(), promise]),
            );
        }
        if rows.is_empty() { String::new() } else { format!("\nguarantees in force\n{}", say::table(&rows)) }
    }

    /// The sentence in the colour of its level, and the first step that mends the cluster.
    fn headline(&self, ctx: &Ctx) -> String {
        let reading = &self.0.reading;
        let sentence = say::wrap(&reading.sentence, WIDTH);
        let sentence = match reading.level {
            Level::Good => ctx.say.good(&sentence),
            Level::Impaired => ctx.say.warn(&sentence),
            Level::Down => ctx.say.bad(&sentence),
        };
        sentence + &reading.next.first().map_or_else(String::new, |next| format!("\n  next: {next}"))
    }

    /// Writes the links as a matrix with the faults of each link.
    fn links(&self) -> String {
        let rules = faults::rules(&self.0.states.view.faults);
        let mut rows = vec![vec!["  ".to_owned(), "n1".into(), "n2".into(), "n3".into()]];
        for from in Slot::ALL {
            let mut row = vec![format!("  {from}")];
            for to in Slot::ALL {
                let cell = match rules.get(&Way { from, to }).map(faults::rule_text) {
                    None => "-".to_owned(),
                    Some(text) if text.is_empty() => "ok".to_owned(),
                    Some(text) => text,
                };
                row.push(cell);
            }
            rows.push(row);
        }
        say::table(&rows)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use plait_control::account::Account;
    use plait_control::cluster::Cluster;
    use plait_control::context::Context;
    use plait_control::faults::Fault;
    use plait_control::health::{Probe, Probes, Reading, States};
    use plait_control::home::Place;
    use plait_control::process::Process;
    use plait_control::service::Services;
    use plait_control::supervise::talk::View;
    use plait_library::LinkRule;
    use serde_json::{Value, json};

    /// Makes three nodes with these states and reports.
    fn picture(nodes: [(NodeState, Value); 3], faults: Vec<Fault>) -> Status {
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
        let cluster = Cluster::new(13300).expect("a cluster");
        let states = States {
            is_swept: false,
            services: Services::of(&cluster),
            cluster,
            view,
            units: Vec::new(),
            accounts,
            reports: Vec::new(),
        };
        let probe = if states.claim_writes(Service::Sql) {
            Probe::Confirmed
        } else {
            Probe::Failed("no answer".into())
        };
        let probes = Probes { services: [probe.clone(), probe.clone(), probe], nodes: Vec::new() };
        let ctx = Context::new(Place::new("/nonexistent".into(), "default").expect("a name"), None);
        Status { reading: Reading::of(&ctx, &states, &probes), states, pss_bytes: [Some(1_023 << 20); 3] }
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
        let text = format!("{}\n{}", say::wrap(&picture.reading.sentence, WIDTH), Page(&picture).table());
        let widest = text.lines().max_by_key(|line| line.chars().count()).expect("it has lines");
        assert!(widest.chars().count() <= WIDTH, "{text}");
    }

    #[test]
    fn a_node_that_was_just_cut_off_does_not_count() {
        let synced = || (NodeState::Running, account("Synced", true));
        let sentence = |picture: &Status| picture.reading.sentence.clone();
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
