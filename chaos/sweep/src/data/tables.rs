//! Keeps a copy of a table. The server sums up checksums for each bucket of rows, and sends only the buckets that have changed.

use super::sql::{SYSTEM_DATABASES, Sql, quoted};
use super::{row_changes, text, unshared};
use crate::check::{Area, Row, RowChange, Store};
use plait_control::fail::Res;
use plait_library::Value;
use std::collections::BTreeMap;
use std::rc::Rc;

const NUMBERS: [&str; 10] =
    ["tinyint", "smallint", "mediumint", "int", "bigint", "decimal", "float", "double", "bit", "year"];
const BUCKETS_MIN: u64 = 64;
const WIDTH_MIN: i128 = 32;
const BUCKET_BYTES: u64 = 32 << 10;
/// One query fetches so many buckets.
const FETCHED_MAX: usize = 128;
/// The memory of a row and of a cell, without their content.
const ROW_BYTES: usize = 32;
const CELL_BYTES: usize = size_of::<u32>();
/// The length that stands for NULL.
const NULL: u32 = u32::MAX;

#[derive(Clone, PartialEq)]
struct Column {
    name: String,
    kind: String,
    is_key: bool,
    is_generated: bool,
    is_counter: bool,
}

#[derive(Clone, Default, PartialEq)]
pub(super) struct Definition {
    pub database: String,
    pub name: String,
    columns: Vec<Column>,
}

/// A row's cells, each after its length.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PackedRow {
    cells: Box<[u8]>,
    checksum: i64,
}

#[derive(Default)]
struct Bucket {
    rows: Vec<PackedRow>,
    checksum: i64,
}

#[derive(Clone)]
pub(super) struct Table {
    pub definition: Definition,
    /// The size of its first copy.
    pub bytes: u64,
    partitioning: Partitioning,
    buckets: BTreeMap<i64, Rc<Bucket>>,
}

#[derive(Clone)]
enum Partitioning {
    /// By ranges of an integer key. Fetching a bucket needs no scan.
    Range { key: String, width: i128 },
    /// By this expression.
    Hash(String),
}

impl Partitioning {
    fn bucket(&self) -> String {
        match self {
            Partitioning::Range { key, width } => format!("{key} DIV {width}"),
            Partitioning::Hash(expression) => expression.clone(),
        }
    }

    fn condition(&self, buckets: &[i64]) -> String {
        let list = buckets.iter().map(i64::to_string).collect::<Vec<_>>().join(", ");
        let exact = format!("{} IN ({list})", self.bucket());
        let (Partitioning::Range { key, width }, Some(low), Some(high)) =
            (self, buckets.iter().min(), buckets.iter().max())
        else {
            return exact;
        };

        // DIV rounds towards zero, so a bucket may lie on either side of its multiple.
        let [low, high] = [low - 1, high + 1].map(|bucket| i128::from(bucket) * width);
        format!("{key} BETWEEN {low} AND {high} AND {exact}")
    }
}

impl Column {
    /// The text of a FLOAT is rounded, and that of a BIT is no number.
    fn exact(&self) -> String {
        match self.kind.as_str() {
            "float" => format!("({} + 0e0)", quoted(&self.name)),
            "bit" => format!("({} + 0)", quoted(&self.name)),
            _ => quoted(&self.name),
        }
    }

    fn literal(&self, cell: Option<&[u8]>) -> String {
        let Some(bytes) = cell else { return "NULL".to_owned() };
        match str::from_utf8(bytes) {
            Ok(number) if NUMBERS.contains(&&*self.kind) => number.to_owned(),
            Ok(text) => format!("'{}'", text.replace('\\', r"\\").replace('\'', "''").replace('\0', r"\0")),
            Err(_) => format!("X'{}'", bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>()),
        }
    }
}

fn checksum_of<'a>(columns: impl Iterator<Item = &'a Column>) -> String {
    let each: Vec<String> = columns.map(|it| format!("IFNULL(CRC32({}), 'NULL')", it.exact())).collect();
    format!("CRC32(CONCAT_WS(',', {}))", each.join(", "))
}

impl PackedRow {
    fn new(checksum: i64, values: &[Value]) -> PackedRow {
        let mut cells = Vec::new();
        for value in values {
            let bytes = match value {
                Value::Null => None,
                Value::Bytes(bytes) => Some(bytes.to_vec()),
                other => Some(other.to_string().into_bytes()),
            };
            cells.extend(bytes.as_ref().map_or(NULL, |it| it.len() as u32).to_le_bytes());
            cells.extend(bytes.unwrap_or_default());
        }
        PackedRow { cells: cells.into(), checksum }
    }

    fn cells(&self) -> impl Iterator<Item = Option<&[u8]>> {
        let mut rest = &self.cells[..];
        std::iter::from_fn(move || {
            let length = u32::from_le_bytes(*rest.split_off(..CELL_BYTES)?.first_chunk()?);
            Some(if length == NULL { None } else { rest.split_off(..length as usize) })
        })
    }
}

impl Definition {
    /// A table outside the default database has its own before its name.
    pub async fn all(sql: &mut Sql<'_>) -> Res<BTreeMap<String, Definition>> {
        let wanted = format!("table_schema NOT IN {SYSTEM_DATABASES}");
        let others = "SELECT table_schema, table_name FROM information_schema.tables WHERE table_type IN ('VIEW', 'SEQUENCE')";
        let others = sql.rows(&format!("{others} AND {wanted}")).await?;
        let columns = "SELECT table_schema, table_name, column_name, data_type, column_key, extra FROM information_schema.columns";
        let columns = sql.rows(&format!("{columns} WHERE {wanted} ORDER BY ordinal_position")).await?;

        let default = sql.default_database()?;
        let mut all: BTreeMap<String, Definition> = BTreeMap::new();
        for row in columns.iter().filter(|row| !others.iter().any(|other| row.starts_with(other))) {
            let [database, name, column, kind, key, extra] = &row[..] else { continue };
            let new = || Definition { database: database.clone(), name: name.clone(), columns: Vec::new() };
            let shown = if *database == default { name.clone() } else { format!("{database}.{name}") };
            all.entry(shown).or_insert_with(new).columns.push(Column {
                name: column.clone(),
                kind: kind.clone(),
                is_key: key == "PRI",
                is_generated: extra.contains("VIRTUAL") || extra.contains("STORED"),
                is_counter: extra.contains("auto_increment"),
            });
        }
        Ok(all)
    }

    fn path(&self) -> String {
        format!("{}.{}", quoted(&self.database), quoted(&self.name))
    }

    /// The name of its AUTO_INCREMENT column.
    pub fn counter(&self) -> Option<&str> {
        self.columns.iter().find(|it| it.is_counter).map(|it| &*it.name)
    }

    fn has_key(&self) -> bool {
        self.columns.iter().any(|it| it.is_key)
    }

    pub async fn checksum(&self, sql: &mut Sql<'_>) -> Res<String> {
        Ok(sql.rows(&format!("CHECKSUM TABLE {}", self.path())).await?.concat().concat())
    }

    /// It is empty if the table has no primary key.
    pub fn key(&self, row: &PackedRow) -> String {
        let parts = self.columns.iter().zip(row.cells()).filter(|(column, _)| column.is_key);
        parts.map(|(_, cell)| text(cell.unwrap_or_default())).collect::<Vec<_>>().join("\t")
    }

    fn unpack(&self, row: &PackedRow) -> (String, Row) {
        let cells =
            self.columns.iter().zip(row.cells()).map(|(column, cell)| (column.name.clone(), cell.map(text)));
        (self.key(row), cells.collect())
    }

    pub fn delete(&self, row: &PackedRow) -> String {
        let parts = self.columns.iter().zip(row.cells()).filter(|(column, _)| column.is_key);
        let mut tests: Vec<String> =
            parts.map(|(column, cell)| format!("{} = {}", column.exact(), column.literal(cell))).collect();
        if tests.is_empty() {
            tests.push(format!("{} = {}", checksum_of(self.columns.iter()), row.checksum));
        }
        format!("DELETE FROM {} WHERE {} LIMIT 1", self.path(), tests.join(" AND "))
    }

    pub fn insert(&self, row: &PackedRow) -> String {
        let stored = self.columns.iter().zip(row.cells()).filter(|(column, _)| !column.is_generated);
        let (names, values): (Vec<String>, Vec<String>) =
            stored.map(|(it, cell)| (quoted(&it.name), it.literal(cell))).unzip();
        format!("INSERT INTO {} ({}) VALUES ({})", self.path(), names.join(", "), values.join(", "))
    }
}

fn number(value: &Value) -> i64 {
    value.int().unwrap_or(0)
}

impl Table {
    /// Returns an empty copy that knows its size; `None` if the definition is outdated.
    pub async fn measure(definition: Definition, sql: &mut Sql<'_>) -> Res<Option<Table>> {
        let fixed = ROW_BYTES + CELL_BYTES * definition.columns.len();
        let lengths: String =
            definition.columns.iter().map(|it| format!(", SUM(LENGTH({}))", it.exact())).collect();
        let sums = sql
            .values_if_defined(&format!("SELECT COUNT(*) * {fixed}{lengths} FROM {}", definition.path()))
            .await?;

        let Some(sums) = sums else { return Ok(None) };

        let bytes = sums.iter().flatten().map(number).sum::<i64>().unsigned_abs();
        let buckets = BUCKETS_MIN.max(bytes / BUCKET_BYTES);
        let keys: Vec<&Column> =
            definition.columns.iter().filter(|it| it.is_key || !definition.has_key()).collect();
        let partitioning = match keys[..] {
            [key] if key.is_key && key.kind.ends_with("int") => {
                let key = quoted(&key.name);
                let ends = sql
                    .rows(&format!("SELECT MIN({key}), MAX({key}) FROM {}", definition.path()))
                    .await?
                    .concat();
                let [low, high] = [0, 1].map(|at| ends[at].parse::<i128>().unwrap_or(0));
                Partitioning::Range { key, width: WIDTH_MIN.max((high - low) / i128::from(buckets)) }
            }
            _ => Partitioning::Hash(format!("{} % {buckets}", checksum_of(keys.into_iter()))),
        };
        Ok(Some(Table { definition, bytes, partitioning, buckets: BTreeMap::new() }))
    }

    /// Brings a copy up to date. Returns false if its definition is outdated.
    pub async fn refresh(table: &mut Rc<Table>, sql: &mut Sql<'_>) -> Res<bool> {
        let Table { definition, partitioning, buckets, .. } = &**table;
        let bucket = partitioning.bucket();
        let checksum = checksum_of(definition.columns.iter());
        let path = definition.path();

        let query = format!("SELECT {bucket}, SUM({checksum}) FROM {path} GROUP BY 1");
        let Some(sums) = sql.values_if_defined(&query).await? else { return Ok(false) };
        let sums: BTreeMap<i64, i64> = sums.iter().map(|row| (number(&row[0]), number(&row[1]))).collect();
        let all = sums.keys().chain(buckets.keys().filter(|it| !sums.contains_key(it)));
        let changed: Vec<i64> =
            all.filter(|it| sums.get(it) != buckets.get(it).map(|it| &it.checksum)).copied().collect();

        let columns = definition.columns.iter().map(Column::exact).collect::<Vec<_>>().join(", ");
        for some in changed.chunks(FETCHED_MAX) {
            let condition = table.partitioning.condition(some);
            let query = format!("SELECT {bucket}, {checksum}, {columns} FROM {path} WHERE {condition}");
            let Some(rows) = sql.values_if_defined(&query).await? else { return Ok(false) };
            Rc::make_mut(table).replace(some, &rows);
        }
        Ok(true)
    }

    /// Each row begins with its bucket and its checksum.
    fn replace(&mut self, buckets: &[i64], rows: &[Vec<Value>]) {
        let mut fetched: BTreeMap<i64, Bucket> = BTreeMap::new();
        for row in rows {
            let bucket = fetched.entry(number(&row[0])).or_default();
            bucket.checksum += number(&row[1]);
            bucket.rows.push(PackedRow::new(number(&row[1]), &row[2..]));
        }

        self.buckets.retain(|number, _| !buckets.contains(number));
        self.buckets.extend(fetched.into_iter().map(|(number, bucket)| (number, Rc::new(bucket))));
    }
}

/// The rows that only the old copy has, and those that only the new one has.
pub(super) fn unshared_rows<'a>(old: Option<&'a Table>, new: Option<&'a Table>) -> [Vec<&'a PackedRow>; 2] {
    let [old, new] = [old, new].map(|table| table.map_or(const { &BTreeMap::new() }, |it| &it.buckets));
    let mut surplus: BTreeMap<&PackedRow, isize> = BTreeMap::new();
    for (_, old, new) in unshared(old, new) {
        for (bucket, step) in [(old, -1), (new, 1)] {
            bucket.iter().flat_map(|it| &it.rows).for_each(|row| *surplus.entry(row).or_default() += step);
        }
    }

    let mut sides = [Vec::new(), Vec::new()];
    for (row, count) in surplus {
        sides[usize::from(count > 0)].extend(std::iter::repeat_n(row, count.unsigned_abs()));
    }
    sides
}

pub(super) fn store(name: &str) -> Store {
    Store { area: Area::Table, name: name.to_owned() }
}

pub(super) fn changes(name: &str, old: Option<&Table>, new: Option<&Table>) -> Vec<RowChange> {
    let rows = |table: Option<&Table>, rows: Vec<&PackedRow>| {
        rows.into_iter().filter_map(|row| Some(table?.definition.unpack(row))).collect()
    };
    let columns = |table: Option<&Table>| {
        let all = table.into_iter().flat_map(|it| &it.definition.columns);
        all.map(|it| (it.name.clone(), Row::from([(it.name.clone(), Some(it.kind.clone()))]))).collect()
    };

    let [gone, come] = unshared_rows(old, new);
    let mut changes = row_changes(&store(name), rows(old, gone), rows(new, come));
    changes.extend(row_changes(
        &Store { area: Area::Definition, name: name.to_owned() },
        columns(old),
        columns(new),
    ));
    changes
}
