//! Looks at the data after a run: the orders, and the user's own checks.

use crate::Options;
use crate::shell::{Exit, Shell};
use plait_control::aim::plain;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::service::{Services, SqlSession};
use plait_control::slot::Slot;
use plait_library::Value;

/// So much of a check, and of the row that it has returned, is shown.
const SHOWN_CHARS_MAX: usize = 120;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Harm {
    /// The command has confirmed an order that is not there.
    Lost,
    /// An order is there so many times.
    Doubled(usize),
    /// One of the user's checks fails. They are numbered from 0, the queries first.
    Broken { check: usize, text: String },
}

impl Harm {
    pub fn word(&self) -> &'static str {
        match self {
            Harm::Lost => "lost",
            Harm::Doubled(_) => "doubled",
            Harm::Broken { .. } => "check",
        }
    }

    /// It is the same for two harms of one kind.
    pub fn kind(&self) -> (&'static str, usize) {
        (self.word(), if let Harm::Broken { check, .. } = self { *check } else { 0 })
    }

    pub fn clause(&self) -> String {
        match self {
            Harm::Lost => "the order is confirmed, but not stored".to_owned(),
            Harm::Doubled(2) => "the order is stored twice".to_owned(),
            Harm::Doubled(times) => format!("the order is stored {times} times"),
            Harm::Broken { text, .. } => text.clone(),
        }
    }
}

pub(crate) struct Judge<'a> {
    ctx: &'a Context,
    options: &'a Options,
    orders: &'a str,
    /// It goes past the front door, so its queries are never taken for the application's.
    session: SqlSession,
}

fn line(row: &[Value]) -> String {
    let cell = |value: &Value| match value {
        Value::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        other => other.to_string(),
    };
    row.iter().map(cell).collect::<Vec<_>>().join(", ")
}

impl<'a> Judge<'a> {
    pub async fn new(ctx: &'a Context, options: &'a Options, orders: &'a str) -> Res<Judge<'a>> {
        let session = SqlSession::open(&ctx.place, Slot::ALL[0]).await?;
        let mut judge = Judge { ctx, options, orders, session };
        judge.rows(Services::at(&ctx.place)?.sql.sweep_setup()).await.map(|_| judge)
    }

    async fn rows(&mut self, query: &str) -> Res<Vec<String>> {
        let done = self.session.sql(query).await.map_err(|error| {
            let what = format!("the query `{}` fails", plain(query, SHOWN_CHARS_MAX));
            Fail::usage(what, error.to_string()).next(format!("try it with: {}", self.ctx.command("sql")))
        })?;
        Ok(done.results.iter().flat_map(|result| &result.rows).map(|row| line(row)).collect())
    }

    /// How often each of these orders is stored. An application may change the case of a name.
    pub async fn count(&mut self, orders: &[String]) -> Res<Vec<usize>> {
        let rows: Vec<String> =
            self.rows(self.orders).await?.iter().map(|row| row.to_ascii_lowercase()).collect();
        Ok(orders.iter().map(|order| rows.iter().filter(|row| row.contains(order)).count()).collect())
    }

    /// The first of the user's checks that fails. They have the order in `@plait_order` and `$PLAIT_ORDER`.
    pub async fn broken(&mut self, shell: &Shell<'_>, order: &str) -> Res<Option<Harm>> {
        let (queries, commands) = (&self.options.checks, &self.options.check_commands);
        if !queries.is_empty() {
            self.rows(&format!("SET @plait_order = '{order}'")).await?;
        }

        for (check, query) in queries.iter().enumerate() {
            if let Some(row) = self.rows(query).await?.first() {
                let (query, row) = (plain(query, SHOWN_CHARS_MAX), plain(row, SHOWN_CHARS_MAX));
                return Ok(Some(Harm::Broken {
                    check,
                    text: format!("the check `{query}` returned the row ({row})"),
                }));
            }
        }

        for (check, command) in (queries.len()..).zip(commands) {
            let exit = shell.run(command, order).await?;
            let Some(failure) = exit.failure() else { continue };
            let text = format!("the check `{}` {failure}", plain(command, SHOWN_CHARS_MAX));
            if let Exit::Hung(_) = exit {
                return Err(Fail::timeout(text, "the sweep can't judge without it").next("give it more time"));
            }
            return Ok(Some(Harm::Broken { check, text }));
        }
        Ok(None)
    }

    /// The worst harm to orders that are stored so many times, and whose commands have ended in these ways.
    pub async fn harm(
        &mut self,
        shell: &Shell<'_>,
        orders: &[String],
        counts: &[usize],
        exits: &[Exit],
    ) -> Res<Option<Harm>> {
        for (count, exit) in counts.iter().zip(exits) {
            match count {
                0 if *exit == Exit::Done => return Ok(Some(Harm::Lost)),
                2.. => return Ok(Some(Harm::Doubled(*count))),
                _ => {}
            }
        }

        for order in orders {
            if let Some(harm) = self.broken(shell, order).await? {
                return Ok(Some(harm));
            }
        }
        Ok(None)
    }
}
