//! Reads and sets the system variables of a session (`@@name`).
//!
//! A variable that statements read often is a typed field of [`System`]. The others are kept as texts.
//! Not here: which variables exist (`known`).

use crate::ddl::{ENGINES, refuse};
use crate::function::Warning;
use crate::parse::types::Declared;
use crate::request::{Client, Patience, Texts};
use crate::session::Context;
use crate::session::collations::{Defaults, charset_named, collation_named};
use crate::session::known::{Initial, KNOWN, Known, Rule, known};
use crate::session::mode::SqlMode;
use crate::session::vars::Vars;
use plait_base::Wall;
use plait_store::{Charset, Collation, Datum, Error, Isolation, Zone};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The system variables of a session.
#[derive(Debug, Clone)]
pub struct System {
    /// Variables without a field, if they were set.
    set: BTreeMap<&'static str, String>,
    /// True if a statement outside a transaction commits by itself; otherwise it opens a transaction.
    pub autocommit: bool,
    /// Isolation level of new transactions.
    pub isolation: Isolation,
    /// True if the client requested READ UNCOMMITTED, which is the same as READ COMMITTED here.
    uncommitted: bool,
    /// How long the server waits for the client.
    pub patience: Patience,
    mode: SqlMode,
    zone: Zone,
    /// The zone that the name `SYSTEM` stands for.
    pub system_zone: Zone,
    texts: Texts,
    connection: Collation,
    server: Collation,
    /// The default collation of the selected database.
    pub database: Collation,
    planner: bool,
    /// The time of `SET timestamp`; `None` means the clock.
    timestamp: Option<Wall>,
    foreign_checks: bool,
    /// `innodb_snapshot_isolation`; `None` means the node's setting.
    snapshot_isolation: Option<bool>,
    safe_updates: bool,
    /// True if transactions may not write unless they say so.
    pub read_only: bool,
    group_concat_max: u64,
    select_limit: u64,
    execution_ms: u64,
}

impl System {
    pub fn new(client: &Client) -> System {
        let connection = Defaults::of(client.collation).of_handshake(client.handshake_collation);
        System {
            set: BTreeMap::new(),
            autocommit: true,
            isolation: Isolation::default(),
            uncommitted: false,
            patience: Patience::default(),
            mode: SqlMode::default(),
            zone: Zone::default(),
            system_zone: Zone::default(),
            texts: Texts { client: connection.charset(), results: Some(connection.charset()) },
            connection,
            server: client.collation,
            database: client.collation,
            planner: true,
            timestamp: None,
            foreign_checks: true,
            snapshot_isolation: None,
            safe_updates: false,
            read_only: false,
            group_concat_max: 1024,
            select_limit: u64::MAX,
            execution_ms: 0,
        }
    }
}

pub(super) fn unknown(name: &str) -> Error {
    refuse(1193, "HY000", format!("Unknown system variable '{name}'"))
}

fn wrong(name: &str, value: &str) -> Error {
    refuse(1231, "42000", format!("Variable '{name}' can't be set to the value of '{value}'"))
}

fn wrong_type(name: &str) -> Error {
    refuse(1232, "42000", format!("Incorrect argument type to variable '{name}'"))
}

fn digit(on: bool) -> String {
    u8::from(on).to_string()
}

/// Typed access, for planning and running statements.
impl Vars {
    pub fn autocommit(&self) -> bool {
        self.state.system.autocommit
    }

    pub fn mode(&self) -> SqlMode {
        self.state.system.mode
    }

    /// Replaces the settings by which statements are read, and returns the former ones.
    pub fn exchange_rules(&mut self, mode: SqlMode, collation: Collation) -> (SqlMode, Collation) {
        let former = (self.mode(), self.connection_collation());
        if former != (mode, collation) {
            let system = self.state.system_mut();
            system.mode = mode;
            system.connection = collation;
        }
        former
    }

    pub fn zone(&self) -> &Zone {
        &self.state.system.zone
    }

    /// The collation of literals.
    pub fn connection_collation(&self) -> Collation {
        self.state.system.connection
    }

    /// The collation of a new database that names none (`collation_server`).
    pub fn server_collation(&self) -> Collation {
        self.state.system.server
    }

    pub fn defaults(&self) -> Defaults {
        Defaults::of(self.client.collation)
    }

    pub fn texts(&self) -> Texts {
        self.state.system.texts
    }

    /// Maximum length of the result of GROUP_CONCAT, in bytes.
    pub fn group_concat_max(&self) -> usize {
        usize::try_from(self.state.system.group_concat_max).unwrap_or(usize::MAX)
    }

    /// Maximum number of rows of a SELECT that has no LIMIT (`sql_select_limit`).
    pub fn select_limit(&self) -> Option<u64> {
        Some(self.state.system.select_limit).filter(|limit| *limit != u64::MAX)
    }

    /// False after `SET optimizer_switch = 'planner=off'`.
    pub fn planner(&self) -> bool {
        self.state.system.planner
    }

    /// How long a SELECT may run (`max_execution_time`).
    pub fn max_execution(&self) -> Option<Duration> {
        Some(Duration::from_millis(self.state.system.execution_ms)).filter(|span| !span.is_zero())
    }

    /// Maximum number of rounds of a recursive query (`cte_max_recursion_depth`).
    pub fn recursion_max(&self) -> u64 {
        self.number("cte_max_recursion_depth")
    }

    /// Returns whether UPDATE and DELETE need a key or a LIMIT (`sql_safe_updates`).
    pub fn safe_updates(&self) -> bool {
        self.state.system.safe_updates
    }

    /// Returns whether foreign keys are checked.
    pub fn foreign_checks(&self) -> bool {
        self.state.system.foreign_checks
    }

    /// Returns whether a write may not act on a row that is newer than the snapshot (`innodb_snapshot_isolation`).
    pub fn snapshot_isolation(&self, ctx: &Context<'_>) -> bool {
        self.state.system.snapshot_isolation.unwrap_or(ctx.snapshot_isolation && !ctx.galera)
    }

    /// The time of the statement.
    pub fn now(&self, ctx: &Context<'_>) -> Wall {
        self.state.system.timestamp.unwrap_or(ctx.now.wall)
    }

    /// How long a statement waits for a row lock (`innodb_lock_wait_timeout`).
    pub fn lock_wait(&self) -> Duration {
        Duration::from_secs(self.number("innodb_lock_wait_timeout"))
    }

    /// The value of a numeric or boolean variable that has no field.
    pub fn number(&self, name: &str) -> u64 {
        self.value(known(name).expect("the caller names a variable"))
            .parse()
            .expect("it was checked when it was set")
    }
}

/// Access by name.
impl Vars {
    /// Value of `@@name`.
    pub fn system(&self, name: &str, ctx: &Context<'_>) -> Result<Datum<'static>, Error> {
        Ok(match name.to_ascii_lowercase().as_str() {
            "error_count" => {
                Datum::Int(self.state.warnings.iter().filter(|w| w.level == "Error").count() as i64)
            }
            "warning_count" => Datum::Int(self.warnings().into()),
            "identity" | "last_insert_id" => Datum::Int(self.state.last_insert_id),
            "pseudo_thread_id" => Datum::Int(self.connection(ctx)),
            "timestamp" => Datum::Double(self.now(ctx).0 as f64 / 1e6),
            "character_set_results" if self.state.system.texts.results.is_none() => Datum::Null,
            lower => {
                let text = self.value_on_node(known(lower).ok_or_else(|| unknown(name))?, ctx);
                text.parse().map_or_else(|_| Datum::text(text), Datum::unsigned)
            }
        })
    }

    /// Value of `@@global.name`: the value with which a session begins.
    pub fn global(&self, name: &str, ctx: &Context<'_>) -> Result<Datum<'static>, Error> {
        self.fresh().system(name, ctx)
    }

    /// All variables, for `SHOW VARIABLES`.
    pub fn all(&self, global: bool, ctx: &Context<'_>) -> Vec<(String, String)> {
        let fresh = global.then(|| self.fresh());
        let shown = |entry: &Known| match (entry.2, fresh.as_ref().unwrap_or(self).value_on_node(entry, ctx))
        {
            (Initial::Flag(_), value) => if value == "1" { "ON" } else { "OFF" }.to_owned(),
            (_, value) => value,
        };
        KNOWN.iter().map(|entry| (entry.0.to_owned(), shown(entry))).collect()
    }

    fn value_on_node(&self, entry: &Known, ctx: &Context<'_>) -> String {
        match entry.0 {
            "galera_compat" => digit(ctx.galera),
            "innodb_snapshot_isolation" => digit(self.snapshot_isolation(ctx)),
            "server_uuid" => ctx.cluster.to_string(),
            _ => self.value(entry),
        }
    }

    pub(super) fn value(&self, Known(name, _, initial): &Known) -> String {
        let system = &self.state.system;
        match *name {
            "auto_increment_increment" => if self.has_dense_ids { "1" } else { "3" }.to_owned(),
            "system_time_zone" if !system.system_zone.is_utc() => system.system_zone.to_string(),
            "auto_increment_offset" | "server_id" => self.slot.get().to_string(),
            "have_ssl" | "have_openssl" => {
                if self.client.tls_offered { "YES" } else { "DISABLED" }.to_owned()
            }
            "version" => self.client.version.announced(),
            "innodb_version" => self.client.version.to_string(),
            "max_connections" => self.client.connections_max.to_string(),
            "hostname" | "wsrep_node_name" => format!("n{}", self.slot.get()),
            "autocommit" => digit(system.autocommit),
            "transaction_read_only" | "tx_read_only" => digit(system.read_only),
            "transaction_isolation" | "tx_isolation" => match system.isolation {
                Isolation::ReadCommitted if system.uncommitted => "READ-UNCOMMITTED",
                Isolation::ReadCommitted => "READ-COMMITTED",
                Isolation::RepeatableRead => "REPEATABLE-READ",
                Isolation::Serializable => "SERIALIZABLE",
            }
            .into(),
            "idle_transaction_timeout" => system.patience.idle_transaction_s.to_string(),
            "net_read_timeout" => system.patience.read_s.to_string(),
            "net_write_timeout" => system.patience.write_s.to_string(),
            "wait_timeout" => system.patience.wait_s.to_string(),
            "long_query_time" => format!("{:.6}", system.patience.slow_us as f64 / 1e6),
            "slow_query_log_file" => self.client.slow_log.clone(),
            "max_allowed_packet" => self.client.packet_bytes_max.unwrap_or(16 << 20).to_string(),
            "sql_mode" => system.mode.to_string(),
            "optimizer_switch" => format!("planner={}", if system.planner { "on" } else { "off" }),
            "character_set_client" => system.texts.client.name().into(),
            "character_set_results" => system.texts.results.map_or("", Charset::name).into(),
            "character_set_connection" => system.connection.charset().name().into(),
            "character_set_database" => system.database.charset().name().into(),
            "character_set_server" => system.server.charset().name().into(),
            "collation_connection" => system.connection.name().into(),
            "collation_database" => system.database.name().into(),
            "collation_server" => system.server.name().into(),
            "default_collation_for_utf8mb4" => self.defaults().of_charset(Charset::Utf8mb4).name().into(),
            name => match (system.set.get(name), initial) {
                (Some(value), _) => value.clone(),
                (None, Initial::Flag(on)) => digit(*on),
                (None, Initial::Is(value)) => (*value).to_owned(),
                (None, Initial::Computed) => String::new(),
            },
        }
    }

    /// `SET name = value`; `None` restores the initial value.
    pub fn assign(&mut self, name: &str, value: Option<&Datum>) -> Result<(), Error> {
        if let Some(name) = name.strip_prefix("@@") {
            return self.assign_for_next_transaction(name, value);
        }

        let lower = name.to_ascii_lowercase();
        if matches!(lower.as_str(), "timestamp" | "identity" | "last_insert_id") {
            let number = value.map_or(Some(0.0), |value| value.to_text()?.parse::<f64>().ok());
            let number = number.filter(|n| (0.0..1e18).contains(n)).ok_or_else(|| wrong_type(name))?;
            match lower.as_str() {
                "timestamp" if number >= 2_147_483_648.0 => return Err(wrong(name, &number.to_string())),
                "timestamp" => {
                    self.state.system_mut().timestamp =
                        (number > 0.0).then(|| Wall((number * 1e6).round() as i64))
                }
                _ => self.state.last_insert_id = number as i64,
            }
            return Ok(());
        }
        let entry @ Known(name, rule, _) = known(name).ok_or_else(|| unknown(name))?;
        let repeats_stride = name.starts_with("auto_increment_")
            && value.and_then(Datum::to_text).is_some_and(|text| *text == self.value(entry));
        if repeats_stride {
            return Ok(());
        }
        if name.starts_with("auto_increment_") {
            return Err(Error::Unsupported { what: format!("another {name}") });
        }
        if *rule == Rule::Fixed {
            return Err(refuse(1238, "HY000", format!("Variable '{name}' is a read only variable")));
        }
        let text = match value.map(Datum::to_text) {
            None if *name == "innodb_snapshot_isolation" => {
                self.state.system_mut().snapshot_isolation = None;
                return Ok(());
            }
            None => self.fresh().value(entry),
            Some(Some(text)) => self.checked(entry, &text)?,
            Some(None) if *name == "character_set_results" => {
                self.state.system_mut().texts.results = None;
                return Ok(());
            }
            Some(None) => return Err(wrong(name, "NULL")),
        };
        match rule {
            Rule::Same if text.eq_ignore_ascii_case(&self.value(entry)) => Ok(()),
            Rule::Same => Err(Error::Unsupported { what: format!("SET {name} = {text}") }),
            _ if name.starts_with("character_set_") || name.starts_with("collation_") => {
                self.set_texts(name, &text)
            }
            _ => self.keep(name, text),
        }
    }

    /// Sets the isolation level or the access mode of the next transaction only.
    pub fn assign_for_next_transaction(&mut self, name: &str, value: Option<&Datum>) -> Result<(), Error> {
        if self.in_transaction {
            let message = "Transaction characteristics can't be changed while a transaction is in progress; \
                           send COMMIT or ROLLBACK first";
            return Err(refuse(1568, "25001", message));
        }

        let usual = Arc::clone(&self.state.system);
        self.assign(name, value)?;
        let chosen = std::mem::replace(&mut self.state.system, usual);

        if name.to_ascii_lowercase().ends_with("isolation") {
            self.state.next_transaction.isolation = Some(chosen.isolation);
        } else {
            self.state.next_transaction.read_only = Some(chosen.read_only);
        }
        Ok(())
    }

    /// Checks a value against its variable's type, and returns it as it is kept.
    fn checked(&mut self, Known(name, rule, initial): &Known, text: &str) -> Result<String, Error> {
        if let Initial::Flag(_) = initial {
            return match text.to_ascii_uppercase().as_str() {
                "ON" | "TRUE" | "1" => Ok(digit(true)),
                "OFF" | "FALSE" | "0" => Ok(digit(false)),
                _ => Err(wrong(name, text)),
            };
        }
        if *name == "binlog_format" {
            let known = ["ROW", "STATEMENT", "MIXED"].into_iter().find(|it| it.eq_ignore_ascii_case(text));
            return known.map(str::to_owned).ok_or_else(|| wrong(name, text));
        }
        let Rule::Range(least, most) = *rule else { return Ok(text.to_owned()) };
        let asked = text.parse::<i128>().map_err(|_| wrong_type(name))?;
        let kept = asked.clamp(least.into(), most.into());
        if kept != asked {
            let message = format!("Truncated incorrect {name} value: '{text}'");
            self.state.warnings.push(Warning { level: "Warning", code: 1292, message });
        }
        Ok(kept.to_string())
    }

    fn keep(&mut self, name: &'static str, text: String) -> Result<(), Error> {
        let system = Arc::make_mut(&mut self.state.system);
        let (on, number) = (text == "1", text.parse::<u64>().unwrap_or(0));
        match name {
            "autocommit" => system.autocommit = on,
            "transaction_isolation" | "tx_isolation" => {
                system.isolation = isolation_named(&text).ok_or_else(|| wrong(name, &text))?;
                system.uncommitted = text.eq_ignore_ascii_case("READ-UNCOMMITTED");
                self.state.next_transaction.isolation = None;
            }
            "transaction_read_only" | "tx_read_only" => {
                system.read_only = on;
                self.state.next_transaction.read_only = None;
            }
            "idle_transaction_timeout" => system.patience.idle_transaction_s = number as u32,
            "net_read_timeout" => system.patience.read_s = number as u32,
            "net_write_timeout" => system.patience.write_s = number as u32,
            "wait_timeout" => system.patience.wait_s = number as u32,
            "long_query_time" => {
                let seconds =
                    text.parse::<f64>().ok().filter(|it| it.is_finite()).ok_or_else(|| wrong_type(name))?;
                system.patience.slow_us = (seconds.clamp(0.0, 31_536_000.0) * 1e6).round() as u64;
            }
            "sql_mode" => {
                let mode = SqlMode::parse(&text)?;
                // Those statements have been read in the old mode.
                if self.has_more_statements && mode.backslash() != system.mode.backslash() {
                    let what = "statements after a change of NO_BACKSLASH_ESCAPES in one request".to_owned();
                    return Err(Error::Unsupported { what });
                }
                system.mode = mode;
            }
            "optimizer_switch" => system.planner = planner(&text, system.planner)?,
            "foreign_key_checks" => system.foreign_checks = on,
            "innodb_snapshot_isolation" => system.snapshot_isolation = Some(on),
            "sql_safe_updates" => system.safe_updates = on,
            "group_concat_max_len" => system.group_concat_max = number,
            "sql_select_limit" => system.select_limit = number,
            "max_execution_time" => system.execution_ms = number,
            // The variable keeps saying InnoDB, because that is what a new table gets.
            "default_storage_engine" | "default_tmp_storage_engine" | "storage_engine" => {
                match ENGINES.iter().position(|engine| engine.eq_ignore_ascii_case(&text)) {
                    None => return Err(refuse(1286, "42000", format!("Unknown storage engine '{text}'"))),
                    Some(0) => {}
                    Some(_) => self.note(1266, format!("Using storage engine InnoDB instead of {text}")),
                }
                if name != "default_tmp_storage_engine" {
                    self.watch.default_engine = Some(text.to_string());
                }
                return Ok(());
            }
            "time_zone" => {
                let unknown = || refuse(1298, "HY000", format!("Unknown or incorrect time zone: '{text}'"));
                system.zone = Zone::named_on(&system.system_zone, &text).ok_or_else(unknown)?;
                let is_system = text.eq_ignore_ascii_case("SYSTEM");
                system
                    .set
                    .insert(name, if is_system { "SYSTEM".to_owned() } else { system.zone.to_string() });
                return Ok(());
            }
            _ => {}
        }
        system.set.insert(name, text);
        Ok(())
    }

    /// Sets one of the variables that name a character set or a collation.
    fn set_texts(&mut self, name: &str, text: &str) -> Result<(), Error> {
        let by_number = text.parse().ok().and_then(Collation::of_id);
        let collation = match by_number {
            Some(collation) => collation,
            None if name.starts_with("collation_") => collation_named(text)?,
            None => self.defaults().of_charset(charset_named(text)?),
        };
        match name.rsplit('_').next() {
            Some("client") => self.state.system_mut().texts.client = collation.charset(),
            Some("results") => self.state.system_mut().texts.results = Some(collation.charset()),
            Some("connection") => self.state.system_mut().connection = collation,
            Some("database") => self.state.system_mut().database = collation,
            _ => self.state.system_mut().server = collation,
        }
        Ok(())
    }

    /// `SET NAMES`: the character set in which the client writes and reads, and the collation of its literals.
    pub fn names(&mut self, charset: Option<&str>, collation: Option<&str>) -> Result<(), Error> {
        let (charset, collation) =
            (charset.map(charset_named).transpose()?, collation.map(collation_named).transpose()?);
        let declared = Declared { charset, collation, bytewise: false };
        let connection = self.defaults().resolve(declared, self.client.collation)?;
        self.state.system_mut().connection = connection;
        self.state.system_mut().texts =
            Texts { client: connection.charset(), results: Some(connection.charset()) };
        Ok(())
    }

    /// `SET CHARACTER SET`: like `SET NAMES`, but literals get the collation of the selected database.
    pub fn character_set(&mut self, charset: Option<&str>) -> Result<(), Error> {
        self.names(charset, None)?;
        self.state.system_mut().connection = self.state.system.database;
        Ok(())
    }
}

/// Uncommitted data is never visible, so READ UNCOMMITTED is the same as READ COMMITTED.
fn isolation_named(name: &str) -> Option<Isolation> {
    Some(match name.to_ascii_uppercase().as_str() {
        "READ-UNCOMMITTED" | "READ-COMMITTED" => Isolation::ReadCommitted,
        "REPEATABLE-READ" => Isolation::RepeatableRead,
        "SERIALIZABLE" => Isolation::Serializable,
        _ => return None,
    })
}

/// Reads a value of `optimizer_switch`, and returns whether the planner is on. MySQL's switches change no result.
fn planner(switches: &str, mut on: bool) -> Result<bool, Error> {
    for switch in switches.to_ascii_lowercase().split(',').map(str::trim).filter(|switch| !switch.is_empty())
    {
        match switch.split_once('=') {
            None if switch == "default" => on = true,
            Some(("planner", value @ ("on" | "off" | "default"))) => on = value != "off",
            Some((_, "on" | "off" | "default")) => {}
            _ => return Err(wrong("optimizer_switch", switch)),
        }
    }
    Ok(on)
}
