//! A session on a node's SQL server, in the protocol that the server speaks best.

use super::Services;
use crate::cluster::Login;
use crate::fail::{Fail, Res};
use crate::home::Place;
use crate::real;
use crate::slot::Slot;
use plait_library::{Done, Error, Session};
use std::time::Duration;

const STATEMENT_MAX: Duration = Duration::from_secs(60);

pub enum SqlSession {
    Grpc(Session),
    MySql(real::sql::Session),
}

impl SqlSession {
    /// Its statements are never retried.
    pub async fn open(place: &Place, slot: Slot) -> Res<SqlSession> {
        let mut session = Services::at(place)?.sql.session(place, slot, STATEMENT_MAX).await?;
        if let Ok(SqlSession::Grpc(plain)) = &mut session
            && Login::has_own_defaults(place)?
        {
            session = plain.attach().await.and(session);
        }

        session.map_err(|error| {
            Fail::state(format!("{slot} accepts no session"), error.to_string()).next("choose another node")
        })
    }

    /// Logs in with MySQL's protocol, at a node's port or at the proxy's.
    pub async fn at_port(place: &Place, port: u16, patience: Duration) -> Res<Result<SqlSession, Error>> {
        SqlSession::log_in(place, port, Login::told(place)?, patience).await
    }

    /// The same as another user.
    pub async fn log_in(
        place: &Place,
        port: u16,
        login: Login,
        patience: Duration,
    ) -> Res<Result<SqlSession, Error>> {
        let Login { user, password, database } = login;
        let mut session = match real::sql::Session::open(port, [&user, &password, &database], patience).await
        {
            // The user needs a session to create it again.
            Err(Error::Refused { code: real::sql::UNKNOWN_DATABASE, .. }) => {
                real::sql::Session::open(port, [&user, &password, ""], patience).await
            }
            opened => opened,
        };

        if let Ok(session) = &mut session
            && !Services::at(place)?.real().contains(&real::Service::Sql)
        {
            session.keep_decimals_as_text();
        }
        Ok(session.map(SqlSession::MySql))
    }

    pub async fn sql(&mut self, statement: &str) -> Result<Done, Error> {
        match self {
            SqlSession::Grpc(session) => session.sql(statement).await,
            SqlSession::MySql(session) => {
                let answer = session.run(statement.as_bytes()).await?;
                Ok(Done { results: answer.results, seqno: 0 })
            }
        }
    }

    /// True if the connection has ended, and with it any transaction.
    pub fn gone(&self) -> bool {
        match self {
            SqlSession::Grpc(session) => session.gone(),
            SqlSession::MySql(session) => session.gone(),
        }
    }
}
