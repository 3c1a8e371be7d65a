//! Lets a client in: checks its password against a user of the configuration, or against a user that SQL has created.

use super::Talk;
use plait_proto::other_users::{self, PUBLIC_PASSWORD};
use plait_sql::{self as store, StepResult, Value};
use plait_wire::mysql::{Login, Stored, auth};
use std::io;
use tokio::io::{AsyncRead, AsyncWrite};

/// The account as which a client wants to log in.
struct Account {
    /// `None` for a user of the configuration.
    host: Option<String>,
    password: Stored,
    locked: bool,
    needs_tls: bool,
}

impl Account {
    /// A user of the configuration has all privileges, so an empty password counts as the public one.
    fn has_no_secret(&self) -> bool {
        auth::is(PUBLIC_PASSWORD, &self.password) || self.host.is_none() && self.password.is_none()
    }

    /// Reads the answer to [`store::Request::Account`].
    fn of(reply: &store::Reply) -> Option<Account> {
        let Some(StepResult::Rows(found)) = reply.results.first() else { return None };
        let [Value::Text(host), Value::Int(locked), Value::Bytes(hashes), Value::Int(needs_tls)] =
            &found.rows.values().pop()?[..]
        else {
            return None;
        };
        let password = match hashes.split_first_chunk() {
            Some((old, new)) => Some((*old, new.try_into().ok()?)),
            None => None,
        };
        Some(Account { host: Some(host.clone()), password, locked: *locked == 1, needs_tls: *needs_tls == 1 })
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Talk<S> {
    pub(super) async fn login(&mut self, login: Login) -> io::Result<()> {
        if let Some(address) = self.address.take() {
            self.host = address.settle().to_string();
        }

        self.shared.brake.pause().await;
        let account = match self.shared.users.get(&login.user) {
            Some(password) => {
                Ok(Some(Account { host: None, password: *password, locked: false, needs_tls: false }))
            }
            None => {
                let request =
                    store::Request::Account { user: login.user.clone(), address: self.host.clone() };
                self.ask(request).await?.map(|reply| Account::of(&reply))
            }
        };
        if matches!(&account, Ok(Some(account)) if login.needs_native(&account.password)) {
            self.conn.ask_native(login, &mut self.out);
            return Ok(());
        }

        let answer = match account.map(|account| account.filter(|account| login.proves(&account.password))) {
            Ok(None) => {
                self.shared.brake.wrong();
                tracing::info!(user = login.user, host = self.host, "a login was denied");
                let host = self.host.clone();
                self.conn.deny(&login, &host, &mut self.out);
                return Ok(());
            }
            Ok(Some(account)) if self.is_other_user && account.has_no_secret() => {
                let why = other_users::refusal(&format!("sql.users.{}", login.user));
                let message = format!("Access denied for user '{}'@'{}': {why}", login.user, self.host);
                Err(store::Error::Sql { code: 1045, state: "28000", message })
            }
            Ok(Some(Account { locked: true, .. })) => {
                let message =
                    format!("Access denied for user '{}'@'{}'. Account is locked.", login.user, self.host);
                Err(store::Error::Sql { code: 3118, state: "HY000", message })
            }
            Ok(Some(Account { needs_tls: true, .. })) if self.stream.cipher().is_none() => {
                let message = format!(
                    "Access denied for user '{}'@'{}': this account requires TLS",
                    login.user, self.host
                );
                Err(store::Error::Sql { code: 1045, state: "28000", message })
            }
            Ok(Some(_)) if !self.place.log_in() => {
                self.conn.err(1040, "08004", &self.shared.too_many(), &mut self.out);
                return Ok(());
            }
            Ok(Some(account)) => self.attach(login, account).await?,
            Err(error) => Err(error),
        };
        self.logged_in = answer.is_ok();
        self.shared.doors.traffic.max_used_connections.raise(self.shared.places.clients());
        // The client is disconnected if its login is refused, for example because the node is cut off.
        self.over |= answer.is_err();
        self.tell(answer, None);
        Ok(())
    }

    async fn attach(
        &mut self,
        login: Login,
        account: Account,
    ) -> io::Result<Result<store::Reply, store::Error>> {
        let users = self.shared.users.iter();
        self.client = store::Client {
            user: login.user,
            account_host: account.host,
            configured: self.shared.users.keys().cloned().collect(),
            configured_hashes: users
                .filter_map(|(name, stored)| Some((name.clone(), stored.as_ref()?.0)))
                .collect(),
            host: self.host.clone(),
            program: store::ClientProgram::of(&login.attributes),
            database: login.database,
            keeps_database: false,
            home: self.shared.database.clone(),
            collation: self.shared.collation,
            version: self.shared.version,
            globals: self.shared.globals.clone(),
            handshake_collation: login.charset,
            packet_bytes_max: Some(self.shared.packet_bytes_max),
            connection: self.place.number(),
            found_rows: login.found_rows,
            part_bytes: store::PART_BYTES,
            patience: self.shared.patience,
            connections_max: self.shared.places.clients_max(),
            loads_old_views: false,
            backup_rules: None,
            slow_log: self.shared.slow_log.iter().map(|(_, path)| path.display().to_string()).collect(),
            tls_offered: self.shared.tls.is_some(),
            tls: self.stream.cipher(),
            draws: None,
            steering: Default::default(),
        };
        self.ask(store::Request::Attach(Box::new(self.client.clone()))).await
    }
}
