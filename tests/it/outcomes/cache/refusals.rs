//! The refusals of the cache's writes, and how each is provoked.

use super::case::{Case, Place};
use super::client::{Client, Protocol, node_port, words};
use super::commands::{COMMANDS, Command, failing};
use super::forms::{Form, WATCHED_KEY_CHANGED};
use crate::outcomes::PATIENCE;
use crate::outcomes::law::{ACKNOWLEDGED, UNKNOWN};
use plait_library::resp::Answer;
use plait_tests::cluster::Cluster;
use plait_tests::wait;

/// A `quorum` database that no case uses.
const SELECT_BALLAST: &str = "SELECT 15";
/// A full cache exceeds its share by almost so much. A disk's share varies a little with the node's other files.
const EXCESS_BYTES: usize = 1_000_000;

pub struct Refusal {
    pub name: &'static str,
    /// The command under test must hear one of these codes.
    pub codes: &'static [&'static str],
    /// Selects the cases that it can strike.
    pub strikes: fn(&Case) -> bool,
    /// True if a sample runs each command in only one protocol for each form, because that is slow.
    pub is_sampled: bool,
    /// True if the error belongs to one command, so that EXEC runs the others, as in Redis.
    pub spares_other_commands: bool,

    /// These run once, before and after all its cases.
    pub begin: fn(&Cluster),
    pub end: fn(&Cluster),
    /// Runs before each case. It restores the condition, because the last case may have freed memory.
    pub renew: fn(&mut Client),
    /// Runs before a database is reset, if the condition would refuse that.
    pub suspend: fn(&mut Client),

    pub commands: &'static [Command],
    pub value_bytes: usize,
    /// Commands that the writer sends first.
    pub prelude: &'static [&'static str],
    /// True if the writer connects to a node's own copy.
    pub is_at_replica: bool,
}

/// Nothing is refused. This shows that each write works, and that the model of its effect is right.
pub const NONE: Refusal = Refusal {
    name: "no refusal",
    codes: &[ACKNOWLEDGED],
    strikes: |_| true,
    is_sampled: false,
    spares_other_commands: false,
    begin: |_| {},
    end: |_| {},
    renew: |_| {},
    suspend: |_| {},
    commands: COMMANDS,
    value_bytes: 5,
    prelude: &[],
    is_at_replica: false,
};

/// The budget of a node is [`crate::outcomes::SMALL_BUDGET`].
pub const REFUSALS: &[Refusal] = &[
    NONE,
    Refusal {
        name: "maxmemory",
        codes: &["OOM"],
        strikes: is_refused_when_full,
        renew: |admin| drop(admin.ok("CONFIG SET maxmemory 1")),
        suspend: |admin| drop(admin.ok("CONFIG SET maxmemory 0")),
        ..NONE
    },
    Refusal {
        name: crate::outcomes::FULL_SHARE,
        codes: &["OOM"],
        strikes: is_refused_when_full,
        is_sampled: true,
        begin: fill_share,
        end: drop_ballast,
        renew: add_ballast,
        suspend: remove_some_ballast,
        ..NONE
    },
    Refusal {
        name: "a change that is too large for the budget",
        codes: &["OOM", "ERR", UNKNOWN],
        // Sending so large a value takes long, so only one command does that.
        strikes: |case| case.command.takes_offset() || case.command.words.starts_with("MSET"),
        is_sampled: true,
        value_bytes: 20_000_000,
        ..NONE
    },
    Refusal {
        name: "a replica",
        codes: &["READONLY"],
        strikes: |case| case.protocol == Protocol::Resp,
        is_at_replica: true,
        ..NONE
    },
    Refusal {
        name: "a key that the user may not use",
        codes: &["NOPERM", "ERR The user executing the script"],
        strikes: |case| case.protocol != Protocol::Grpc && case.form != Form::ScriptsInMulti,
        begin: |cluster| {
            drop(admin(cluster).ok("ACL SETUSER clerk on >plait +@all ~first ~last ~old ~number:*"))
        },
        prelude: &["AUTH clerk plait"],
        ..NONE
    },
    Refusal {
        name: "a watched key that has changed",
        codes: &[WATCHED_KEY_CHANGED],
        strikes: |case| case.form.is_multi(),
        prelude: &["WATCH watched", "INCR watched"],
        ..NONE
    },
    Refusal {
        name: "a wrong type or argument",
        codes: &["WRONGTYPE", "ERR"],
        spares_other_commands: true,
        commands: &[
            failing("RPUSH text a"),
            failing("INCR text"),
            failing("LMOVE list text LEFT LEFT"),
            failing("SMOVE set text a"),
            failing("SUNIONSTORE new-set set text"),
            failing("SORT list STORE new-list"),
            failing("ZADD ranks 1 a no-score b"),
            failing("BITFIELD new-text SET u8 0 1 SET u99 0 1"),
            failing("XADD stream 0-0 a b"),
            failing("MSET new-text a text"),
        ],
        ..NONE
    },
    Refusal {
        name: "a command that can't be queued",
        codes: &["ERR"],
        strikes: |case| case.form != Form::ScriptsInMulti,
        commands: &[failing("NO-SUCH-COMMAND"), failing("SET new-text")],
        ..NONE
    },
    Refusal {
        name: "an answer that is too large for the budget",
        codes: &["OOM", "ERR", UNKNOWN],
        strikes: |case| case.place != Place::Alone,
        is_sampled: true,
        commands: &[failing("SRANDMEMBER wide -300"), failing("SRANDMEMBER wide -3000")],
        prelude: &["EVAL redis.call('SADD','wide',string.rep('v',1000000)) 0"],
        ..NONE
    },
];

/// As in Redis, a script that has deleted a key may go on writing in a full cache.
fn is_refused_when_full(case: &Case) -> bool {
    let is_one_script = matches!(case.form, Form::Script | Form::ScriptWithPcall);
    !(is_one_script && case.place == Place::AfterDelete)
}

fn admin(cluster: &Cluster) -> Client {
    Client::at(node_port(cluster, 1))
}

fn fill_share(cluster: &Cluster) {
    let mut admin = admin(cluster);
    fill(&mut admin, 1_000_000);
    // The last items must be small, so that removing one makes little room.
    admin.ok("RPOP ballast 2");
}

/// Fills the share, and then exceeds it with one large value, which is admitted as long as any room is left.
fn add_ballast(admin: &mut Client) {
    fill(admin, 50_000);
    if admin.pipeline(&[words("EXISTS excess")]) == [Answer::Integer(0)] {
        make_room_for(admin, &format!("SETRANGE excess {EXCESS_BYTES} x"));
    }
}

/// Adds items of this size until one is refused.
fn fill(admin: &mut Client, bytes: usize) {
    let push = [words("RPUSH ballast"), vec!["v".repeat(bytes)]].concat();
    admin.ok(SELECT_BALLAST);

    for _ in 0..1000 {
        if let [Answer::Error(error)] = &admin.pipeline(std::slice::from_ref(&push))[..] {
            assert!(error.starts_with("OOM"), "{error}");
            return;
        }
    }
    panic!("the cache has no limit");
}

/// Removes ballast until this write is admitted.
fn make_room_for(admin: &mut Client, write: &str) {
    wait::until("the cache has room", PATIENCE, || {
        admin.ok("RPOP ballast");
        match &admin.pipeline(&[words(write)])[..] {
            [Answer::Integer(_)] => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });
}

fn remove_some_ballast(admin: &mut Client) {
    admin.ok(SELECT_BALLAST);
    admin.ok("DEL excess");
    make_room_for(admin, "APPEND probe x");
    admin.ok("RPOP ballast 2");
}

fn drop_ballast(cluster: &Cluster) {
    let mut admin = admin(cluster);
    admin.ok(SELECT_BALLAST);
    admin.ok("FLUSHDB");
}
