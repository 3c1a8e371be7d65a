//! Puts the rows of a backup's INSERT straight into the store, without a parser, a plan, locks or a transaction.
//!
//! Invariant: it stores what the statement would store, or nothing. The statement itself then runs, and has the last word.

use super::engine::Engine;
use super::literal::{self, name};
use plait_store::convert::{Mode, assign};
use plait_store::key::KEY_BYTES_MAX;
use plait_store::op::{RowChange, RowOp, WriteSet};
use plait_store::{ColumnType, Datum, Op, TableInfo, Value, Verdict, names, row};

/// As [`MODE`](super::MODE), but a value that does not fit is left to the statement.
const MODE: Mode = Mode { strict: true, invalid_dates: true, ..Mode::LENIENT };

/// Reads `(a,b,c)` into `values`, and moves behind it.
fn pull_row(info: &TableInfo, rest: &mut &str, values: &mut Vec<Value>) -> Option<()> {
    values.clear();
    for column in &info.def.columns {
        *rest = rest.strip_prefix(if values.is_empty() { '(' } else { ',' })?;
        let datum = literal::pull(rest)?;
        // In other columns, a statement may take such a literal for a number.
        if matches!(datum, Datum::Bytes(_)) && !matches!(column.kind, ColumnType::Bytes { .. }) {
            return None;
        }
        // A statement has its own rules for a number as a date.
        if plait_store::is_moment(column.kind) && !matches!(datum, Datum::Text(_) | Datum::Null) {
            return None;
        }
        values.push(assign(column, datum, MODE, 1, &mut |_, _| ()).ok()?);
    }
    *rest = rest.strip_prefix(')')?;
    let draws_id = info.def.auto_increment.is_some_and(|at| values[at] == Value::Null);
    row::check(&info.def, values).ok().filter(|()| !draws_id)
}

impl Engine {
    /// Returns `None` if it has changed nothing. Foreign keys are not checked, and the time zone is UTC.
    pub(super) fn insert_directly(&mut self, statement: &str) -> Option<()> {
        let (head, mut rest) = statement.strip_prefix("INSERT INTO ")?.split_once(") VALUES\n")?;
        let read_at = self.store.applied();
        // The rows of a table follow its definition.
        let info = self.store.tables(read_at).into_iter().max_by_key(|info| info.id)?;
        let (def, (database, table)) = (&info.def, names::split(info.name()));
        let columns: Vec<String> = def.columns.iter().map(|column| name(&column.name)).collect();
        if head
            != format!(
                "{}.{} ({}",
                name(database.unwrap_or(&self.client.home)),
                name(table),
                columns.join(",")
            )
            || info.hidden_key()
            || def.columns.iter().any(|column| column.generated.is_some())
            || !(def.checks.is_empty() && def.triggers.is_empty())
        {
            return None;
        }
        let (mut rows, mut values) = (Vec::new(), Vec::new());
        loop {
            pull_row(&info, &mut rest, &mut values)?;
            let key = Some(info.key_of(&values)).filter(|key| key.len() <= KEY_BYTES_MAX)?.into();
            rows.push(RowOp::new(0, key, read_at, RowChange::Insert(row::encode(&values).into())));
            if rest.is_empty() {
                break;
            }
            rest = rest.strip_prefix(",\n")?;
        }
        rows.sort_by(|a, b| a.key.cmp(&b.key));
        let set =
            WriteSet { read_at, tables: vec![(info.id, info.schema_version)], rows, ..WriteSet::default() };
        matches!(self.apply(&Op::WriteSet(set).encode()), Verdict::Done { .. }).then_some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use plait_sql::Client;
    use plait_store::Store;

    fn with_table(kind: &str) -> Engine {
        let store = Store::new(Default::default(), 0, plait_sql::compile_check);
        let mut engine = Engine::new(store, Client { home: "shop".into(), ..Client::default() }, 0).unwrap();
        engine.use_newest_rules();
        super::super::dump::SETTINGS.iter().for_each(|setting| drop(engine.texts(*setting).unwrap()));
        engine.texts(format!("CREATE TABLE shop.t (id INT PRIMARY KEY, v {kind})")).unwrap();
        engine
    }

    #[test]
    fn any_value_in_any_column_is_stored_as_the_statement_stores_it() {
        let kinds = "INT|BIGINT UNSIGNED|DECIMAL(65,4)|DOUBLE|FLOAT|BIT(9)|YEAR|CHAR(12)|TEXT CHARSET latin1|BLOB|BINARY(3)|JSON|\
                     DATE|TIME(2)|TIMESTAMP(3) NULL|ENUM('7','a')|SET('7','a')|INT NOT NULL|INT UNIQUE|INT CHECK (v > 0)";
        let values = r#"NULL|0|-7|7|18446744073709551615|-1.2500|1.5e-7|-0e0|1e400|''|'a '|'7,a'|'ä\'\\\n\0),('|'a''b'|'\%'|X''|X'0137'|X'1'|'{"b": 1,"a":[]}'|'0000-00-00'|'2024-02-31'|'2024-03-31 02:30:00.125'|'-12:00:00.5'|1+1|'"#;
        let mut taken = 0;
        for (kind, value) in
            kinds.split('|').flat_map(|kind| values.split('|').map(move |value| (kind, value)))
        {
            let statement = format!("INSERT INTO `shop`.`t` (`id`,`v`) VALUES\n(2,{value}),\n(1,{value})");
            let (mut direct, mut usual) = (with_table(kind), with_table(kind));
            if direct.insert_directly(&statement).is_some() {
                assert!(usual.texts(&statement).is_ok(), "{value} in {kind}");
                taken += 1;
            }
            assert_eq!(direct.store.state_digest(), usual.store.state_digest(), "{value} in {kind}");
        }
        assert!(taken > 100, "{taken}");
    }
}
