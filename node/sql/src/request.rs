//! Requests of a session, and their replies.

use crate::function::Warning;
pub use crate::param::Param;
use crate::parse::delimited::{File, WantedFile};
use plait_base::Seqno;
use plait_base::lexer::Backslash;
use plait_store::{Charset, Collation, ColumnHead, Isolation, StepResult, TableDef, Value};
use std::collections::BTreeMap;

/// A request to a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    Begin {
        isolation: Isolation,
    },
    /// Runs the steps in the open transaction. If no transaction is open, they run in their own transaction.
    Run(Vec<Step>),
    Commit,
    Rollback,
    /// Runs steps in a new transaction and commits it.
    Script {
        isolation: Isolation,
        steps: Vec<Step>,
    },
    CreateTable(Box<TableDef>),
    DropTable {
        name: String,
        if_exists: bool,
    },
    /// Runs one SQL statement, or several if `multi` is set. If a later statement fails, the reply is
    /// `Error::After` with the results of the earlier statements.
    Sql {
        text: String,
        multi: bool,
    },
    /// Prepares a statement with `?` placeholders. The reply contains the number of the prepared statement.
    Prepare(String),
    /// Runs a prepared statement.
    Execute {
        number: u32,
        params: Vec<Param>,
    },
    /// Closes a prepared statement. An unknown number is not an error.
    Close(u32),
    /// Brings the file that the last reply has asked for ([`Reply::wants_file`]), and runs its LOAD DATA statement.
    File(std::sync::Arc<File>),
    /// Requests the next part of an answer ([`Reply::rest`]).
    More,
    /// A client takes over the session: the open transaction is rolled back, and all settings are reset. This
    /// request is sent after a login and for MySQL's COM_RESET_CONNECTION. It is optional.
    Attach(Box<Client>),
    /// Looks up the stored account as which `user` logs in from an address. The result has one row, or none: the account's
    /// host, 1 if it is locked, the hashes of its password (see the protocol), and 1 if it needs TLS.
    Account {
        user: String,
        address: String,
    },
}

/// Description of a prepared statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prepared {
    pub number: u32,
    pub params: u16,
    /// Columns of the result, as far as they are known; empty if the statement returns no rows.
    pub columns: Vec<ColumnHead>,
}

/// The table name of the result that holds the OUT parameters of a prepared CALL.
pub const OUT_PARAMETERS: &str = "@parameters";

/// What a client says that it is, as far as that matters for the database `mysql`.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum ClientProgram {
    #[default]
    Other,
    /// It finds no tables there. Their dump would replace the accounts of the server that loads it.
    Dump,
    /// It does not find that database either, because with `--add-drop-database` its dump would drop it.
    MariaDbDump,
}

impl ClientProgram {
    /// Reads the attributes of a connection.
    pub fn of(attributes: &[(String, String)]) -> ClientProgram {
        let has = |name: &str, part: &str| attributes.iter().any(|it| it.0 == name && it.1.contains(part));
        match (has("program_name", "dump"), has("_client_name", "mariadb")) {
            (false, _) => ClientProgram::Other,
            (true, false) => ClientProgram::Dump,
            (true, true) => ClientProgram::MariaDbDump,
        }
    }
}

/// The client to which a session belongs.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Client {
    pub user: String,
    /// The host of the stored account as which the user logged in; `None` for a user of the configuration, who may do
    /// everything.
    pub account_host: Option<String>,
    /// The names of the configuration's users.
    pub configured: Vec<String>,
    /// `SHA1(SHA1(password))` of those that have a password.
    pub configured_hashes: BTreeMap<String, [u8; 20]>,
    /// Address of the client.
    pub host: String,
    pub program: ClientProgram,
    /// The selected database; `None` if there is none. An unknown name is refused with error 1049.
    pub database: Option<String>,
    /// True if the session keeps its selected database instead, as after COM_RESET_CONNECTION.
    pub keeps_database: bool,
    /// Name of the home database, which exists from the start; if empty, `shop`.
    pub home: String,
    /// The server's default collation. It is also the home database's, until a statement alters that.
    pub collation: Collation,
    pub version: crate::ServerVersion,
    /// The configured values of system variables. Its time zone is also the zone `SYSTEM`.
    pub globals: crate::Globals,
    /// The number of the collation that the client asked for when it connected; 0 if it asked for none.
    pub handshake_collation: u16,
    /// The value of `max_allowed_packet`; `None` means 16 MiB.
    pub packet_bytes_max: Option<usize>,
    pub connection: u32,
    /// True if affected-row counts report matched rows instead of changed rows (MySQL's CLIENT_FOUND_ROWS).
    pub found_rows: bool,
    /// Long answers are split into parts of this size, counted in bytes of cells. The last row of a part may
    /// exceed the size. [`Request::More`] fetches the next part. 0 means that answers are not split. See
    /// [`PART_BYTES`].
    pub part_bytes: usize,
    /// Initial time-outs.
    pub patience: Patience,
    /// The value of `max_connections`.
    pub connections_max: usize,
    /// True if CREATE VIEW takes its list of columns for those that a `*` stands for. Backups of older releases need this.
    pub loads_old_views: bool,
    /// While a backup is loaded: the version of the rules that its unmarked expressions follow.
    pub backup_rules: Option<u16>,
    /// The value of `slow_query_log_file`; empty if the node writes none.
    pub slow_log: String,
    pub tls_offered: bool,
    /// The version and the cipher of TLS, if the connection uses it.
    pub tls: Option<(&'static str, String)>,
    /// Records or dictates the session's ids, times and random values. Only the simulator sets it.
    pub draws: Option<crate::DrawLog>,
    /// Only the simulator sets it.
    pub steering: crate::Steering,
}

/// The character sets in which a client writes and reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Texts {
    pub client: Charset,
    /// `None` means that each text is sent in the character set of its column.
    pub results: Option<Charset>,
}

impl Default for Texts {
    fn default() -> Texts {
        Texts { client: Charset::Utf8mb4, results: Some(Charset::Utf8mb4) }
    }
}

/// How long the server waits for its client, in seconds. These are variables of the session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Patience {
    /// Time-out for the next command (`wait_timeout`). Default 28,800 seconds (8 hours).
    pub wait_s: u32,
    /// Time-out for the next command in an open transaction (`idle_transaction_timeout`). The default is 0, which
    /// means that `wait_s` applies.
    pub idle_transaction_s: u32,
    /// Time-out for receiving the rest of a command (`net_read_timeout`). Default 30 seconds.
    pub read_s: u32,
    /// Time-out for sending one block of an answer to the client (`net_write_timeout`). Default 60 seconds.
    pub write_s: u32,
    /// A statement that takes this many microseconds goes into the slow log (`long_query_time`). Default 10 seconds.
    pub slow_us: u64,
}

impl Default for Patience {
    fn default() -> Patience {
        Patience { wait_s: 28_800, idle_transaction_s: 0, read_s: 30, write_s: 60, slow_us: 10_000_000 }
    }
}

/// Recommended [`Client::part_bytes`]: 128 KiB. It limits the server's memory use when a client stops reading
/// a long answer.
pub const PART_BYTES: usize = 128 << 10;

/// Maximum number of results in one part of an answer.
pub const PART_RESULTS: usize = 256;

/// Says what follows the current part of an answer.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum Rest {
    /// The answer is complete.
    #[default]
    Nothing,
    /// The next part has more results.
    Results,
    /// The next part continues the rows of the last result, without repeating the columns. More results may
    /// follow.
    Rows,
}

/// One step of a transaction. Steps address rows by primary key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Reads a row. If `lock` is set, the read is certified at commit, like `SELECT … FOR UPDATE`.
    Get {
        table: String,
        key: Vec<Value>,
        lock: bool,
    },
    /// Reads the rows with `from <= key < to` in key order. An empty bound means unbounded. A bound with fewer
    /// values than the key is treated as a key prefix. A limit of 0 means no limit.
    Scan {
        table: String,
        from: Vec<Value>,
        to: Vec<Value>,
        limit: u64,
        lock: bool,
    },
    /// Inserts a row; fails with `DuplicateKey` if it exists. `Null` in the auto-increment column requests an id.
    Insert {
        table: String,
        row: Vec<Value>,
    },
    /// Inserts or replaces a row.
    Put {
        table: String,
        row: Vec<Value>,
    },
    /// Changes columns of a row. If the row does not exist, 0 rows are affected.
    Update {
        table: String,
        key: Vec<Value>,
        set: Vec<(String, Change)>,
    },
    Delete {
        table: String,
        key: Vec<Value>,
    },
    /// Fails the transaction with `Unmet` unless the column contains an integer in `least..=most`.
    Check {
        table: String,
        key: Vec<Value>,
        column: String,
        least: i64,
        most: i64,
    },
}

impl Step {
    pub(crate) fn writes(&self) -> bool {
        matches!(self, Step::Insert { .. } | Step::Put { .. } | Step::Update { .. } | Step::Delete { .. })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    To(Value),
    /// Adds to an integer; `OutOfRange` if the sum does not fit.
    Add(i64),
}

/// The reply to a successful request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    /// One result for each step or statement, in order.
    pub results: Vec<StepResult>,
    /// Position of the commit, if the request committed something.
    pub seqno: Option<Seqno>,
    /// True if a transaction is open now.
    pub in_transaction: bool,
    /// True if a statement outside a transaction commits by itself. This is the default.
    pub autocommit: bool,
    /// Number of warnings of the last statement.
    pub warnings: u16,
    /// Those warnings, for a client that has no `SHOW WARNINGS` to spare: it would change `ROW_COUNT()`.
    pub warning_list: Vec<Warning>,
    /// The reply to [`Request::Prepare`].
    pub prepared: Option<Prepared>,
    /// Says what remains of the answer. [`Request::More`] fetches the remainder; until then, the statement keeps
    /// its snapshot.
    pub rest: Rest,
    pub patience: Patience,
    pub texts: Texts,
    pub backslash: Backslash,
    /// The last statement is a LOAD DATA. It has no result yet: it runs when [`Request::File`] brings this file.
    pub wants_file: Option<Box<WantedFile>>,
    /// The database that the session has selected since the last reply.
    pub selected: Option<String>,
}

impl Default for Reply {
    fn default() -> Reply {
        Reply {
            results: Vec::new(),
            seqno: None,
            in_transaction: false,
            autocommit: true,
            warnings: 0,
            warning_list: Vec::new(),
            prepared: None,
            rest: Rest::Nothing,
            patience: Patience::default(),
            texts: Texts::default(),
            backslash: Backslash::Escape,
            wants_file: None,
            selected: None,
        }
    }
}

/// Maximum size of a request, or of a view, that is surely read without delaying the node, in bytes.
pub(crate) const SHORT_BYTES_MAX: usize = 32 << 10;
