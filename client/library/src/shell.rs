//! A session for a person's SQL: it has the settings of a MySQL client, tells warnings, and can give files to LOAD DATA.

use crate::client::Session;
use crate::error::Error;
use crate::link;
use crate::script::Rows;
use plait_proto::client::v1::{self as wire, request::Kind};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Warning {
    /// `Note`, `Warning` or `Error`.
    pub level: String,
    pub code: u32,
    pub message: String,
}

#[derive(Debug, Default, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Answer {
    /// One result for each statement.
    pub results: Vec<Rows>,
    /// The warnings of the last statement.
    pub warnings: Vec<Warning>,
    /// The last statement is a LOAD DATA LOCAL. It runs when [`Shell::file`] gives it this file.
    pub wants_file: Option<String>,
}

#[derive(Debug)]
pub struct Shell {
    session: Session,
    in_transaction: bool,
    is_latin1: bool,
    no_backslash_escapes: bool,
}

impl Shell {
    /// Takes over a new session. If its node refuses that, because it is cut off, the session keeps the settings that it has.
    pub async fn open(session: Session) -> Result<Shell, Error> {
        let mut shell =
            Shell { session, in_transaction: false, is_latin1: false, no_backslash_escapes: false };
        shell.session.reply(Kind::Attach(wire::Attach {}), false).await.map(|_| shell)
    }

    /// See [`Session::gone`].
    pub fn gone(&self) -> bool {
        self.session.gone()
    }

    /// True if a transaction was open after the last statement that succeeded.
    pub fn in_transaction(&self) -> bool {
        self.in_transaction
    }

    /// True if `SET NAMES` has announced Latin-1.
    pub fn is_latin1(&self) -> bool {
        self.is_latin1
    }

    /// True if `sql_mode` has `NO_BACKSLASH_ESCAPES`.
    pub fn no_backslash_escapes(&self) -> bool {
        self.no_backslash_escapes
    }

    /// Runs statements that are separated by semicolons, until one fails.
    pub async fn run(&mut self, text: String) -> Result<Answer, Error> {
        self.ask(if text.contains(';') { Kind::Statements(text) } else { Kind::Sql(text) }).await
    }

    /// Like [`run`](Shell::run), for a text in Latin-1.
    pub async fn run_latin1(&mut self, text: Vec<u8>) -> Result<Answer, Error> {
        self.ask(Kind::Latin1(text.into())).await
    }

    /// Gives the content of the file that the last answer wants.
    pub async fn file(&mut self, content: Vec<u8>) -> Result<Answer, Error> {
        self.ask(Kind::File(content.into())).await
    }

    async fn ask(&mut self, kind: Kind) -> Result<Answer, Error> {
        let mut reply = self.session.reply(kind, true).await?;
        let (warnings, wants_file) = (std::mem::take(&mut reply.warnings), reply.wants_file.take());
        let state = (reply.in_transaction, reply.is_latin1, reply.no_backslash_escapes);
        let results = link::settle(reply)?.results;
        (self.in_transaction, self.is_latin1, self.no_backslash_escapes) = state;
        let warning = |wire::Warning { level, code, message }| Warning { level, code, message };
        Ok(Answer { results, warnings: warnings.into_iter().map(warning).collect(), wants_file })
    }
}
