//! Random turns of two or three sessions, at each isolation level, with `innodb_snapshot_isolation` on and off.
//!
//! A round ends at its first difference, which must be of a kind that docs/reference/transactions.md explains.

use super::stage::{Answers, Stage};
use plait_base::Draws;
use std::collections::BTreeMap;

const TURNS: usize = 14;
const LEVELS: [&str; 3] = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"];
const TABLES: &str = "CREATE TABLE t (id INT PRIMARY KEY, k INT, g INT, v INT, UNIQUE KEY (k), KEY (g)); \
                      CREATE TABLE u (id INT PRIMARY KEY, v INT); \
                      INSERT INTO t VALUES (10, 30, 10, 0), (20, 10, 30, 1), (30, 50, 30, 0), (40, 20, 50, 2), (50, 40, 20, 0)";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Same,
    /// MariaDB fails at a newer row, and Plait moves its snapshot or does not need that row.
    SnapshotMoves,
    /// Both find a deadlock, and end different transactions.
    OtherVictim,
    /// The holder of a shared lock wants an exclusive one, for which another session waits. Only MariaDB calls that a deadlock.
    LockRaised,
    /// Two sessions have waited, and go on in another order.
    OrderOfWaiters,
    /// InnoDB locks the entry of a deleted row, and ends a gap there.
    DeletedEntry,
    /// Plait fails at a newer row before the first plain read, where MariaDB has no snapshot yet.
    EarlySnapshot,
    /// At READ COMMITTED, InnoDB keeps the lock of a row for which it has waited, although the row does not match.
    AwaitedRowKept,
}

/// A key: one that exists at first, or one in a gap.
fn key(draws: &mut Draws) -> u64 {
    if draws.chance(600) { 10 * draws.between(1, 5) } else { *draws.pick(&[5, 15, 25, 26, 35, 45, 55]) }
}

/// The table with the index that MariaDB must use, a condition, and the order of that index.
fn search(draws: &mut Draws) -> (String, String, &'static str) {
    let ways = [
        ("id", "PRIMARY", "id"),
        ("id", "PRIMARY", "id"),
        ("k", "k", "k"),
        ("g", "g", "g, id"),
        ("v", "PRIMARY", "id"),
    ];
    let ((column, index, order), key) = (*draws.pick(&ways), key(draws));
    let condition = match draws.below(6) {
        _ if column == "v" => format!("v = {}", draws.below(3)),
        0 => format!("{column} BETWEEN {key} AND {}", key + draws.pick(&[7, 10, 15])),
        1 => format!("{column} > {key}"),
        2 => format!("{column} = {key} AND v = 0"),
        _ => format!("{column} = {key}"),
    };
    (format!("t FORCE INDEX ({index})"), condition, order)
}

fn statement(draws: &mut Draws) -> String {
    let ((table, condition, order), number) = (search(draws), draws.drawn());
    let select = format!("SELECT * FROM {table} WHERE {condition} ORDER BY {order}");
    let (id, k, g, v) =
        (key(draws) + draws.below(2), key(draws) + draws.below(3), key(draws), draws.below(3));
    match draws.below(17) {
        0 | 1 => select,
        2 => select + " FOR UPDATE",
        3 => select + " LOCK IN SHARE MODE",
        4 => select + " LIMIT 1 FOR UPDATE",
        5 => format!("UPDATE {table} SET v = v + 1 WHERE {condition}"),
        6 => format!("UPDATE {table} SET v = {v} WHERE {condition}"),
        7 => format!("UPDATE t SET {} = {g} WHERE id = {}", draws.pick(&["k", "g"]), key(draws)),
        8 => format!("DELETE t FROM {table} WHERE {condition}"),
        9 | 10 => format!("INSERT INTO t VALUES ({id}, {k}, {g}, {v})"),
        11 => format!("INSERT INTO t VALUES ({id}, {k}, {g}, {v}) ON DUPLICATE KEY UPDATE v = v + 1"),
        12 => format!("INSERT INTO u SELECT {number}, SUM(v) FROM {table} WHERE {condition}"),
        13 => "ROLLBACK".into(),
        _ => "COMMIT".into(),
    }
}

/// One statement, with the answers that came during its turn.
pub struct Turn {
    pub name: char,
    pub text: String,
    pub theirs: Answers,
    pub ours: Answers,
}

/// The turns of one seed, up to the end or to the first difference.
pub struct Round {
    pub seed: u64,
    pub turns: Vec<Turn>,
}

/// What a round has done before a turn.
#[derive(Default)]
struct Past {
    has_deleted: bool,
    waiting: Vec<char>,
    has_waited_at_read_committed: bool,
    /// The sessions whose transactions have read without a lock.
    readers: Vec<char>,
}

/// The kind of a difference; `None` if it has no excuse.
fn explained(theirs: &Answers, ours: &Answers, past: &Past) -> Option<Outcome> {
    // The servers may differ in who waits and who is sent back. Nothing excuses other rows, counts or errors.
    let is_sent_back = |answer: &str| answer == "deadlock" || answer == "newer row";
    let both = || theirs.iter().filter_map(|(name, answer)| Some((answer, ours.get(name)?)));
    if both().any(|(their, our)| their != our && !is_sent_back(their) && !is_sent_back(our)) {
        return None;
    }

    let count = |answers: &Answers, what: &str| answers.values().filter(|answer| *answer == what).count();
    let only_waits_differ = both().all(|(their, our)| their == our);
    match (count(theirs, "deadlock"), count(ours, "deadlock")) {
        _ if count(theirs, "newer row") > count(ours, "newer row") => Some(Outcome::SnapshotMoves),
        (1.., 1..) => Some(Outcome::OtherVictim),
        (1.., 0) => Some(Outcome::LockRaised),
        _ if past.waiting.len() == 2 => Some(Outcome::OrderOfWaiters),
        _ if past.has_deleted && only_waits_differ => Some(Outcome::DeletedEntry),
        _ if past.has_waited_at_read_committed && only_waits_differ && theirs.len() < ours.len() => {
            Some(Outcome::AwaitedRowKept)
        }
        _ if ours.iter().any(|(name, answer)| answer == "newer row" && !past.readers.contains(name)) => {
            Some(Outcome::EarlySnapshot)
        }
        _ => None,
    }
}

fn level(seed: u64) -> &'static str {
    LEVELS[seed as usize % 3]
}

/// Makes the tables and the sessions of a round. Returns the names of the sessions.
pub fn prepare(stage: &mut Stage, seed: u64) -> &'static [char] {
    let names = &['a', 'b', 'c'][..2 + seed as usize / 6 % 2];
    let settings = format!(
        "SET SESSION TRANSACTION ISOLATION LEVEL {}; SET innodb_snapshot_isolation = {}, autocommit = 0",
        level(seed),
        seed / 3 % 2
    );
    stage.clear();
    stage.play('s', TABLES);
    names.iter().for_each(|name| drop(stage.play(*name, &settings)));
    names
}

/// Plays one round on MariaDB and on Plait.
pub fn round(stages: &mut [Stage; 2], seed: u64) -> Round {
    let mut draws = Draws::new(seed, "turns", 0);
    let mut open = stages.each_mut().map(|stage| prepare(stage, seed))[0].to_vec();
    let mut turns = Vec::new();
    loop {
        let is_ending = turns.len() >= TURNS;
        let free: Vec<char> = open.iter().copied().filter(|name| !stages[0].waiting.contains(name)).collect();
        let (name, text) = match free.first() {
            Some(_) if !is_ending => (*draws.pick(&free), statement(&mut draws)),
            Some(name) => (*name, "COMMIT".into()),
            None => ('s', "SELECT * FROM t UNION ALL SELECT id, v, -1, -1 FROM u ORDER BY 3, 1".into()),
        };
        open.retain(|other| !is_ending || *other != name);

        let [theirs, ours] = stages.each_mut().map(|stage| stage.play(name, &text));
        let is_last = name == 's' || theirs != ours;
        turns.push(Turn { name, text, theirs, ours });
        if is_last {
            return Round { seed, turns };
        }
    }
}

/// `None` if the round ends in a difference that has no excuse.
fn outcome(round: &Round) -> Option<Outcome> {
    let mut past = Past::default();
    for Turn { name, text, theirs, ours } in &round.turns {
        if theirs != ours {
            return explained(theirs, ours, &past);
        }
        past.has_deleted |= text.starts_with("DELETE") || text.starts_with("UPDATE t SET");
        past.has_waited_at_read_committed |= level(round.seed) == LEVELS[0] && !past.waiting.is_empty();
        if text.starts_with("SELECT") && !text.ends_with("UPDATE") && !text.ends_with("MODE") {
            past.readers.push(*name);
        } else if text == "COMMIT" || text == "ROLLBACK" {
            past.readers.retain(|other| other != name);
        }
        past.waiting.push(*name);
        past.waiting.retain(|other| !theirs.contains_key(other));
    }
    Some(Outcome::Same)
}

/// Checks that each difference has an excuse. Returns the number of rounds that need none.
#[track_caller]
pub fn judge(rounds: &[Round]) -> usize {
    let mut counts = BTreeMap::<Outcome, usize>::new();
    let mut unexcused = String::new();
    for round in rounds {
        match outcome(round) {
            Some(outcome) => *counts.entry(outcome).or_default() += 1,
            None => unexcused += &super::recorded::text_of(round),
        }
    }
    println!("{counts:?}");
    assert!(unexcused.is_empty(), "these rounds differ without an excuse:\n{unexcused}");
    counts.get(&Outcome::Same).copied().unwrap_or(0)
}

#[test]
fn wrong_rows_have_no_excuse_while_two_sessions_wait() {
    let answers = |rows: &str| Answers::from([('a', "ok 0".to_owned()), ('b', rows.to_owned())]);
    let past = Past { waiting: vec!['b', 'c'], ..Past::default() };
    assert_eq!(explained(&answers("(10 30)"), &answers("(10 31)"), &past), None);

    let still_waits = Answers::from([('a', "ok 0".to_owned())]);
    assert_eq!(explained(&answers("(10 30)"), &still_waits, &past), Some(Outcome::OrderOfWaiters));
}
