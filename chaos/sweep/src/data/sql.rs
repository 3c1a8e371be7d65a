//! The sweep's own SQL session. It goes past the front door, so its queries are never taken for the application's.

use plait_control::aim::plain;
use plait_control::cluster::Login;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::service::{Services, SqlSession};
use plait_control::slot::Slot;
use plait_library::{Error, Value};
use std::collections::BTreeSet;

/// So much of a query or of a row is shown.
pub(crate) const SHOWN_CHARS_MAX: usize = 120;
pub(crate) const SYSTEM_DATABASES: &str = "('mysql', 'information_schema', 'performance_schema', 'sys')";
/// The errors for a missing database, column and table.
const MISSING: [u32; 3] = [1049, 1054, 1146];
const ATTEMPTS: usize = 3;

pub(crate) type Rows = Vec<Vec<String>>;
type Values = Vec<Vec<Value>>;

pub(crate) struct Sql<'a> {
    ctx: &'a Context,
    session: Option<SqlSession>,
    /// The value of `@plait_order`.
    order: String,
}

fn text(value: &Value) -> String {
    match value {
        Value::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        other => other.to_string(),
    }
}

fn texts(rows: Values) -> Rows {
    rows.iter().map(|row| row.iter().map(text).collect()).collect()
}

pub(crate) fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

impl<'a> Sql<'a> {
    pub fn new(ctx: &'a Context) -> Sql<'a> {
        Sql { ctx, session: None, order: String::new() }
    }

    pub fn default_database(&self) -> Res<String> {
        Ok(Login::told(&self.ctx.place)?.database)
    }

    pub async fn name_order(&mut self, order: &str) -> Res<()> {
        self.order = order.to_owned();
        self.rows(&format!("SET @plait_order = '{order}'")).await.map(drop)
    }

    async fn attempt(&mut self, query: &str) -> Res<Result<Values, Error>> {
        let session = match &mut self.session {
            Some(session) => session,
            none => {
                let mut session = SqlSession::open(&self.ctx.place, Slot::ALL[0]).await?;
                let setup = Services::at(&self.ctx.place)?.sql.sweep_setup();
                if let Err(error) =
                    session.sql(&format!("{setup}, autocommit = 1, @plait_order = '{}'", self.order)).await
                {
                    return Ok(Err(error));
                }
                none.insert(session)
            }
        };

        let done = session.sql(query).await;
        Ok(done.map(|done| done.results.into_iter().flat_map(|it| it.rows).collect()))
    }

    /// Asks again in a new session, unless the server has refused the query for good.
    async fn ask(&mut self, query: &str) -> Res<Result<Values, Error>> {
        for _ in 1..ATTEMPTS {
            match self.attempt(query).await? {
                answer @ (Ok(_) | Err(Error::Refused { retry: false, .. })) => return Ok(answer),
                Err(_) => self.session = None,
            }
        }
        self.attempt(query).await
    }

    fn failure(&self, query: &str, error: &Error) -> Fail {
        let what = format!("the query `{}` fails", plain(query, SHOWN_CHARS_MAX));
        match error {
            Error::Refused { .. } => {
                Fail::usage(what, error.to_string()).next(format!("try it with: {}", self.ctx.command("sql")))
            }
            _ => Fail::state(what, error.to_string()).next(self.ctx.command("status")),
        }
    }

    pub async fn rows(&mut self, query: &str) -> Res<Rows> {
        self.ask(query).await?.map(texts).map_err(|error| self.failure(query, &error))
    }

    /// Runs statements in one session, and repeats none. A failure ends the session, and with it any transaction.
    pub(super) async fn script(&mut self, statements: &[String]) -> Res<()> {
        for statement in statements {
            if let Err(error) = self.attempt(statement).await? {
                self.session = None;
                return Err(self.failure(statement, &error));
            }
        }
        Ok(())
    }

    /// `None` if a table or a column of the query does not exist now.
    pub async fn rows_if_defined(&mut self, query: &str) -> Res<Option<Rows>> {
        Ok(self.values_if_defined(query).await?.map(texts))
    }

    pub(super) async fn values_if_defined(&mut self, query: &str) -> Res<Option<Values>> {
        match self.ask(query).await? {
            Err(Error::Refused { code, .. }) if MISSING.contains(&code) => Ok(None),
            answer => answer.map(Some).map_err(|error| self.failure(query, &error)),
        }
    }

    async fn views(&mut self) -> Res<Rows> {
        let views = "SELECT UPPER(table_name), UPPER(view_definition) FROM information_schema.views";
        self.rows(&format!("{views} WHERE table_schema NOT IN {SYSTEM_DATABASES}")).await
    }

    /// The names by which a SELECT can write, in upper case: those of functions, and of the views that use them.
    pub async fn functions(&mut self) -> Res<BTreeSet<String>> {
        let routines =
            "SELECT UPPER(routine_name) FROM information_schema.routines WHERE routine_type = 'FUNCTION'";
        let routines = self.rows(&format!("{routines} AND routine_schema NOT IN {SYSTEM_DATABASES}")).await?;
        let mut names: BTreeSet<String> =
            routines.into_iter().flatten().chain(["NEXTVAL".into(), "SETVAL".into()]).collect();

        let mut views = self.views().await?;
        while let Some(at) = views.iter().position(|view| names.iter().any(|name| view[1].contains(name))) {
            names.insert(views.swap_remove(at).swap_remove(0));
        }
        Ok(names)
    }

    /// The name and the body of each procedure.
    pub async fn procedures(&mut self) -> Res<Rows> {
        let routines = "SELECT routine_name, routine_definition FROM information_schema.routines WHERE routine_type = 'PROCEDURE'";
        self.rows(&format!("{routines} AND routine_schema NOT IN {SYSTEM_DATABASES}")).await
    }

    /// True if a statement may change a table that it does not name.
    pub async fn writes_indirectly(&mut self) -> Res<bool> {
        for (table, column) in [
            ("triggers", "trigger"),
            ("routines", "routine"),
            ("views", "table"),
            ("referential_constraints", "constraint"),
        ] {
            let query = format!(
                "SELECT 1 FROM information_schema.{table} WHERE {column}_schema NOT IN {SYSTEM_DATABASES} LIMIT 1"
            );
            if !self.rows(&query).await?.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
