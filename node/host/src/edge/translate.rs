//! Converts gRPC messages into store requests, and store replies into gRPC messages.

use super::mysql::from_latin1;
use plait_base::Outcome;
use plait_base::lexer::Backslash;
use plait_proto::client::v1 as wire;
use plait_replica::Request as Ask;
use plait_sql::{
    Change, Charset, Client, Error, Isolation, Reply, Request, Step, StepResult, Value, WantedFile, Warning,
};
use plait_wire::mysql::literal;

/// Reads a request. The error says what is missing in it. `client` is the one that may attach itself to the session, and
/// `wanted` and `backslash` are from the session's last reply.
pub async fn request(
    kind: wire::request::Kind,
    client: &Client,
    wanted: Option<Box<WantedFile>>,
    backslash: Backslash,
) -> Result<Ask, Error> {
    use wire::request::Kind;
    Ok(Ask::Store(match kind {
        Kind::Begin(begin) => Request::Begin { isolation: isolation(begin.isolation)? },
        Kind::Run(run) => Request::Run(steps(run.steps)?),
        Kind::Commit(_) => Request::Commit,
        Kind::Rollback(_) => Request::Rollback,
        Kind::Script(script) => return self::script(script),
        Kind::Sql(text) => Request::Sql { text, multi: false },
        Kind::Statements(text) => Request::Sql { text, multi: true },
        Kind::Attach(_) => Request::Attach(Box::new(client.clone())),
        Kind::File(bytes) => {
            let wanted = wanted.ok_or_else(|| misuse("no LOAD DATA statement waits for a file"))?;
            let file = tokio::task::spawn_blocking(|| wanted.with(bytes.into())).await;
            Request::File(file.map_err(|_| misuse("the node is stopping"))?.into())
        }
        Kind::Latin1(bytes) => {
            Request::Sql { text: literal::decoded(&bytes, from_latin1, backslash), multi: true }
        }
    }))
}

pub fn script(script: wire::Script) -> Result<Ask, Error> {
    let isolation = isolation(script.isolation)?;
    Ok(Ask::Store(Request::Script { isolation, steps: steps(script.steps)? }))
}

fn misuse(why: impl Into<String>) -> Error {
    Error::Misuse { why: why.into() }
}

fn isolation(number: i32) -> Result<Isolation, Error> {
    match wire::Isolation::try_from(number) {
        Ok(wire::Isolation::RepeatableRead) => Ok(Isolation::RepeatableRead),
        Ok(wire::Isolation::ReadCommitted) => Ok(Isolation::ReadCommitted),
        Ok(wire::Isolation::Serializable) => Ok(Isolation::Serializable),
        Err(_) => Err(misuse(format!("isolation {number} is unknown; write 0, 1 or 2"))),
    }
}

fn steps(steps: Vec<wire::Step>) -> Result<Vec<Step>, Error> {
    steps.into_iter().map(step).collect()
}

fn step(step: wire::Step) -> Result<Step, Error> {
    use wire::step::Kind;
    let row = |row: Option<wire::Row>| values(row.unwrap_or_default().values);
    Ok(match step.kind.ok_or_else(|| misuse("a step says nothing"))? {
        Kind::Get(s) => Step::Get { table: s.table, key: values(s.key)?, lock: s.lock },
        Kind::Scan(s) => Step::Scan {
            table: s.table,
            from: values(s.from)?,
            to: values(s.to)?,
            limit: s.limit,
            lock: s.lock,
        },
        Kind::Insert(s) => Step::Insert { table: s.table, row: row(s.row)? },
        Kind::Put(s) => Step::Put { table: s.table, row: row(s.row)? },
        Kind::Update(s) => {
            let set = s.set.into_iter().map(change).collect::<Result<_, _>>()?;
            Step::Update { table: s.table, key: values(s.key)?, set }
        }
        Kind::Delete(s) => Step::Delete { table: s.table, key: values(s.key)? },
        Kind::Check(s) => Step::Check {
            table: s.table,
            key: values(s.key)?,
            column: s.column,
            least: s.least,
            most: s.most,
        },
    })
}

fn change(change: wire::Change) -> Result<(String, Change), Error> {
    let kind = match change.kind {
        Some(wire::change::Kind::To(to)) => Change::To(value(to)?),
        Some(wire::change::Kind::Add(n)) => Change::Add(n),
        None => return Err(misuse(format!("the change of {} is empty", change.column))),
    };
    Ok((change.column, kind))
}

fn values(values: Vec<wire::Value>) -> Result<Vec<Value>, Error> {
    values.into_iter().map(value).collect()
}

fn value(value: wire::Value) -> Result<Value, Error> {
    use wire::value::Kind;
    match value.kind {
        Some(Kind::Null(_)) => Ok(Value::Null),
        Some(Kind::Int(n)) => Ok(Value::Int(n)),
        Some(Kind::Text(text)) => Ok(Value::Text(text)),
        Some(Kind::Bytes(bytes)) => Ok(Value::Bytes(bytes.into())),
        None => Err(misuse("a value is empty; NULL is `null`")),
    }
}

/// Writes the answer to a request. `home` is the name of the home database.
pub fn reply(id: u64, answer: Result<Reply, Error>, home: &str) -> wire::Reply {
    match answer {
        Ok(reply) => wire::Reply {
            id,
            outcome: wire::Outcome::Yes.into(),
            error: None,
            results: reply.results.into_iter().map(result).collect(),
            seqno: reply.seqno.map_or(0, |seqno| seqno.0),
            warnings: reply.warning_list.into_iter().map(warning).collect(),
            in_transaction: reply.in_transaction,
            is_latin1: reply.texts.client == Charset::Latin1,
            no_backslash_escapes: reply.backslash == Backslash::Ordinary,
            wants_file: reply.wants_file.map(|wanted| wanted.name),
        },
        Err(error) => refused(id, error, home),
    }
}

fn refused(id: u64, error: Error, home: &str) -> wire::Reply {
    let outcome = match error.outcome() {
        Outcome::Yes => unreachable!("an error is no yes"),
        Outcome::No => wire::Outcome::No,
        Outcome::Unknown => wire::Outcome::Unknown,
    };
    let (code, state) = error.code();
    let told = wire::Error {
        code: code.into(),
        sqlstate: state.to_owned(),
        message: error.text(home),
        retry: error.retry(),
    };
    let before = match error {
        Error::After { done, .. } => done,
        _ => Vec::new(),
    };
    let results = before.into_iter().map(result).collect();
    wire::Reply { id, outcome: outcome.into(), error: Some(told), results, ..wire::Reply::default() }
}

fn warning(Warning { level, code, message }: Warning) -> wire::Warning {
    wire::Warning { level: level.to_owned(), code: code.into(), message }
}

fn result(result: StepResult) -> wire::Result {
    match result {
        StepResult::Rows(rows) => wire::Result {
            columns: rows.columns.into_iter().map(|column| column.name).collect(),
            rows: rows
                .rows
                .values()
                .into_iter()
                .map(|row| wire::Row { values: row.into_iter().map(told).collect() })
                .collect(),
            affected: 0,
            insert_id: 0,
        },
        StepResult::Done(done) => wire::Result {
            columns: Vec::new(),
            rows: Vec::new(),
            affected: done.affected,
            insert_id: done.insert_id,
        },
    }
}

fn told(value: Value) -> wire::Value {
    use wire::value::Kind;
    let kind = match value {
        Value::Null => Kind::Null(true),
        Value::Int(n) => Kind::Int(n),
        Value::UInt(_) | Value::Dec(_) | Value::Double(_) => Kind::Text(value.to_string()),
        Value::Text(text) => Kind::Text(text),
        Value::Bytes(bytes) => Kind::Bytes(bytes.into()),
    };
    wire::Value { kind: Some(kind) }
}
