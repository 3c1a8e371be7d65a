//! The kinds of SQL writes. [`super::rows`] explains the placeholders, and `schema.sql` has the tables and programs.

use super::client::Protocol;
use super::rows::Row;
use plait_library::{Script, Value};

pub struct Write {
    pub name: &'static str,
    pub request: Request,
    pub effect: Effect,
    /// The table that gets the rows.
    pub table: &'static str,
    /// Number of rows that it writes: 1 or 3.
    pub rows: usize,
    pub on_bad_row: OnBadRow,
    /// Number of results in MySQL's protocols if all goes well.
    pub results: usize,
    /// Index of the result that says whether the rows are written.
    pub deciding_result: usize,
    /// True if it ends an open transaction, and so can't be a part of one.
    pub commits: bool,
    /// True if each row also leaves one in the table `inbox`.
    pub fills_inbox: bool,
    /// True if the node sends a part of its result before it writes.
    pub sends_rows_first: bool,
}

pub enum Request {
    /// One statement. In the prepared protocol, its values are parameters.
    Statement(&'static str),
    /// One statement that can't have parameters.
    Definition(&'static str),
    /// A PREPARE of `stored_statement`. The write is its EXECUTE, unless the PREPARE is refused.
    Execute(&'static str),
    Several(&'static str),
    Load(&'static str),
    /// Steps of the gRPC API.
    Steps(fn(&[Row]) -> Script),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    Insert,
    Update,
    /// It changes only `n`.
    Add,
    Delete,
    /// The rows can't be read before the write. `reset` has the statements that lead to that state.
    Define {
        reset: &'static [&'static str],
    },
}

/// The reaction to a row that breaks a constraint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnBadRow {
    Fail,
    /// A row with the same unique value is overwritten. Other constraints fail the statement.
    Overwrite,
    /// The row is skipped or adjusted, with a warning.
    Warn,
}

impl Write {
    const fn new(name: &'static str, effect: Effect, rows: usize, request: Request) -> Write {
        Write {
            name,
            request,
            effect,
            table: "t",
            rows,
            on_bad_row: OnBadRow::Fail,
            results: 1,
            deciding_result: 0,
            commits: false,
            fills_inbox: false,
            sends_rows_first: false,
        }
    }

    pub fn exists_in(&self, protocol: Protocol) -> bool {
        match self.request {
            Request::Statement(_) | Request::Definition(_) => true,
            Request::Execute(_) | Request::Several(_) => protocol != Protocol::Prepared,
            Request::Load(_) => protocol == Protocol::Text,
            Request::Steps(_) => protocol == Protocol::Grpc,
        }
    }

    pub fn stores_values(&self) -> bool {
        self.effect != Effect::Delete
    }

    pub fn is_definition(&self) -> bool {
        matches!(self.effect, Effect::Define { .. })
    }
}

const fn insert(name: &'static str, rows: usize, template: &'static str) -> Write {
    Write::new(name, Effect::Insert, rows, Request::Statement(template))
}

const fn update(name: &'static str, rows: usize, template: &'static str) -> Write {
    Write::new(name, Effect::Update, rows, Request::Statement(template))
}

const fn delete(name: &'static str, rows: usize, template: &'static str) -> Write {
    Write::new(name, Effect::Delete, rows, Request::Statement(template))
}

const fn several(
    name: &'static str,
    results: usize,
    deciding_result: usize,
    template: &'static str,
) -> Write {
    Write { results, deciding_result, ..Write::new(name, Effect::Insert, 3, Request::Several(template)) }
}

const fn define(
    name: &'static str,
    table: &'static str,
    reset: &'static [&'static str],
    template: &'static str,
) -> Write {
    let write = Write::new(name, Effect::Define { reset }, 3, Request::Definition(template));
    Write { table, commits: true, ..write }
}

const fn in_plain_table(write: Write) -> Write {
    Write { table: "plain", ..write }
}

const fn overwriting(write: Write) -> Write {
    Write { on_bad_row: OnBadRow::Overwrite, ..write }
}

const fn warning(write: Write) -> Write {
    Write { on_bad_row: OnBadRow::Warn, ..write }
}

pub const WRITES: &[Write] = &[
    insert("INSERT of one row", 1, "INSERT INTO t VALUES (:row1)"),
    insert("INSERT of several rows", 3, "INSERT INTO t VALUES :values"),
    insert("INSERT … SELECT", 3, "INSERT INTO t :query"),
    warning(insert("INSERT IGNORE", 3, "INSERT IGNORE INTO t VALUES :values")),
    overwriting(update("REPLACE", 3, "REPLACE INTO t VALUES :values")),
    update(
        "ON DUPLICATE KEY UPDATE",
        3,
        "INSERT INTO t VALUES :values ON DUPLICATE KEY UPDATE n = VALUES(n), body = VALUES(body)",
    ),
    update("UPDATE of one row", 1, "UPDATE t SET n = :n1, body = REPEAT('x', :size1) WHERE id = :id1"),
    update(
        "UPDATE that adds",
        3,
        "UPDATE t SET n = n + CASE id WHEN :id1 THEN :n1 WHEN :id2 THEN :n2 ELSE :n3 END - id, \
         body = REPEAT('x', CASE id WHEN :id1 THEN :size1 WHEN :id2 THEN :size2 ELSE :size3 END) \
         WHERE id IN (:id1, :id2, :id3)",
    ),
    update(
        "UPDATE of a join",
        3,
        "UPDATE t JOIN (:query) q ON q.id = t.id SET t.n = q.n, t.body = q.body WHERE t.id IN (:id1, :id2, :id3)",
    ),
    warning(update(
        "UPDATE IGNORE",
        1,
        "UPDATE IGNORE t SET n = :n1, body = REPEAT('x', :size1) WHERE id = :id1",
    )),
    delete("DELETE of one row", 1, "DELETE FROM t WHERE id = :id1"),
    delete("DELETE of several rows", 3, "DELETE FROM t WHERE id IN (:id1, :id2, :id3)"),
    delete("DELETE of a join", 3, "DELETE t FROM t JOIN numbers USING (n) WHERE id IN (:id1, :id2, :id3)"),
    in_plain_table(insert("INSERT into a plain table", 1, "INSERT INTO plain VALUES (:row1)")),
    in_plain_table(update(
        "UPDATE of a plain table",
        1,
        "UPDATE plain SET n = :n1, body = REPEAT('x', :size1) WHERE id = :id1",
    )),
    in_plain_table(Write::new(
        "UPDATE of a counter",
        Effect::Add,
        1,
        Request::Statement("UPDATE plain SET n = n + :added1 WHERE id = :id1"),
    )),
    in_plain_table(delete("DELETE from a plain table", 1, "DELETE FROM plain WHERE id = :id1")),
    warning(Write::new(
        "LOAD DATA",
        Effect::Insert,
        3,
        Request::Load(
            "LOAD DATA LOCAL INFILE 'rows' INTO TABLE t (id, n, @size) SET body = REPEAT('x', @size)",
        ),
    )),
    Write {
        fills_inbox: true,
        ..insert(
            "a trigger",
            3,
            "INSERT INTO inbox VALUES (:id1, :n1, :size1), (:id2, :n2, :size2), (:id3, :n3, :size3)",
        )
    },
    insert(
        "a function in a SELECT",
        3,
        "SELECT put(:id1, :n1, :size1) UNION ALL SELECT put(:id2, :n2, :size2) UNION ALL SELECT put(:id3, :n3, :size3)",
    ),
    Write {
        sends_rows_first: true,
        ..insert(
            "a function in a long SELECT",
            1,
            "SELECT REPEAT('x', 70000), IF(n = 4, put(:id1, :n1, :size1), 0) FROM numbers WHERE n BETWEEN 1 AND 4",
        )
    },
    insert(
        "a function in a SET",
        3,
        "SET @a = put(:id1, :n1, :size1) + put(:id2, :n2, :size2) + put(:id3, :n3, :size3)",
    ),
    insert("a function in a SELECT INTO", 1, "SELECT put(:id1, :n1, :size1) INTO @a"),
    insert("a function in a DO", 1, "DO put(:id1, :n1, :size1)"),
    insert("CALL", 1, "CALL put_one(:id1, :n1, :size1)"),
    insert("CALL with a handler", 1, "CALL put_or_resignal(:id1, :n1, :size1)"),
    Write { results: 2, ..insert("CALL with a result", 1, "CALL put_and_select(:id1, :n1, :size1)") },
    Write { results: 2, ..insert("CALL with a function", 1, "CALL put_by_function(:id1, :n1, :size1)") },
    Write { commits: true, ..insert("CALL with a transaction", 1, "CALL put_and_commit(:id1, :n1, :size1)") },
    Write::new(
        "EXECUTE",
        Effect::Insert,
        3,
        Request::Execute("PREPARE stored_statement FROM \"INSERT INTO t VALUES :values\""),
    ),
    several("the first of two statements", 2, 0, "INSERT INTO t VALUES :values; DO 1"),
    several("the last of two statements", 2, 1, "DO 1; INSERT INTO t VALUES :values"),
    Write {
        commits: true,
        ..several("a transaction in one request", 3, 2, "BEGIN; INSERT INTO t VALUES :values; COMMIT")
    },
    define(
        "CREATE TABLE … SELECT",
        "created",
        &["DROP TABLE IF EXISTS created"],
        "CREATE TABLE created (id INT PRIMARY KEY, n INT NOT NULL UNIQUE CHECK (n <> -2), body LONGBLOB, \
         FOREIGN KEY (n) REFERENCES numbers (n)) :query UNION ALL SELECT -1, -1, ''",
    ),
    define(
        "ALTER TABLE",
        "altered",
        &[
            "DROP TABLE IF EXISTS altered",
            "CREATE TABLE altered (PRIMARY KEY (id)) SELECT id FROM t WHERE id < 4",
        ],
        "ALTER TABLE altered \
         ADD n INT AS (CASE id WHEN :id1 THEN :n1 WHEN :id2 THEN :n2 WHEN :id3 THEN :n3 ELSE id END) STORED NOT NULL, \
         ADD body LONGBLOB \
         AS (REPEAT('x', CASE id WHEN :id1 THEN :size1 WHEN :id2 THEN :size2 WHEN :id3 THEN :size3 END)) STORED, \
         ADD UNIQUE (n), ADD CHECK (n <> -2), ADD FOREIGN KEY (n) REFERENCES numbers (n)",
    ),
    Write::new("the step Insert", Effect::Insert, 3, Request::Steps(insert_steps)),
    Write::new("the step Put", Effect::Update, 3, Request::Steps(put_steps)),
    Write::new("the step Update", Effect::Update, 3, Request::Steps(update_steps)),
    Write::new("the step Delete", Effect::Delete, 3, Request::Steps(delete_steps)),
];

fn cells(row: &Row) -> [Value; 3] {
    let body = vec![b'x'; row.size as usize];
    [Value::Int(row.id), row.n.map_or(Value::Null, Value::Int), Value::Bytes(body.into())]
}

fn insert_steps(rows: &[Row]) -> Script {
    rows.iter().fold(Script::new(), |script, row| script.insert("t", cells(row)))
}

fn put_steps(rows: &[Row]) -> Script {
    rows.iter().fold(Script::new(), |script, row| script.put("t", cells(row)))
}

fn update_steps(rows: &[Row]) -> Script {
    rows.iter().fold(Script::new(), |script, row| {
        let [_, n, body] = cells(row);
        script.set("t", [row.id], "n", n).set("t", [row.id], "body", body)
    })
}

fn delete_steps(rows: &[Row]) -> Script {
    rows.iter().fold(Script::new(), |script, row| script.delete("t", [row.id]))
}
