//! The state of a session between statements: its databases' names, its warnings, and its user variables.
//!
//! Not here: the system variables (`system`).

use crate::activity::Counts;
use crate::ddl::{database, refuse};
use crate::execute::held::Held;
use crate::function::{WARNINGS_MAX, Warning};
use crate::parse::delimited::WantedFile;
use crate::parse::load::Load;
use crate::parse::name::{Account, TableRef};
use crate::parse::text::Modes;
use crate::program::Locals;
use crate::request::{Client, Prepared};
use crate::risks::watch::Watch;
use crate::session::globals::Globals;
use crate::session::kill::Kill;
use crate::session::state::{SessionState, TextType};
use crate::session::temporary::Temporary;
use crate::session::{Context, collations, named};
use crate::show::information_schema;
use crate::statement::prepared::PreparedStatements;
use crate::users::access::Access;
use plait_base::{Seqno, Slot};
use plait_store::{Datum, Error, Store, TableInfo, Txn, Value, names};
use std::sync::Arc;

/// Default name of the database.
const DATABASE: &str = "shop";

/// `USER_VARS_MAX` limits the number of user variables (`@x`) in a session. `USER_VAR_BYTES_MAX` limits the
/// size of all their values together.
const USER_VARS_MAX: usize = 256;
const USER_VAR_BYTES_MAX: usize = 16 << 20;

/// The variables and other state of a session.
#[derive(Debug)]
pub struct Vars {
    /// Slot of the node. It determines which ids the node generates (their remainder modulo 3).
    pub(crate) slot: Slot,
    /// True if generated ids rise in steps of one.
    pub(super) has_dense_ids: bool,
    pub state: SessionState,
    /// True if the client had a transaction open when the current statement began.
    pub(super) in_transaction: bool,
    /// True if another statement follows the current one in its request.
    pub(crate) has_more_statements: bool,
    /// True if the current action has found a table by its name.
    pub(super) has_used_table: bool,
    pub client: Client,
    /// Name of the home database, whose tables are stored under their bare names.
    pub home: String,
    /// The selected database; `None` if none was selected.
    pub database: Option<String>,
    pub access: Access,
    /// The LOAD DATA statement that waits for its file, and that file until a reply has asked for it.
    pub load: Option<Box<Load>>,
    pub wants_file: Option<Box<WantedFile>>,
    /// For each value of `EXECUTE … USING`, the user variable that has given it.
    pub param_variables: Vec<Option<String>>,
    /// True if the current transaction may not write (error 1792).
    pub read_only: bool,
    /// Prepared statements that are not closed.
    pub prepared_statements: PreparedStatements,
    /// The statement that was just prepared, for the reply.
    pub prepared: Option<Prepared>,
    /// Values for the `?` placeholders of the current statement.
    pub params: Vec<crate::param::Argument>,
    /// See [`Session::is_long`](crate::Session::is_long).
    pub is_long: bool,
    /// Named locks of the session.
    pub locks: named::Held,
    /// The variables of the stored program that is running.
    pub(crate) locals: Locals,
    pub temporary: Temporary,
    /// True if the last definition did nothing because of IF EXISTS or IF NOT EXISTS.
    pub excused: bool,
    /// Position of the last commit.
    pub last_written: Option<Seqno>,
    /// Number of seeds that statements have got.
    pub(super) seeds: u64,
    /// The memory account of the node's statements.
    pub(crate) held: Held,
    /// A copy of [`Local::globals`](crate::Local::globals) while the session runs.
    pub(crate) globals: Globals,
    /// True if a database was selected, and no reply has said so yet.
    pub(super) has_selected: bool,
    /// True once a statement on the system tables of another server was passed over.
    pub(crate) has_passed_over: bool,
    /// The KILLs that the session's caller has yet to carry out.
    pub(super) kills: Vec<Kill>,
    pub(crate) counts: Counts,
    pub(crate) watch: Watch,
    pub(crate) steered: super::steering::Steered,
}

impl Vars {
    pub fn new(slot: Slot) -> Vars {
        Vars {
            slot,
            has_dense_ids: false,
            state: SessionState::new(&Client::default()),
            in_transaction: false,
            has_more_statements: false,
            has_used_table: false,
            client: Client::default(),
            home: DATABASE.into(),
            database: Some(DATABASE.into()),
            access: Access::default(),
            load: None,
            wants_file: None,
            is_long: false,
            param_variables: Vec::new(),
            read_only: false,
            prepared_statements: PreparedStatements::default(),
            prepared: None,
            params: Vec::new(),
            locks: named::Held::default(),
            locals: Locals::default(),
            temporary: Temporary::default(),
            excused: false,
            last_written: None,
            seeds: 0,
            held: Held::default(),
            globals: Globals::default(),
            has_selected: false,
            has_passed_over: false,
            kills: Vec::new(),
            counts: Counts::default(),
            watch: Watch::default(),
            steered: Default::default(),
        }
    }
}

/// MySQL's own databases, whose tables Plait does not have.
const MYSQL_DATABASES: [&str; 3] = ["mysql", "performance_schema", "sys"];

/// Returns whether no client may create or change a database of this name.
pub fn is_reserved(database: &str) -> bool {
    MYSQL_DATABASES.iter().chain([&information_schema::NAME]).any(|name| name.eq_ignore_ascii_case(database))
}

impl Vars {
    /// Applies the settings of a client that takes over the session.
    pub fn attach(&mut self, client: Client, store: &Store, ctx: &Context<'_>) -> Result<(), Error> {
        collations::of_login(client.handshake_collation)?;

        let database = client.database.clone();
        self.client = client;
        *self = self.fresh();
        if self.client.account_host.is_some() {
            self.access = Access::of(self.account());
            self.access.refresh(store);
        }
        database.map_or(Ok(()), |name| self.use_database(&name, store, ctx))
    }

    /// The state with which this client's session begins, before it selects a database.
    pub(crate) fn fresh(&self) -> Vars {
        let client = self.client.clone();
        let home = if client.home.is_empty() { DATABASE.into() } else { client.home.clone() };

        let mut state = SessionState::new(&client);
        state.system_mut().patience = client.patience;
        let mut vars = Vars { home, database: None, client, state, ..self.blank() };

        self.client.globals.apply(&mut vars);
        vars.state.system_mut().system_zone = vars.zone().clone();
        self.globals.apply(&mut vars);
        vars
    }

    /// The variables of a new session on the same node.
    pub(super) fn blank(&self) -> Vars {
        let Vars { has_dense_ids, counts, .. } = *self;
        Vars { has_dense_ids, globals: self.globals.clone(), counts, ..Vars::new(self.slot) }
    }

    /// The memory of variables, prepared statements, temporary tables, and the rows that statements hold.
    pub(super) fn memory_bytes(&self) -> u64 {
        let user = self.state.user.values().map(|(value, _)| size(value)).sum::<usize>() as u64;
        user + self.prepared_statements.memory_bytes() + self.temporary.memory_bytes() + self.held.bytes()
    }

    /// Gives each `?` a dummy value, so that a prepared statement can be planned before it is executed.
    pub fn fill(&mut self, params: usize) {
        self.params = vec![Datum::Int(1).into(); params];
    }

    /// Adds a note to the current statement's warnings.
    pub fn note(&mut self, code: u16, message: String) {
        if self.number("sql_notes") == 1 {
            self.state.warnings.push(Warning { level: "Note", code, message });
        }
    }

    pub fn warn(&mut self, code: u16, message: String) {
        self.state.warnings.push(Warning { level: "Warning", code, message });
    }

    /// Returns whether the selected database is that of the accounts.
    pub fn is_in_mysql(&self) -> bool {
        self.database.as_ref().is_some_and(|name| information_schema::is_mysql(self, name))
    }

    /// Records an error for `SHOW WARNINGS`.
    pub fn failed(&mut self, error: &Error) {
        self.state.warnings =
            vec![Warning { level: "Error", code: error.code().0, message: error.mysql_text(&self.home) }]
                .into();
        self.state.row_count = -1;
    }

    /// Number of warnings of the last statement.
    pub fn warnings(&self) -> u16 {
        self.state.warnings.len().min(WARNINGS_MAX) as u16
    }

    /// `user@host`, the answer of `USER()`.
    pub fn user(&self) -> String {
        format!("{}@{}", self.client.user, self.client.host)
    }

    /// The definer of a stored program, as `user@host`. `None` is the session's own account.
    pub fn definer(&self, account: Option<&Account>) -> String {
        let Account { user, host } = account.cloned().unwrap_or_else(|| self.account());
        format!("{user}@{host}")
    }

    /// The database that a statement names, or else the selected one.
    pub fn database_or_selected<'a>(&'a self, named: Option<&'a str>) -> Result<&'a str, Error> {
        named.or(self.database.as_deref()).ok_or_else(no_database)
    }

    /// The store's name for a table. Does not check that the table or its database exists.
    pub fn table(&self, table: &TableRef) -> Result<String, Error> {
        self.table_in(self.database.as_deref(), table)
    }

    /// Like [`table`](Vars::table), but a name without a database belongs to `default`.
    pub fn table_in(&self, default: Option<&str>, table: &TableRef) -> Result<String, Error> {
        let database = table.database.as_deref().or(default).ok_or_else(no_database)?;
        if database != self.home && is_reserved(database) {
            return Err(match database.eq_ignore_ascii_case(information_schema::NAME) {
                true => self.denied(database),
                // MySQL 8 lacks it too. The mysqldump of 9.7 asks for it, and expects this error.
                false if table.name == "column_masking_policy" => {
                    Error::NoTable { table: self.stored_name(database, &table.name) }
                }
                false => Error::Unsupported { what: format!("the tables of {database}") },
            });
        }
        let stored = self.stored_name(database, &table.name);
        if names::is_hidden(&stored) || database.is_empty() || table.name.contains('\0') {
            return Err(Error::NoTable { table: stored });
        }
        Ok(stored)
    }

    /// The definition of the table that a command names. A temporary table hides any other.
    pub fn look_up(&self, txn: &mut Txn, store: &Store, table: &TableRef) -> Result<Arc<TableInfo>, Error> {
        let name = self.table(table)?;
        self.temporary.table(&name).map_or_else(|| txn.table(store, &name), |table| Ok(table.info))
    }

    pub fn stored_name(&self, database: &str, table: &str) -> String {
        names::stored((database != self.home).then_some(database), table)
    }

    /// Splits the store's name for a table into its database and its own name.
    pub fn split<'a>(&'a self, stored: &'a str) -> (&'a str, &'a str) {
        let (database, table) = names::split(stored);
        (database.unwrap_or(&self.home), table)
    }

    /// The store's name for a table as `database.table`.
    pub fn dotted(&self, stored: &str) -> String {
        let (database, table) = self.split(stored);
        format!("{database}.{table}")
    }

    /// Returns whether a name refers to a table of `information_schema`.
    pub fn is_information_schema(&self, table: &TableRef) -> bool {
        let database = table.database.as_deref().or(self.database.as_deref());
        database.is_some_and(|name| name.eq_ignore_ascii_case(information_schema::NAME))
    }

    /// Selects a database. A node that is cut off allows this for the databases that it knows.
    pub fn use_database(&mut self, name: &str, store: &Store, ctx: &Context<'_>) -> Result<(), Error> {
        if !self.sees(name, None) {
            return Err(self.denied(name));
        }
        self.state.system_mut().database = match (database::existing(store, self, name), &ctx.may_read) {
            (Err(_), Err(why)) => return Err(Error::NotPrimary { why: why.clone() }),
            (found, _) => found?,
        };
        let own = name.eq_ignore_ascii_case(information_schema::NAME);
        self.has_selected = true;
        self.database = Some(if own { information_schema::NAME } else { name }.into());
        Ok(())
    }

    /// The `sql_mode` flags that affect how SQL text is parsed.
    pub fn text_modes(&self) -> Modes {
        self.mode().of_text()
    }

    pub fn connection(&self, ctx: &Context<'_>) -> i64 {
        if self.client.connection != 0 { self.client.connection.into() } else { ctx.connection as i64 }
    }

    /// Value of `@name`; NULL if it was never set.
    pub fn user_var(&self, name: &str) -> Datum<'static> {
        self.state
            .user
            .get(&name.to_ascii_lowercase())
            .map_or(Datum::Null, |(value, _)| Datum::of(value).into_owned())
    }

    /// `None` if the variable was never set.
    pub fn user_var_type(&self, name: &str) -> Option<TextType> {
        self.state.user.get(&name.to_ascii_lowercase()).map(|(_, text_type)| *text_type)
    }

    /// Removes a user variable, and returns its value.
    pub fn take_user_var(&mut self, name: &str) -> Datum<'static> {
        Arc::make_mut(&mut self.state.user)
            .remove(name)
            .map_or(Datum::Null, |(value, _)| Datum::of(&value).into_owned())
    }

    pub fn set_user_var(&mut self, name: &str, value: Datum, text_type: TextType) -> Result<(), Error> {
        let value = match value {
            Datum::Dec(n) => Value::Dec(n.whole_shown()),
            other => other.into_value(),
        };

        let name = name.to_ascii_lowercase();
        let others =
            self.state.user.iter().filter(|(other, _)| **other != name).map(|(_, (value, _))| size(value));
        let bytes = size(&value) + others.sum::<usize>();
        let max =
            |what, got: usize, max: usize| Err(Error::TooLarge { what, got: got as u64, max: max as u64 });
        if bytes > USER_VAR_BYTES_MAX {
            return max("the size of a session's user variables, in bytes,", bytes, USER_VAR_BYTES_MAX);
        }
        if self.state.user.len() == USER_VARS_MAX && !self.state.user.contains_key(&name) {
            return max("the number of user variables", USER_VARS_MAX + 1, USER_VARS_MAX);
        }
        self.held.admit(bytes as u64, "This session", "Keep less in user variables")?;
        Arc::make_mut(&mut self.state.user).insert(name, (value, text_type));
        Ok(())
    }
}

/// The bytes of a user variable's value.
fn size(value: &Value) -> usize {
    match value {
        Value::Text(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        _ => 8,
    }
}

fn no_database() -> Error {
    refuse(1046, "3D000", "No database selected")
}
