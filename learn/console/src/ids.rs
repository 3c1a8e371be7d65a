//! Finds the newest ids for the nodes' cards, by reading the table that clients have written last.
//!
//! If the table generates its ids, a node shows those of its own series. Otherwise it shows the highest primary keys in its
//! copy. The reads run beside the frames, and only after a write. A node that does not answer keeps its ids.

use plait_control::home::Place;
use plait_control::ops::sessions::SqlSession;
use plait_control::slot::Slot;
use plait_library::Error;
use plait_words::writes::is_own_table;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

const READ_EVERY: Duration = Duration::from_millis(500);
/// Time for all reads of one round. A read may wait for `LOCK TABLES`.
const READ_MAX: Duration = Duration::from_secs(3);
const IDS_SHOWN: usize = 3;
/// Number of the highest ids among which a node's own are sought. It bounds the cost of a read.
const IDS_SEARCHED: usize = 300;
/// Number of newly written tables that one round looks at.
const TABLES_MAX: usize = 4;
/// MySQL's codes for an unknown database and an unknown table.
const NO_SUCH_TABLE: [u32; 2] = [1049, 1146];

/// The column that holds a table's ids.
struct IdColumn {
    /// The stored name, in which a zero byte follows the database.
    table: String,
    name: String,
    is_generated: bool,
}

/// The result of one round of reads.
#[derive(Default)]
struct Shown {
    table: Option<String>,
    cards: [Value; 3],
}

#[derive(Default)]
pub struct NewestIds {
    shown: Shown,
    /// The seqno of the database's newest write on each node that served, at the last round that succeeded.
    seqnos: [Option<u64>; 3],
    began: Option<Instant>,
    under_way: JoinSet<Option<(Shown, [Option<u64>; 3])>>,
}

fn store_writes(trail: &Value) -> impl DoubleEndedIterator<Item = &Value> {
    trail["operations"].as_array().into_iter().flatten().filter(|write| write["room"] == "store")
}

impl NewestIds {
    /// The ids of a node for the page, or `null`.
    pub fn of(&self, slot: Slot) -> Value {
        self.shown.cards[slot.at()].clone()
    }

    /// Takes the result of the last round, and begins another if the trails show a change. `may_read` names the nodes to ask.
    pub fn follow(&mut self, place: &Place, trails: &[Value; 3], may_read: [bool; 3]) {
        if let Some(Ok(Some((shown, seqnos)))) = self.under_way.try_join_next() {
            self.shown = shown;
            self.seqnos = seqnos;
        }

        let newest = |node: usize| store_writes(&trails[node]).next_back()?["seqno"].as_u64();
        let seqnos = [0, 1, 2].map(|node| may_read[node].then(|| newest(node).unwrap_or_default()));
        let is_early = self.began.is_some_and(|began| began.elapsed() < READ_EVERY);
        if seqnos == self.seqnos || is_early || !self.under_way.is_empty() {
            return;
        }

        let tables = self.tables(trails);
        if tables.is_empty() {
            return;
        }

        let place = place.clone();
        let cards = self.shown.cards.clone();
        self.began = Some(Instant::now());
        self.under_way.spawn(async move {
            let shown = tokio::time::timeout(READ_MAX, read(&place, &tables, may_read, cards)).await;
            Some((shown.ok()??, seqnos))
        });
    }

    /// The tables that were written since the last round, newest first, and then the one that is shown.
    fn tables(&self, trails: &[Value; 3]) -> Vec<String> {
        let known = self.seqnos.into_iter().max().flatten();
        let mut writes: Vec<&Value> = trails.iter().flat_map(store_writes).collect();
        writes.retain(|write| write["kind"] == "rows" && write["seqno"].as_u64() > known);
        writes.sort_by_key(|write| write["seqno"].as_u64());

        let mut tables: Vec<String> = Vec::new();
        for table in writes.iter().rev().filter_map(|write| write["table"].as_str()) {
            if !is_own_table(table) && !tables.iter().any(|listed| listed == table) {
                tables.push(table.to_owned());
            }
        }

        // Under a load on several tables, the one that is shown stays.
        tables.sort_by_key(|table| Some(table) != self.shown.table.as_ref());
        tables.truncate(TABLES_MAX);
        tables.extend(self.shown.table.clone());
        tables
    }
}

/// Reads the ids on each node. `None` if no node has told which table has ids.
async fn read(place: &Place, tables: &[String], may_read: [bool; 3], mut cards: [Value; 3]) -> Option<Shown> {
    let mut sessions = Vec::new();
    for slot in Slot::ALL.into_iter().filter(|slot| may_read[slot.at()]) {
        if let Ok(session) = SqlSession::open(place, slot).await {
            sessions.push((slot, session));
        }
    }

    let (_, first) = sessions.first_mut()?;
    let Some(column) = first_id_column(first, tables).await.ok()? else { return Some(Shown::default()) };
    for (slot, session) in &mut sessions {
        if let Ok(card) = card(session, *slot, &column).await {
            cards[slot.at()] = card;
        }
    }
    Some(Shown { table: Some(column.table), cards })
}

fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``").replace('\0', "`.`"))
}

async fn rows(session: &mut SqlSession, statement: &str) -> Result<Vec<Vec<String>>, Error> {
    let result = session.sql(statement).await?.results.pop().unwrap_or_default();
    Ok(result.rows.iter().map(|row| row.iter().map(ToString::to_string).collect()).collect())
}

/// The id column of the first table that has one. That is its AUTO_INCREMENT column, or else its only primary key, if that
/// is an integer.
async fn first_id_column(session: &mut SqlSession, tables: &[String]) -> Result<Option<IdColumn>, Error> {
    for table in tables {
        // Each row has a column's name, type, nullability, key, default and extras.
        let columns = match rows(session, &format!("SHOW COLUMNS FROM {}", quoted(table))).await {
            Err(Error::Refused { code, .. }) if NO_SUCH_TABLE.contains(&code) => continue,
            columns => columns?,
        };
        let has =
            |column: &[String], at: usize, word: &str| column.get(at).is_some_and(|it| it.contains(word));

        let generated = columns.iter().find(|column| has(column, 5, "auto_increment"));
        let primary: Vec<&Vec<String>> = columns.iter().filter(|column| has(column, 3, "PRI")).collect();
        let integer = primary.first().copied().filter(|column| primary.len() == 1 && has(column, 1, "int"));
        if let Some(column) = generated.or(integer) {
            let is_generated = generated.is_some();
            return Ok(Some(IdColumn { table: table.clone(), name: column[0].clone(), is_generated }));
        }
    }
    Ok(None)
}

/// The ids are texts, because JavaScript would round a large one.
async fn card(session: &mut SqlSession, slot: Slot, column: &IdColumn) -> Result<Value, Error> {
    let (table, name) = (quoted(&column.table), quoted(&column.name));
    let statement = format!("SELECT {name} FROM {table} ORDER BY {name} DESC LIMIT {IDS_SEARCHED}");
    let mut ids: Vec<String> = rows(session, &statement).await?.into_iter().flatten().collect();

    if column.is_generated {
        ids.retain(|id| id.parse::<u64>().is_ok_and(|id| id % 3 == u64::from(slot.get() % 3)));
    }
    ids.truncate(IDS_SHOWN);
    ids.reverse();
    Ok(json!({ "table": column.table.replace('\0', "."), "ids": ids, "are_own": column.is_generated }))
}
