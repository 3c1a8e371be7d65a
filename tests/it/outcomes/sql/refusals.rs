//! The refusals of SQL writes, and how each is provoked.

use super::case::Case;
use super::client::Protocol;
use super::rows::Row;
use super::writes::{Effect, OnBadRow, Request};
use crate::outcomes::NODES;
use crate::outcomes::law::{ACKNOWLEDGED, UNKNOWN};
use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};

pub const WRITERS_MAX: usize = 60;

/// One kind of refusal. Its statements are templates whose only row is the target row.
pub struct Refusal {
    pub name: &'static str,
    /// Each case must hear one of these codes, at its write or at its commit.
    pub codes: &'static [&'static str],
    /// Selects the cases that it can strike.
    pub strikes: fn(&Case) -> bool,
    /// True if it is aimed at the first row in one case, and at the last in another.
    pub is_aimed: bool,
    /// True if a sample runs each write in only one protocol, because the refusal is slow or much like another.
    pub is_sampled: bool,
    /// Number of cases that run at the same time, at most [`WRITERS_MAX`]. Definitions need 1.
    pub writers: usize,
    /// True if it depends on a race. Then only some case must hear it, and the others may be acknowledged.
    pub is_racy: bool,

    /// These run once, before and after all its cases. Both get the same session.
    pub begin: fn(&Cluster, &mut Raw),
    pub end: fn(&Cluster, &mut Raw),

    /// Changes the target row.
    pub spoil: fn(&mut Row),
    pub user: &'static str,
    /// Statements for the writer's session.
    pub session: &'static [&'static str],

    /// Statements of a second session on the writer's node. In `while_waiting`, `WRITER` is the writer's id.
    pub before_write: &'static [&'static str],
    pub while_waiting: Option<&'static str>,
    /// The condition on the writer's row of the process list that says that it waits.
    pub is_waiting: &'static str,
    /// Statements of a session on another node.
    pub before_commit: &'static [&'static str],
    /// Statements of the second session that undo the others.
    pub clean_up: &'static [&'static str],
}

/// Nothing is refused. This shows that each write works, and that the model of its effect is right.
pub const NONE: Refusal = Refusal {
    name: "no refusal",
    codes: &[ACKNOWLEDGED],
    strikes: |_| true,
    is_aimed: false,
    is_sampled: false,
    writers: 1,
    is_racy: false,
    begin: |_, _| {},
    end: |_, _| {},
    spoil: |_| {},
    user: "plait",
    session: &[],
    before_write: &[],
    while_waiting: None,
    is_waiting: "state = 'Waiting for a lock'",
    before_commit: &[],
    clean_up: &[],
};

const SHORTEST_WAIT: &str = "SET innodb_lock_wait_timeout = 1, lock_wait_timeout = 1";

const AIMED: Refusal = Refusal { is_aimed: true, ..NONE };

/// A second session has the lock of the target row.
const LOCKED: Refusal = Refusal {
    strikes: can_wait,
    before_write: &["BEGIN", "REPLACE INTO t VALUES (:row1)", "REPLACE INTO plain VALUES (:row1)"],
    clean_up: &["ROLLBACK"],
    ..AIMED
};

/// Slow links let a second session act while the commit is under way.
const COMMITTING: Refusal = Refusal {
    strikes: |case| is_one_commit(case) && can_wait(case),
    is_sampled: true,
    writers: WRITERS_MAX,
    begin: slow_links,
    end: |cluster, _| drop(cluster.plait(&["heal"]).ok()),
    is_waiting: "info IS NOT NULL",
    // This commit follows the writer's in the log, so an unknown outcome is decided before the rows are read.
    clean_up: &["REPLACE INTO protected VALUES (-:id1)", "DELETE FROM protected WHERE id = -:id1"],
    ..NONE
};

pub const BY_CONSTRAINTS: &[Refusal] = &[
    NONE,
    Refusal {
        name: "a duplicate key",
        codes: &["1062"],
        strikes: |case| has_constraints(case) && case.write.on_bad_row == OnBadRow::Fail,
        spoil: |row| row.n = Some(-1),
        ..AIMED
    },
    Refusal {
        name: "a CHECK",
        codes: &["4025"],
        strikes: fails_on_bad_row,
        is_sampled: true,
        spoil: |row| row.n = Some(-2),
        ..AIMED
    },
    Refusal {
        name: "a trigger's SIGNAL",
        codes: &["1644"],
        strikes: |case| case.write.table == "t" && case.write.stores_values(),
        spoil: |row| row.n = Some(-3),
        ..AIMED
    },
    Refusal {
        name: "a missing parent",
        codes: &["1452"],
        strikes: fails_on_bad_row,
        is_sampled: true,
        spoil: |row| row.n = Some(-4),
        ..AIMED
    },
    Refusal {
        name: "a NULL",
        codes: &["1048"],
        strikes: fails_on_bad_value,
        is_sampled: true,
        spoil: |row| row.n = None,
        ..AIMED
    },
    Refusal {
        name: "a number out of range",
        codes: &["1264"],
        strikes: fails_on_bad_value,
        is_sampled: true,
        spoil: |row| row.n = Some(1 << 40),
        ..AIMED
    },
    Refusal {
        name: "a child of a deleted row",
        codes: &["1451"],
        strikes: deletes_with_constraints,
        before_write: &["INSERT INTO children VALUES (:id1)"],
        clean_up: &["DELETE FROM children WHERE id = :id1"],
        ..AIMED
    },
    Refusal {
        name: "the SIGNAL of a DELETE trigger",
        codes: &["1644"],
        strikes: deletes_with_constraints,
        before_write: &["INSERT INTO protected VALUES (:id1)"],
        clean_up: &["DELETE FROM protected"],
        ..AIMED
    },
    Refusal {
        name: "a read-only session",
        codes: &["1792"],
        session: &["SET SESSION TRANSACTION READ ONLY"],
        ..NONE
    },
    Refusal {
        name: "a missing privilege",
        codes: &["1142"],
        strikes: |case| case.protocol != Protocol::Grpc,
        user: "reader",
        ..NONE
    },
];

pub const BY_OTHER_SESSIONS: &[Refusal] = &[
    Refusal {
        name: "a lock wait time-out",
        codes: &["1205"],
        is_sampled: true,
        writers: WRITERS_MAX,
        session: &[SHORTEST_WAIT],
        ..LOCKED
    },
    Refusal {
        name: "a global read lock",
        codes: &["1205", "1213"],
        strikes: can_wait,
        is_sampled: true,
        writers: WRITERS_MAX,
        begin: |_, admin| admin.ok("FLUSH TABLES WITH READ LOCK"),
        end: |_, admin| admin.ok("UNLOCK TABLES"),
        session: &[SHORTEST_WAIT],
        ..NONE
    },
    Refusal {
        name: "a killed query",
        codes: &["1317"],
        strikes: can_be_killed,
        is_sampled: true,
        while_waiting: Some("KILL QUERY WRITER"),
        ..LOCKED
    },
    Refusal {
        name: "a killed connection",
        codes: &[UNKNOWN, "1317", "1927"],
        strikes: can_be_killed,
        is_sampled: true,
        while_waiting: Some("KILL WRITER"),
        ..LOCKED
    },
    Refusal {
        name: "a query that is killed in its commit",
        codes: &[ACKNOWLEDGED, "1317"],
        while_waiting: Some("KILL QUERY WRITER"),
        ..COMMITTING
    },
    Refusal {
        name: "a connection that is killed in its commit",
        codes: &[UNKNOWN],
        is_racy: true,
        while_waiting: Some("KILL WRITER"),
        ..COMMITTING
    },
    Refusal {
        name: "a connection that is killed in a definition",
        codes: &[UNKNOWN],
        strikes: |case| case.write.is_definition() && case.protocol != Protocol::Grpc,
        writers: 1,
        is_racy: true,
        while_waiting: Some("KILL WRITER"),
        ..COMMITTING
    },
    // The second session has written more rows, so the writer is the victim.
    Refusal {
        name: "a deadlock",
        codes: &["1213"],
        strikes: |case| can_be_killed(case) && case.transaction.is_some() && case.write.table == "t",
        is_sampled: true,
        before_write: &[
            "BEGIN",
            "INSERT INTO protected SELECT -n FROM numbers WHERE n BETWEEN 1 AND 30",
            "REPLACE INTO t VALUES (:row1)",
        ],
        while_waiting: Some("UPDATE t SET body = '' WHERE id = 9"),
        ..LOCKED
    },
    Refusal {
        name: "a unique value that another node takes",
        codes: &["1213"],
        strikes: |case| case.transaction.is_some() && has_constraints(case),
        before_commit: &["INSERT INTO t VALUES (-2, :n1, '')"],
        clean_up: &["DELETE FROM t WHERE id = -2"],
        ..AIMED
    },
];

/// The settings for [`BY_THE_BUDGET`]. A row may have 2.8 MB.
///
/// A full share and a running checkpoint must fit below the ceiling together. Otherwise 1041 could come before 1114.
pub const BUDGET: [(&str, &str); 1] = [("host.memory_bytes_max", "192MiB")];

pub const BY_THE_BUDGET: &[Refusal] = &[
    Refusal {
        name: "a row that is too large for the budget",
        codes: &["1105"],
        strikes: commits_body,
        spoil: |row| row.size = 2_900_000,
        ..AIMED
    },
    Refusal { begin: fill_share_of_memory, ..FULL_DISK },
];

/// A disk takes writes until one has passed its bound. The memory refuses that one too.
pub const FULL_DISK: Refusal = Refusal {
    name: crate::outcomes::FULL_SHARE,
    codes: &["1114"],
    strikes: stores_body,
    begin: fill_share,
    end: drop_ballast,
    spoil: |row| row.size = 100_000,
    ..AIMED
};

/// The settings for [`BY_SMALL_LIMITS`].
pub const SMALL_LIMITS: [(&str, &str); 3] = [
    ("host.memory_bytes_max", "128MiB"),
    ("sql.memory_bytes_max", "0"),
    ("limits.store.writeset_bytes_max", "256KiB"),
];

pub const BY_SMALL_LIMITS: &[Refusal] = &[
    Refusal {
        name: "a write-set above its limit",
        codes: &["1105"],
        strikes: commits_body,
        spoil: |row| row.size = 270_000,
        ..AIMED
    },
    // The rows have no share here, so the node refuses them for the memory that it measures.
    Refusal {
        name: "a full memory",
        codes: &["1114"],
        strikes: |case| case.write.effect == Effect::Insert,
        is_racy: true,
        begin: fill_memory,
        end: drop_ballast,
        ..NONE
    },
];

/// The settings for [`BY_A_BUSY_NODE`]. A node also proposes by itself, so with them any commit may be refused.
pub const ONE_PROPOSAL: [(&str, &str); 1] = [("limits.proposals_max", "1")];

pub const BY_A_BUSY_NODE: &[Refusal] = &[Refusal {
    name: "too many commits at once",
    codes: &["1205"],
    // A TRUNCATE needs a commit of its own, so it could be refused after the transaction has committed.
    strikes: |case| can_wait(case) && !case.transaction.is_some_and(|it| it.commit.starts_with("TRUNCATE")),
    writers: 12,
    is_racy: true,
    ..NONE
}];

fn stores_body(case: &Case) -> bool {
    case.write.stores_values() && case.write.effect != Effect::Add
}

/// The rows that an ALTER copies are in no write-set, so the limits of a commit do not apply to them.
fn commits_body(case: &Case) -> bool {
    stores_body(case) && case.write.table != "altered"
}

fn has_constraints(case: &Case) -> bool {
    case.write.stores_values() && case.write.table != "plain"
}

fn fails_on_bad_value(case: &Case) -> bool {
    case.write.stores_values() && case.write.on_bad_row != OnBadRow::Warn
}

fn fails_on_bad_row(case: &Case) -> bool {
    has_constraints(case) && fails_on_bad_value(case)
}

fn deletes_with_constraints(case: &Case) -> bool {
    case.write.effect == Effect::Delete && case.write.table == "t"
}

/// A definition does not wait for the locks of rows.
fn can_wait(case: &Case) -> bool {
    !case.write.is_definition()
}

/// KILL knows only the clients of MySQL's protocol. A statement that has sent rows gets 1205 instead of waiting.
fn can_be_killed(case: &Case) -> bool {
    can_wait(case) && case.protocol != Protocol::Grpc && !case.write.sends_rows_first
}

/// A procedure or a request of several statements may be interrupted after one of them has committed.
fn is_one_commit(case: &Case) -> bool {
    let is_one_statement = match case.write.request {
        Request::Statement(template) => !template.starts_with("CALL"),
        Request::Several(_) => false,
        _ => true,
    };
    is_one_statement && case.transaction.is_none() && case.protocol != Protocol::Grpc
}

fn slow_links(cluster: &Cluster, _: &mut Raw) {
    for link in ["n1-n2", "n1-n3", "n2-n3"] {
        cluster.plait(&["slow", link, "--delay", "40ms"]).ok();
    }
}

/// Stores ever smaller rows, until the share has less room than a spoiled row needs.
fn fill_share(_: &Cluster, admin: &mut Raw) {
    admin.ok("CREATE DATABASE ballast");
    admin.ok("CREATE TABLE ballast.t (id INT AUTO_INCREMENT PRIMARY KEY, body LONGBLOB)");

    for size in [1_000_000, 20_000] {
        repeat_until_full(admin, |_| format!("INSERT INTO ballast.t (body) VALUES (REPEAT('x', {size}))"));
    }
}

/// The last row may fit to the byte. The small rows need room to be reset, and a spoiled one still has none.
fn fill_share_of_memory(cluster: &Cluster, admin: &mut Raw) {
    fill_share(cluster, admin);
    admin.ok("DELETE FROM ballast.t ORDER BY id DESC LIMIT 1");
}

/// Creates wide tables without rows. Each node measures its own memory, so each must refuse one.
fn fill_memory(cluster: &Cluster, admin: &mut Raw) {
    let columns: Vec<String> = (0..1000).map(|column| format!("c{column} INT")).collect();
    admin.ok("CREATE DATABASE ballast");
    admin.ok(&format!("CREATE TABLE ballast.t ({})", columns.join(", ")));

    for node in NODES {
        let create = |round| format!("CREATE TABLE ballast.t{node}_{round} LIKE ballast.t");
        repeat_until_full(&mut Raw::open(cluster, node), create);
    }
}

fn repeat_until_full(admin: &mut Raw, statement: impl Fn(usize) -> String) {
    let refusal = (0..2000).map(|round| admin.query(&statement(round))).find(|told| *told != Told::Ok);
    assert_eq!(refusal.as_ref().and_then(Told::error), Some(1114), "{refusal:?}");
}

fn drop_ballast(_: &Cluster, admin: &mut Raw) {
    admin.ok("DROP DATABASE ballast");
}
