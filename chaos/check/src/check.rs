//! Chooses the judge for a workload and a consistency model, and returns its verdict on a history.

use crate::append::{EDGES_MAX, Lists};
use crate::cycle;
use crate::exact::{Answer, InTime, Wanted};
use crate::found::Found;
use crate::graph::{Graph, Kinds, Node, PROCESS, PRW, REALTIME, RW, WR, WW};
use crate::model::{Model, Order};
use crate::read::{Bad, Format};
use crate::register::Registers;
use crate::txn::{Shape, Txns};
use crate::value::Value;
use crate::verdict::{Anomaly, Valid, Verdict};
use crate::{count, object, order, predicate};
use plait_base::map::Map;

/// The kind of operations in a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Workload {
    ListAppend,
    Register,
    Predicate,
    Bank,
    Counter,
    Set,
    Ids,
}

impl Workload {
    pub const ALL: [Workload; 7] = [
        Workload::ListAppend,
        Workload::Register,
        Workload::Predicate,
        Workload::Bank,
        Workload::Counter,
        Workload::Set,
        Workload::Ids,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Workload::ListAppend => "list-append",
            Workload::Register => "register",
            Workload::Predicate => "predicate",
            Workload::Bank => "bank",
            Workload::Counter => "counter",
            Workload::Set => "set",
            Workload::Ids => "ids",
        }
    }

    /// Finds a workload by its name, or by its name in another tool.
    pub fn parse(name: &str) -> Option<Workload> {
        Some(match name.trim_start_matches(':') {
            "list-append" | "append" => Workload::ListAppend,
            "register" | "rw-register" | "wr" | "cas-register" | "write-skew" | "long-fork" => {
                Workload::Register
            }
            "cache-register" | "cache-session" | "cache-lock" | "files-register" | "files-lock" => {
                Workload::Register
            }
            "predicate" | "closed-predicate" => Workload::Predicate,
            "bank" => Workload::Bank,
            "counter" | "cache-counter" | "files-counter" => Workload::Counter,
            "set" | "set-full" | "cache-set" | "files-set" => Workload::Set,
            "ids" | "unique-ids" => Workload::Ids,
            _ => return None,
        })
    }

    /// The default consistency model for this workload.
    pub fn model(self) -> Model {
        let name = match self {
            Workload::ListAppend | Workload::Register | Workload::Predicate | Workload::Bank => {
                "strict-serializable"
            }
            Workload::Counter | Workload::Set | Workload::Ids => "linearizable",
        };
        Model::parse(name).expect("a model's name")
    }
}

/// What to judge: the workload of a history, the consistency model, and options.
#[derive(Debug, Clone, Copy)]
pub struct Ask {
    pub workload: Workload,
    pub model: Model,
    /// Notation of the history. `None`: it is recognised from the text.
    pub format: Option<Format>,
    /// The sum of all balances of a bank. `None`: the sum in the history's first read.
    pub total: Option<i64>,
    /// If true, the exact solver checks a register history when inference finds no anomaly.
    pub exact: bool,
}

pub fn check(bytes: &[u8], ask: &Ask) -> Result<Verdict, Bad> {
    let mut verdict = judge(bytes, ask)?;
    let judged = verdict.tally.ok + verdict.tally.fail + verdict.tally.info;
    if let Some(note) = crate::history::left_out(bytes, ask.format, judged)? {
        if judged == 0 {
            verdict.why = Some(note);
        } else {
            verdict.notes.push(note);
        }
    }
    Ok(verdict)
}

fn judge(bytes: &[u8], ask: &Ask) -> Result<Verdict, Bad> {
    let linearizable = ask.model.name() == "linearizable";
    match ask.workload {
        Workload::ListAppend => lists(&Txns::parse(bytes, ask.format, Shape::Lists)?, ask.model),
        Workload::Register if linearizable && !transactions(bytes, ask.format)? => {
            object::judge(&values(bytes, ask.format)?, Workload::Register.name(), ask.model)
        }
        Workload::Register => {
            let txns = Txns::parse(bytes, ask.format, Shape::Registers)?;
            registers(&txns, Registers::new(&txns), ask, &[])
        }
        Workload::Predicate => {
            let read = predicate::parse(bytes, ask.format)?;
            registers(&read.txns, Registers::by_predicate(&read.txns, read.misses), ask, &read.wrong)
        }
        Workload::Bank => count::bank(&values(bytes, ask.format)?, ask.total, ask.model),
        Workload::Counter => count::counter(&values(bytes, ask.format)?, ask.model),
        Workload::Set => count::set(&values(bytes, ask.format)?, ask.model),
        Workload::Ids => count::ids(&values(bytes, ask.format)?, ask.model),
    }
}

fn values(bytes: &[u8], format: Option<Format>) -> Result<crate::history::History<Value>, Bad> {
    crate::history::parse(bytes, format, &mut |_, value| Ok((!value.is_nil()).then_some(value)))
}

/// True if a history of registers has transactions, and not only single reads and writes.
fn transactions(bytes: &[u8], format: Option<Format>) -> Result<bool, Bad> {
    let mut any = false;
    crate::history::parse(bytes, format, &mut |line, _| {
        any |= line.f == "txn";
        Ok(None::<()>)
    })?;
    Ok(any)
}

/// Chooses the model to apply to a history of transactions. Linearizability is defined only for single
/// objects. It equals strict serializability if each transaction has one operation, because linearizability
/// is a local property (Herlihy and Wing 1990).
fn for_objects(txns: &Txns, model: Model) -> Result<Model, Bad> {
    if !matches!(model.name(), "linearizable" | "sequential" | "causal") {
        return Ok(model);
    }
    if model.name() != "linearizable" {
        return Err(Bad::new(
            1,
            format!("{} is not checked for transactions; ask for a transactional model", model.name()),
        ));
    }
    match txns.all.iter().find(|t| t.mops.len() > 1) {
        Some(txn) => {
            let what = "linearizability is about single objects, and this transaction touches several; ask for \
                        strict-serializable";
            Err(Bad::new(txn.line, what))
        }
        None => Ok(Model::parse("strict-serializable").expect("a model's name")),
    }
}

/// Returns the verdict *unknown* if the history can't be judged: no transaction was confirmed, or a value was
/// written twice.
fn not_judged(txns: &Txns, workload: &'static str, model: Model) -> Option<Verdict> {
    let unknown = |why: String| Some(Verdict::unknown(workload, model, txns.tally(), why));
    if txns.says_nothing() {
        return unknown("no transaction ended ok: nothing is known about what it saw".into());
    }
    let (a, b, mop) = txns.twice_written()?;
    unknown(format!(
        "{} is written by the transactions on lines {} and {}: who wrote what was read cannot be told",
        txns.book.mop_text(mop, txns.shape),
        txns.all[a].line,
        txns.all[b].line
    ))
}

fn lists(txns: &Txns, asked: Model) -> Result<Verdict, Bad> {
    let name = Workload::ListAppend.name();
    let model = for_objects(txns, asked)?;
    if let Some(verdict) = not_judged(txns, name, asked) {
        return Ok(verdict);
    }
    let lists = Lists::new(txns);
    let mut found = Found::new(txns);
    lists.anomalies(&mut found);
    lost_updates(txns, &mut found);
    let mut edges = Vec::new();
    let enough = lists.edges(&mut edges).is_ok();
    let explain = |from: usize, to: usize, kind: Kinds, a: &str, b: &str| lists.why(from, to, kind, a, b);
    Ok(finish(txns, name, (asked, model), found, enough.then_some(edges), &explain))
}

fn registers(
    txns: &Txns,
    mut registers: Registers,
    ask: &Ask,
    wrong: &[(usize, &'static str, String)],
) -> Result<Verdict, Bad> {
    let (name, asked) = (ask.workload.name(), ask.model);
    let model = for_objects(txns, asked)?;
    if let Some(verdict) = not_judged(txns, name, asked) {
        return Ok(verdict);
    }
    let mut found = Found::new(txns);
    for (txn, anomaly, what) in wrong {
        found.add(anomaly, &[*txn], |n| format!("{} {what}.", n[0]));
    }
    registers.anomalies(&mut found);
    lost_updates(txns, &mut found);
    registers.infer(model, &mut found);
    let mut edges = Vec::new();
    let enough = registers.edges(&mut edges).is_ok();
    let explain = |from: usize, to: usize, kind: Kinds, a: &str, b: &str| registers.why(from, to, kind, a, b);
    let mut verdict = finish(txns, name, (asked, model), found, enough.then_some(edges), &explain);
    // Repeatable read allows phantoms, but the solver can't distinguish phantoms from other anti-dependencies.
    let phantoms = ask.workload == Workload::Predicate && model.name() == "repeatable-read";
    if ask.exact && !phantoms && verdict.valid == Valid::Yes {
        exactly(txns, &registers, model, &mut verdict);
    }
    Ok(verdict)
}

/// Runs the exact solver if the model requires a valid order of the transactions.
fn exactly(txns: &Txns, registers: &Registers, model: Model, verdict: &mut Verdict) {
    let time = match model.order() {
        Order::None => InTime::No,
        Order::Process => InTime::Process,
        Order::Realtime => InTime::Realtime,
    };
    let (wanted, name) = match model.name() {
        // Without predicate reads there are no phantoms, so repeatable read equals serializability.
        "repeatable-read" => (Wanted::Serializable, "not-repeatable-read"),
        "update-serializable" => (Wanted::Serializable, "not-update-serializable"),
        "serializable" => (Wanted::Serializable, "not-serializable"),
        "strong-session-serializable" => (Wanted::Serializable, "not-strong-session-serializable"),
        "strict-serializable" => (Wanted::Serializable, "not-strict-serializable"),
        "snapshot-isolation" => (Wanted::Snapshot, "not-snapshot-isolation"),
        "strong-session-snapshot-isolation" => (Wanted::Snapshot, "not-strong-session-snapshot-isolation"),
        "strong-snapshot-isolation" => (Wanted::Snapshot, "not-strong-snapshot-isolation"),
        _ => return,
    };
    let problem = registers.problem();
    let mut answer = problem.solve(wanted, time);
    if model.name() == "update-serializable"
        && let Answer::No(core) = &answer
        && core.iter().filter(|at| registers.only_reads(**at)).count() > 1
    {
        // Under update serializability, each reader may see the writers in a different order.
        answer = problem.of_writers().solve(wanted, time);
    }
    match answer {
        Answer::Yes => verdict.notes.push("an order that fits was found by the exact solver".into()),
        Answer::Unknown(why) => verdict.notes.push(format!("{why}: the verdict rests on inference alone")),
        Answer::No(core) => {
            let mut found = Found::new(txns);
            found.add(name, &core, |n| {
                let reads: Vec<String> = core.iter().zip(n).flat_map(|(at, me)| registers.saw(*at, me, &core, n)).collect();
                format!(
                    "No order of {} gives each what it read, whichever of two writes of a key comes first. {}",
                    n.join(", "),
                    reads.join(" ")
                )
            });
            verdict.valid = Valid::No;
            verdict.anomalies = found.told.anomalies;
            verdict.counts.extend(found.told.counts);
        }
    }
}

/// Finds lost updates: two transactions read the same version of a key, and both wrote it.
fn lost_updates(txns: &Txns, found: &mut Found) {
    use crate::txn::{Id, Mop};
    let mut seen: Map<(Id, u32, Option<Id>), usize> = Map::keyed(0);
    for (at, _) in txns.all.iter().enumerate().filter(|(_, t)| t.ok()) {
        let mops = txns.mops(at);
        for (i, mop) in mops.iter().enumerate() {
            let key = mop.key();
            let state = match *mop {
                Mop::List { from, len, .. } => {
                    (len, len.checked_sub(1).map(|last| txns.book.elements[(from + last) as usize]))
                }
                Mop::Read { value, .. } => (0, value),
                _ => continue,
            };
            let first = !mops[..i].iter().any(|m| m.key() == key);
            let writes = mops[i..].iter().any(|m| matches!(m, Mop::Write { key: k, .. } if *k == key));
            if !first || !writes {
                continue;
            }
            if let Some(other) = seen.insert((key, state.0, state.1), at) {
                found.add("lost-update", &[other, at], |n| {
                    let state = state.1.map_or("in its initial state".to_owned(), |v| format!("at {}", txns.book.name(v)));
                    format!(
                        "{} and {} both read key {} {state} and both wrote it: one did not see what the other did.",
                        n[0],
                        n[1],
                        txns.book.name(key)
                    )
                });
            }
        }
    }
}

type Explain<'a> = &'a dyn Fn(usize, usize, Kinds, &str, &str) -> String;

/// Searches for cycles and returns the verdict. `models` is (requested model, model actually checked).
fn finish(
    txns: &Txns,
    workload: &'static str,
    models: (Model, Model),
    mut found: Found,
    edges: Option<Vec<(Node, Node, Kinds)>>,
    explain: Explain,
) -> Verdict {
    let (asked, model) = models;
    let Some(mut edges) = edges else {
        return Verdict::unknown(
            workload,
            asked,
            txns.tally(),
            format!("more than {EDGES_MAX} dependencies: too many to look at"),
        );
    };
    order::edges(txns, model.order(), &mut edges);
    let graph = Graph::new(txns.all.len(), edges);
    let (cycles, counts) = cycle::search(&graph, order::kind(model.order()));
    for (name, n) in counts {
        found.told.counts.push((name, n));
    }
    for cycle in cycles {
        let steps: Vec<(usize, usize, &'static str)> =
            cycle.steps.iter().map(|s| (s.from as usize, s.to as usize, rel(s.kind))).collect();
        found.cycle(cycle.name, &steps, |from, to, rel, a, b| sentence(txns, explain, (from, to), rel, a, b));
    }
    let mut anomalies: Vec<Anomaly> = found.told.anomalies;
    anomalies.sort_by_key(|a| std::cmp::Reverse(crate::model::broken_by(&[a.name]).len()));
    let mut verdict = Verdict::of(workload, model, txns.tally(), anomalies);
    verdict.model = asked;
    verdict.counts = found.told.counts;
    verdict
}

fn rel(kind: Kinds) -> &'static str {
    match kind {
        WW => "ww",
        WR => "wr",
        RW => "rw",
        PRW => "prw",
        PROCESS => "process",
        REALTIME => "realtime",
        _ => "?",
    }
}

fn sentence(txns: &Txns, explain: Explain, edge: (usize, usize), rel: &str, a: &str, b: &str) -> String {
    let (from, to) = edge;
    let (first, second) = (&txns.all[from], &txns.all[to]);
    match rel {
        "process" => format!("Process {} did {a} before {b}.", first.process),
        "realtime" => {
            format!("{a} was over (line {}) before {b} began (it ends on line {}).", first.line, second.line)
        }
        "ww" => explain(from, to, WW, a, b),
        "wr" => explain(from, to, WR, a, b),
        "prw" => explain(from, to, PRW, a, b),
        _ => explain(from, to, RW, a, b),
    }
}
