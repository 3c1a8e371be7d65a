//! Lists what would hurt on MariaDB Galera: in the schema of a cluster or a dump, and in the statements that the nodes
//! have noted.
//!
//! Invariant: a report says what it covers. If a part of that could not be read, its verdict is never *clear*.
//! Not here: noticing the risks of statements, which the nodes do.

mod advice;
mod dump;
mod schema;

pub use dump::Dump;
pub use plait_base::risk::Rule;

use crate::cluster::{Cluster, Login};
use crate::context::Context;
use crate::fail::{Fail, Res, nearest};
use crate::health::States;
use crate::service::Comparison;
use crate::slot::Slot;
use crate::supervise::talk;
use crate::text::{bytes, count, counted, lasting};
use plait_base::risk::{Collected, DeclaredEngine, SIGHTINGS_MAX, Sighting, Storage};
use plait_library::Admin;
use schema::Table;
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;

const ASK_MAX: Duration = Duration::from_secs(5);

/// One entry of the list.
#[derive(Debug, Clone, Serialize)]
pub struct Risk {
    pub rule: Rule,
    pub title: &'static str,
    /// As `database.table`. In a dump that names no database, only the table.
    pub table: Option<String>,
    /// Without its values.
    pub statement: Option<String>,
    /// The rows of a table, the ids that are left for a key, or the occurrences of a statement.
    pub count: u64,
    /// The count and the sizes in words.
    pub detail: String,
    pub consequence: &'static str,
    pub remedy: &'static str,
    /// Lines for a shell that show the consequence on the real server, with a table of their own.
    pub show: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    Clear,
    Risky,
    /// No risk was found, but the report has gaps.
    Unknown,
}

#[derive(Debug, Clone, Serialize)]
pub struct Report {
    pub verdict: Verdict,
    pub sentence: String,
    /// Number of tables that were checked.
    pub tables: usize,
    /// The nodes whose statements are included, each with the time from which they are, in microseconds since 1970.
    pub watched_since_us: BTreeMap<String, i64>,
    /// Sorted by rule, and then by falling count.
    pub risks: Vec<Risk>,
    /// Number of entries that the user has accepted.
    pub ignored: usize,
    /// Sentences about the parts that could not be read.
    pub gaps: Vec<String>,
    /// Sentences about what this report can't show.
    pub notes: Vec<String>,
}

/// A risk that the user accepts: a rule, perhaps only for one table.
#[derive(Debug, Clone)]
pub struct Ignore(Rule, Option<String>);

/// The name of a rule, as in `named-lock`.
pub fn name(rule: Rule) -> String {
    serde_json::json!(rule).as_str().expect("a rule is a text").to_owned()
}

impl Ignore {
    /// Reads `RULE` or `RULE:TABLE`.
    pub fn parse(text: &str) -> Res<Ignore> {
        let (word, table) = text.split_once(':').map_or((text, None), |(word, table)| (word, Some(table)));
        let rule = advice::RULES.into_iter().find(|rule| name(*rule) == word).ok_or_else(|| {
            let names = advice::RULES.map(name);
            let fail =
                Fail::usage(format!("`{word}` is no rule"), format!("the rules are {}", names.join(", ")));
            let near = nearest(word, names.iter().map(String::as_str));
            fail.next(
                near.map_or("write --ignore RULE or RULE:TABLE".into(), |near| {
                    format!("did you mean `{near}`?")
                }),
            )
        })?;
        Ok(Ignore(rule, table.map(str::to_owned)))
    }

    fn covers(&self, rule: Rule, table: Option<&str>) -> bool {
        let is_named = |wanted: &String| {
            let table = table.unwrap_or_default();
            !table.is_empty()
                && (table == wanted || table.split_once('.').is_some_and(|(_, bare)| bare == wanted))
        };
        self.0 == rule && self.1.as_ref().is_none_or(is_named)
    }
}

impl Risk {
    fn new(rule: Rule, table: Option<String>, count: u64, detail: String) -> Risk {
        let advice::Advice { title, consequence, remedy, .. } = advice::of(rule);
        Risk {
            rule,
            title,
            table,
            statement: None,
            count,
            detail,
            consequence,
            remedy,
            show: advice::show(rule),
        }
    }

    fn sighted(Sighting { rule, table, statement, count, rows, bytes: size }: Sighting) -> Risk {
        let mut detail = counted(count, "time");
        if rows > 0 {
            let of = if rule == Rule::BlockingDdl { "on" } else { "up to" };
            detail += &format!(", {of} {} ({})", counted(rows, "row"), bytes(size));
        }
        Risk { statement, ..Risk::new(rule, table, count, detail) }
    }
}

/// Everything that was found out, before it is judged.
#[derive(Default)]
struct Evidence {
    tables: Vec<Table>,
    statements: Vec<Collected>,
    /// Risks that follow from neither a table nor a statement.
    others: Vec<Risk>,
    watched_since_us: BTreeMap<String, i64>,
    gaps: Vec<String>,
    notes: Vec<String>,
}

impl Evidence {
    fn risks(&self) -> Vec<Risk> {
        let (mut sightings, mut left_out) = (Vec::<Sighting>::new(), BTreeMap::<Rule, u64>::new());
        for collected in &self.statements {
            for sighting in &collected.sightings {
                if !sightings.iter_mut().any(|known| known.absorb(sighting)) {
                    sightings.push(sighting.clone());
                }
            }
            collected.left_out.iter().for_each(|(rule, n)| *left_out.entry(*rule).or_default() += n);
        }
        let mut risks: Vec<Risk> = self.tables.iter().flat_map(Table::risks).collect();
        risks.extend(sightings.into_iter().map(Risk::sighted).chain(self.others.clone()));
        // The key with the fewest ids left is the most urgent.
        risks.sort_by_key(
            |risk| if risk.rule == Rule::KeyNearEnd { risk.count } else { u64::MAX - risk.count },
        );
        risks.extend(left_out.into_iter().map(|(rule, n)| {
            let detail =
                format!("and {} more that are only counted, beyond {SIGHTINGS_MAX} different ones", count(n));
            Risk::new(rule, None, n, detail)
        }));
        risks.sort_by_key(|risk| risk.rule);
        risks
    }

    /// `source` names what was read, as in "the dump".
    fn judged(self, source: &str, ignore: &[Ignore]) -> Report {
        let (ignored, risks): (Vec<_>, Vec<_>) = self
            .risks()
            .into_iter()
            .partition(|risk| ignore.iter().any(|it| it.covers(risk.rule, risk.table.as_deref())));
        let (verdict, found) = match (risks.len(), self.gaps.is_empty()) {
            (0, true) => (Verdict::Clear, "No risk".to_owned()),
            (0, false) => {
                (Verdict::Unknown, "Unknown: a part could not be checked. Nothing was found".to_owned())
            }
            (n, _) => (Verdict::Risky, counted(n as u64, "risk")),
        };
        let mut sentence = format!("{found} in {} of {source}", counted(self.tables.len() as u64, "table"));
        let now_us = crate::events::now_us() as i64;
        let spans = self.watched_since_us.iter().map(|(node, since_us)| {
            let seconds = now_us.saturating_sub(*since_us).max(0) as u64 / 1_000_000;
            format!("{node} ({})", lasting(Duration::from_secs(seconds)))
        });
        if !self.watched_since_us.is_empty() {
            sentence += &format!(", and in the statements on {}", spans.collect::<Vec<_>>().join(", "));
        }
        sentence += &if ignored.is_empty() { ".".into() } else { format!("; {} ignored.", ignored.len()) };
        let Evidence { tables, watched_since_us, gaps, notes, .. } = self;
        Report {
            verdict,
            sentence,
            tables: tables.len(),
            watched_since_us,
            risks,
            ignored: ignored.len(),
            gaps,
            notes,
        }
    }

    /// Finds rows that were not replicated, and that no engine of today explains.
    async fn compare_copies(&mut self, ctx: &Context) -> Res<()> {
        if self.tables.iter().flat_map(Table::risks).any(|risk| risk.rule == Rule::Engine) {
            self.notes.push(
                "Not checked: whether the nodes have the same rows. Use plait wait --for equal.".into(),
            );
            return Ok(());
        }

        let states = States::of(&ctx.place).await?;
        match states.services.sql.compare(ctx, &states).await? {
            Comparison::Equal(_) => {}
            Comparison::Open(why) => {
                self.gaps.push(format!("Not checked: whether the nodes have the same rows ({why})."))
            }
            Comparison::Differ(finding, _) => {
                self.others.push(Risk::new(Rule::Engine, None, 0, finding.found))
            }
        }
        Ok(())
    }

    /// Gives the tables of Plait's store the engines and counters that the nodes know. `home` is the home database.
    fn complete_tables(&mut self, home: &str, ignore: &[Ignore]) {
        let counters = self.statements.iter().flat_map(|it| &it.next_ids);
        let mut counters: Vec<_> = counters
            .map(|(database, table, id)| ((database.as_deref().unwrap_or(home), &**table), *id))
            .collect();
        counters.sort();
        let next_ids = BTreeMap::from_iter(counters);
        let mut storage = storage_of(&self.statements, home);
        for table in &mut self.tables {
            let name = (&*table.database, &*table.name);
            let Storage { engine, former, .. } =
                storage.remove(&(name.0.to_owned(), name.1.to_owned())).unwrap_or_default();
            (table.engine, table.former) = (engine, former);
            table.next_id = table.next_id.max(next_ids.get(&name).copied().unwrap_or(0));
        }
        let mut unknown: Vec<_> =
            self.tables.iter().filter(|it| it.engine.is_none()).map(Table::dotted).collect();
        unknown.retain(|table| !ignore.iter().any(|it| it.covers(Rule::Engine, Some(table))));
        if let Some(first) = unknown.first() {
            self.gaps.push(format!(
                "No node that answered knows the declared engine of {}, such as {first}. Check their original dump with \
                 plait risks FILE, and use --ignore engine here.",
                counted(unknown.len() as u64, "table"),
            ));
        }
    }
}

/// The declared storage of each table, by its database and its name. `home` is the home database.
fn storage_of(nodes: &[Collected], home: &str) -> BTreeMap<(String, String), Storage> {
    let mut declarations: BTreeMap<_, Vec<&DeclaredEngine>> = BTreeMap::new();
    for it in nodes.iter().flat_map(|node| &node.engines) {
        declarations
            .entry((it.database.as_deref().unwrap_or(home).to_owned(), it.table.clone()))
            .or_default()
            .push(it);
    }
    declarations.into_iter().map(|(name, all)| (name, Storage::of(all))).collect()
}

/// The same for a cluster of Plait's own SQL, named as a backup names tables. The file of a node that does not answer is read.
pub async fn declared_storage(ctx: &Context) -> Res<BTreeMap<String, Storage>> {
    let (cluster, home) = (Cluster::load(&ctx.place)?, Login::told(&ctx.place)?.database);
    let saved = |slot: Slot| {
        serde_json::from_slice(&std::fs::read(ctx.place.node(slot).join(plait_base::risk::FILE)).ok()?).ok()
    };
    let answers = ask_nodes(ctx, cluster.slots(), false).await.into_iter();
    let nodes: Vec<Collected> =
        answers.filter_map(|(slot, answer)| answer.ok().map(|it| it.0).or_else(|| saved(slot))).collect();

    let dotted = |(database, table): (String, String)| {
        if database == home { table } else { format!("{database}.{table}") }
    };
    Ok(storage_of(&nodes, &home).into_iter().map(|(name, storage)| (dotted(name), storage)).collect())
}

/// Asks each node for what it has noted, and for the setting that lets it lose updates. An error is a sentence.
async fn ask_nodes(
    ctx: &Context,
    slots: &[Slot],
    reset: bool,
) -> BTreeMap<Slot, Result<(Collected, Option<&'static str>), String>> {
    let mut asked = tokio::task::JoinSet::new();
    for &slot in slots {
        let socket = ctx.place.admin_socket(slot);
        let patience = ctx.patience(ASK_MAX * crate::cluster::timing_scale(&ctx.place, slot));
        let ask = async move {
            let admin = Admin::connect(&socket, patience).await.map_err(|_| "it does not run or answer")?;
            let json = admin.risks(reset).await.map_err(|_| "it does not answer")?;
            let collected = serde_json::from_str(&json).map_err(|_| "it runs a newer release")?;
            let status = admin.status().await.unwrap_or_default();
            let weakening =
                [("galera_compat", "galera_compat"), ("loses_updates", "sql.innodb_snapshot_isolation=off")];
            Ok((collected, weakening.into_iter().find(|(field, _)| status[field] == true).map(|it| it.1)))
        };
        asked.spawn(async move {
            (slot, ask.await.map_err(|why: &str| format!("{slot} can't be asked: {why}.")))
        });
    }
    asked.join_all().await.into_iter().collect()
}

/// The number of sightings for each rule and table.
pub type Counts = BTreeMap<(Rule, Option<String>), u64>;

/// Adds up the sightings of the nodes that answer. Those that have found no room have no table.
pub async fn counts(ctx: &Context) -> Res<Counts> {
    let answers = ask_nodes(ctx, Cluster::load(&ctx.place)?.slots(), false).await;

    let mut counts = Counts::new();
    for (collected, _) in answers.into_values().flatten() {
        for sighting in collected.sightings {
            *counts.entry((sighting.rule, sighting.table)).or_default() += sighting.count;
        }
        for (rule, count) in collected.left_out {
            *counts.entry((rule, None)).or_default() += count;
        }
    }
    Ok(counts)
}

/// The risks of a running cluster.
pub async fn of_cluster(ctx: &Context, ignore: &[Ignore]) -> Res<Report> {
    let cluster = Cluster::load(&ctx.place)?;
    talk::view(&ctx.place).await?;
    let schema::Schema { tables, home, is_plait } = schema::read(ctx, &cluster).await?;
    let mut evidence = Evidence { tables, ..Evidence::default() };
    if !is_plait {
        evidence
            .notes
            .push("Statements are not watched, because this cluster's SQL is the real Galera.".into());
        evidence.compare_copies(ctx).await?;
        return Ok(evidence.judged("the real server", ignore));
    }
    for (slot, answer) in ask_nodes(ctx, cluster.slots(), false).await {
        match answer {
            Ok((collected, setting)) => {
                evidence.watched_since_us.insert(slot.to_string(), collected.since_us);
                evidence.statements.push(collected);

                let is_wanted = !ignore.iter().any(|it| it.covers(Rule::LostUpdate, None));
                evidence.gaps.extend(setting.filter(|_| is_wanted).map(|setting| {
                    format!("{slot} has {setting}, so it loses updates and does not notice them. Accept that with --ignore lost-update.")
                }));
            }
            Err(why) => evidence.gaps.push(format!("{why} Its statements and declared engines are missing.")),
        }
    }
    if cluster.slots().len() == 1 {
        evidence.notes.push("A cluster of one node has no conflicts between nodes.".into());
    }
    evidence.notes.push("Not checked: statements that have not run here, such as those in the bodies of programs. plait risks FILE reads a dump for them.".into());
    evidence.complete_tables(&home, ignore);
    Ok(evidence.judged("the cluster", ignore))
}

/// Makes all nodes forget the statements that they have noted. Returns those nodes.
pub async fn reset(ctx: &Context) -> Res<&'static [Slot]> {
    let slots = Cluster::load(&ctx.place)?.slots();
    talk::view(&ctx.place).await?;
    let failures: Vec<String> =
        ask_nodes(ctx, slots, true).await.into_values().filter_map(Result::err).collect();
    if failures.is_empty() {
        return Ok(slots);
    }
    Err(Fail::state("not every node has forgotten its statements", failures.join(" "))
        .next(ctx.command("status")))
}
