//! The risks that a node notes about its SQL clients: what they did that would hurt on MariaDB Galera.
//!
//! These types travel as JSON from a node to `plait risks`, and into the node's file `risks.json`. They are no part of
//! the replicated state.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Maximum number of different sightings of one rule on a node. Further ones are only counted.
pub const SIGHTINGS_MAX: usize = 64;
/// Maximum number of tables whose declared engine a node remembers.
pub const ENGINES_MAX: usize = 4096;
/// A transaction is large from this number of rows on, or from this number of bytes.
pub const LARGE_ROWS: u64 = 10_000;
pub const LARGE_BYTES: u64 = 10 << 20;

/// A kind of risk. The most harmful comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Rule {
    Engine,
    Refused,
    NoPrimaryKey,
    LostUpdate,
    NamedLock,
    TableLock,
    UpdateLock,
    SharedLock,
    SourceLock,
    UnchangedWrite,
    GapLock,
    Serializable,
    KeyNearEnd,
    BlockingDdl,
    LargeWriteSet,
    Conflict,
    UniqueKeyOnly,
}

/// Returns whether Plait's own commands make and use a table of this name.
pub fn is_plaits_own(table: &str) -> bool {
    let own = ["ready", "path", "seats", "shop", "drill", "probe"];
    table.strip_prefix("plait_").is_some_and(|rest| own.contains(&rest))
}

/// The engine of a new table, and the only one whose rows Galera replicates.
pub const INNODB: &str = "InnoDB";
/// The file in a node's directory that has its [`Collected`].
pub const FILE: &str = "risks.json";

/// All occurrences of one rule with one table and one statement.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sighting {
    pub rule: Rule,
    /// As `database.table`.
    pub table: Option<String>,
    /// Without its values.
    pub statement: Option<String>,
    pub count: u64,
    /// The largest size of the table or the write-set; 0 if the rule has no size.
    pub rows: u64,
    pub bytes: u64,
}

impl Sighting {
    /// Adds `other` if it has the same rule, table and statement. Returns whether it has.
    pub fn absorb(&mut self, other: &Sighting) -> bool {
        let is_same =
            (self.rule, &self.table, &self.statement) == (other.rule, &other.table, &other.statement);
        if is_same {
            self.count = self.count.saturating_add(other.count);
            (self.rows, self.bytes) = (self.rows.max(other.rows), self.bytes.max(other.bytes));
        }
        is_same
    }
}

/// The engine, or one option of storage, that a statement has asked for. The store itself keeps neither.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeclaredEngine {
    /// `None` for the home database.
    pub database: Option<String>,
    pub table: String,
    /// The name of the engine, or the value of `option`.
    pub engine: String,
    /// As in `ROW_FORMAT`. `None` for the engine.
    #[serde(default)]
    pub option: Option<String>,
    /// The rows that the table had at that statement.
    #[serde(default)]
    pub rows: u64,
    /// An engine that Galera does not replicate, and under which the table has got rows before.
    #[serde(default)]
    pub former: Option<String>,
    /// The table's number. It stays the same through RENAME and ALTER.
    pub number: u32,
    /// True if the declared table is gone, and this one has only inherited its name, as after TRUNCATE.
    pub is_by_name: bool,
    /// The statement's position in the log, and its time. An ALTER that changes only the engine has no position of its own.
    pub seqno: u64,
    pub at_us: i64,
}

impl DeclaredEngine {
    /// Of several declarations for one table, the one with the highest rank holds.
    pub fn rank(&self) -> (bool, u64, i64) {
        (!self.is_by_name, self.seqno, self.at_us)
    }

    /// The engine under which the table has got rows that Galera did not replicate, if `earlier` shows one.
    pub fn former_after(&self, earlier: &DeclaredEngine) -> Option<String> {
        if self.rows == 0 || self.option.is_some() || self.number != earlier.number {
            return None;
        }
        if earlier.engine == INNODB { earlier.former.clone() } else { Some(earlier.engine.clone()) }
    }
}

/// How a table was declared to be stored. A backup carries this from one kind of server to the other.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Storage {
    /// `None` if it is not known.
    pub engine: Option<String>,
    /// As in `ROW_FORMAT` and `COMPRESSED`.
    pub options: BTreeMap<String, String>,
    /// See [`DeclaredEngine::former`].
    pub former: Option<String>,
}

impl Storage {
    /// Joins the declarations that any nodes have noted for one table.
    pub fn of(mut declarations: Vec<&DeclaredEngine>) -> Storage {
        declarations.sort_by_key(|it| it.rank());
        let (engines, options): (Vec<_>, Vec<_>) =
            declarations.into_iter().partition(|it| it.option.is_none());
        let mut storage = Storage::default();

        if let Some((newest, earlier)) = engines.split_last() {
            storage.engine = Some(newest.engine.clone());
            storage.former =
                newest.former.clone().or_else(|| earlier.iter().find_map(|it| newest.former_after(it)));
        }

        // The options of a dropped table do not pass to a new one with its name.
        let is_new = engines.last().is_some_and(|it| !it.is_by_name);
        for it in options.into_iter().filter(|it| !(is_new && it.is_by_name)) {
            storage.options.extend(it.option.clone().map(|name| (name, it.engine.clone())));
        }
        storage
    }
}

/// Everything that one node has noted.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Collected {
    /// The time from which the sightings are complete, in microseconds since 1970.
    pub since_us: i64,
    pub sightings: Vec<Sighting>,
    /// Number of occurrences that found no room, by rule.
    pub left_out: BTreeMap<Rule, u64>,
    pub engines: Vec<DeclaredEngine>,
    /// The database, the name and the next id of each table with a counter. Unlike `information_schema`, this counts the ids
    /// that upserts have used on one node. It is only in an answer, and not in the file.
    pub next_ids: Vec<(Option<String>, String, u64)>,
}

impl Collected {
    pub fn note(&mut self, sighting: Sighting) {
        if self.sightings.iter_mut().any(|known| known.absorb(&sighting)) {
            return;
        }
        if self.sightings.iter().filter(|known| known.rule == sighting.rule).count() < SIGHTINGS_MAX {
            self.sightings.push(sighting);
        } else {
            *self.left_out.entry(sighting.rule).or_default() += sighting.count;
        }
    }
}
