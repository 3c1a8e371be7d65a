//! Columns that are added and dropped without changing the stored rows.

use crate::kit::*;
use plait_base::Seqno;
use plait_store::*;
use proptest::prelude::*;
use std::collections::BTreeMap;

#[derive(Debug, Clone)]
enum Deed {
    Insert(i64),
    /// Sets a column of a row.
    Update(i64, usize, i64),
    Delete(i64),
    /// Adds a column. Holds the column's position and its default value.
    Add(usize, i64),
    Drop(usize),
    Index(usize),
    Reimport(u8),
    Collect,
}

fn deed() -> impl Strategy<Value = Deed> {
    prop_oneof![
        4 => (0..6_i64).prop_map(Deed::Insert),
        4 => (0..6_i64, any::<usize>(), 0..4_i64).prop_map(|(id, at, v)| Deed::Update(id, at, v)),
        1 => (0..6_i64).prop_map(Deed::Delete),
        3 => (any::<usize>(), 0..4_i64).prop_map(|(at, v)| Deed::Add(at, v)),
        2 => any::<usize>().prop_map(Deed::Drop),
        1 => any::<usize>().prop_map(Deed::Index),
        1 => (1..=3_u8).prop_map(Deed::Reimport),
        1 => Just(Deed::Collect),
    ]
}

/// A model of the table, in which each alteration copies the rows.
#[derive(Default)]
struct Copied {
    /// The name and default value of each column.
    columns: Vec<(String, i64)>,
    rows: BTreeMap<i64, Vec<i64>>,
    names: usize,
}

impl Copied {
    /// Applies the change `deed` to the model, and returns it as SQL; `None` if there is nothing to do.
    fn statement(&mut self, deed: &Deed) -> Option<String> {
        let width = self.columns.len();
        Some(match deed {
            Deed::Insert(id) if !self.rows.contains_key(id) => {
                self.rows.insert(*id, self.columns.iter().map(|(_, default)| *default).collect());
                format!("INSERT INTO t (id) VALUES ({id})")
            }
            Deed::Update(id, at, value) if width > 0 => {
                let at = at % width;
                self.rows.get_mut(id)?[at] = *value;
                format!("UPDATE t SET {} = {value} WHERE id = {id}", self.columns[at].0)
            }
            Deed::Delete(id) => {
                self.rows.remove(id)?;
                format!("DELETE FROM t WHERE id = {id}")
            }
            Deed::Add(at, default) if width < 6 => {
                let at = at % (width + 1);
                let place = if at == 0 { "id" } else { &self.columns[at - 1].0 };
                let statement =
                    format!("ALTER TABLE t ADD COLUMN c{} INT DEFAULT {default} AFTER {place}", self.names);
                self.columns.insert(at, (format!("c{}", self.names), *default));
                self.rows.values_mut().for_each(|row| row.insert(at, *default));
                self.names += 1;
                statement
            }
            Deed::Drop(at) if width > 0 => {
                let at = at % width;
                for row in self.rows.values_mut() {
                    row.remove(at);
                }
                format!("ALTER TABLE t DROP COLUMN {}", self.columns.remove(at).0)
            }
            Deed::Index(at) if width > 0 => {
                format!("ALTER TABLE t ADD INDEX ({})", self.columns[at % width].0)
            }
            _ => return None,
        })
    }

    fn check(&self, cluster: &mut Cluster) {
        for node in 1..=3 {
            let mut session = cluster.session(node);
            let found = done(cluster, &mut session, "SELECT * FROM t").remove(0);
            let StepResult::Rows(found) = found else { panic!("rows were asked for") };
            let own = |(id, row): (&i64, &Vec<i64>)| {
                std::iter::once(id).chain(row).map(|n| Value::Int(*n)).collect::<Vec<_>>()
            };
            assert_eq!(found.rows.values(), self.rows.iter().map(own).collect::<Vec<_>>());
            for (at, (name, default)) in self.columns.iter().enumerate() {
                let text = format!("SELECT id, id FROM t WHERE {name} = {default} ORDER BY id");
                let found = pairs_of(&done(cluster, &mut session, &text)[0]);
                let own = self.rows.iter().filter(|(_, row)| row[at] == *default).map(|(id, _)| (*id, *id));
                assert_eq!(found, own.collect::<Vec<_>>(), "{text}");
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn old_rows_read_as_if_they_had_been_copied(deeds in proptest::collection::vec(deed(), 1..40)) {
        plant();
        let mut cluster = Cluster::new(Settings::default());
        let mut session = cluster.session(1);
        done(&mut cluster, &mut session, "CREATE TABLE t (id INT PRIMARY KEY)");
        let mut copied = Copied::default();
        for deed in deeds {
            match &deed {
                Deed::Reimport(node) => reimport(&mut cluster.nodes[usize::from(*node) - 1]),
                Deed::Collect => cluster.nodes.iter_mut().for_each(|node| {
                    let applied = node.store.applied();
                    while node.store.collect(applied, &mut 100) {}
                }),
                deed => match copied.statement(deed) {
                    Some(text) => drop(done(&mut cluster, &mut session, &text)),
                    None => continue,
                },
            }
            copied.check(&mut cluster);
        }
        cluster.agree();
    }
}

/// A transaction that has read before an ALTER TABLE cannot write after the ALTER TABLE. A scan uses the same
/// table definition from start to finish.
#[test]
fn a_transaction_stays_on_its_side_of_an_alteration() {
    let mut cluster = Cluster::new(Settings::default());
    let mut sessions = [1, 2, 3].map(|n| cluster.session(n));
    let [a, b, c] = &mut sessions;
    done(&mut cluster, a, "CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT)");
    done(&mut cluster, a, "INSERT INTO t VALUES (1, 10, 100), (2, 20, 200)");
    done(&mut cluster, b, "BEGIN");
    done(&mut cluster, b, "UPDATE t SET b = 101 WHERE id = 1");
    done(&mut cluster, a, "ALTER TABLE t DROP COLUMN a");
    let lost = sql(&mut cluster, b, "COMMIT");
    assert!(matches!(lost, Err(Error::SchemaChanged { .. })), "{lost:?}");
    let rows = done(&mut cluster, c, "SELECT * FROM t").remove(0);
    assert_eq!(pairs_of(&rows), [(1, 100), (2, 200)]);
}

/// Once a table has the maximum number of row layouts, the next alteration copies its rows.
#[test]
fn after_many_alterations_the_rows_are_copied() {
    let mut cluster = Cluster::new(Settings::default());
    let mut session = cluster.session(1);
    done(&mut cluster, &mut session, "CREATE TABLE t (id INT PRIMARY KEY, v INT)");
    done(&mut cluster, &mut session, "INSERT INTO t VALUES (1, 1)");
    let before = cluster.nodes[0].store.table("t", Seqno(u64::MAX)).expect("it is there").id;
    let id = |cluster: &Cluster| cluster.nodes[0].store.table("t", Seqno(u64::MAX)).expect("it is there").id;
    for n in 0..70 {
        assert_eq!(id(&cluster) == before, n <= 64, "after {n} alterations");
        let what = if n % 2 == 0 { "ADD COLUMN c INT DEFAULT 5" } else { "DROP COLUMN c" };
        done(&mut cluster, &mut session, &format!("ALTER TABLE t {what}"));
    }
    let rows = done(&mut cluster, &mut session, "SELECT * FROM t").remove(0);
    assert_eq!(pairs_of(&rows), [(1, 1)]);
}
