//! The session of `plait sql`: over gRPC for Plait's own store, and over MySQL's protocol for a real server or the proxy.

use super::{file, first_line};

use plait_base::lexer::Backslash;
use plait_base::system_tables;
use plait_control::fail::{Code, Fail, Res};
use plait_control::real;
use plait_control::service::SqlSession;
use plait_library::{Answer, Error, Rows, Shell, Warning};
use plait_wire::mysql::literal;
use plait_wire::mysql::split::Statement;

pub(super) enum Session {
    Plait(Shell),
    MySql(real::sql::Session, Dump),
}

/// Passes over the system tables in a dump, as Plait's own store does. They would replace a real server's accounts.
#[derive(Default)]
pub(super) struct Dump {
    is_in_mysql: bool,
    has_warned: bool,
}

impl Dump {
    fn pass_over(&mut self, statement: &[u8]) -> Option<Answer> {
        if !system_tables::is_passed_over(statement, self.is_in_mysql) {
            return None;
        }

        let warning =
            Warning { level: "Warning".to_owned(), code: 1235, message: system_tables::WARNING.to_owned() };
        let mut answer = Answer::default();
        answer.results.push(Rows::default());
        answer.warnings.extend((!std::mem::replace(&mut self.has_warned, true)).then_some(warning));
        Some(answer)
    }
}

impl Session {
    pub async fn open(session: SqlSession) -> Result<Session, Error> {
        match session {
            SqlSession::Grpc(session) => Shell::open(session).await.map(Session::Plait),
            SqlSession::MySql(session) => Ok(Session::MySql(session, Dump::default())),
        }
    }

    pub fn gone(&self) -> bool {
        match self {
            Session::Plait(shell) => shell.gone(),
            Session::MySql(session, _) => session.gone(),
        }
    }

    pub fn may_be_in_transaction(&self) -> bool {
        match self {
            Session::Plait(shell) => shell.in_transaction(),
            Session::MySql(session, _) => session.may_be_in_transaction(),
        }
    }

    pub fn backslash(&self) -> Backslash {
        Backslash::ordinary_if(match self {
            Session::Plait(shell) => shell.no_backslash_escapes(),
            Session::MySql(session, _) => session.no_backslash_escapes(),
        })
    }

    /// Returns the server's answer. Fails if the statement can't be sent.
    pub async fn run(&mut self, statement: Statement, is_decoded: bool) -> Res<Result<Answer, Error>> {
        match self {
            Session::Plait(shell) => run_on_plait(shell, statement, is_decoded).await,
            Session::MySql(session, dump) => {
                if let Some(answer) = dump.pass_over(&statement.bytes) {
                    return Ok(Ok(answer));
                }

                let answer = run_over_mysql(session, &statement.bytes, is_decoded).await?;
                let selection = system_tables::selects_mysql(&statement.bytes).filter(|_| answer.is_ok());
                dump.is_in_mysql = selection.unwrap_or(dump.is_in_mysql);
                Ok(answer)
            }
        }
    }
}

/// True for a SET that names Latin-1, also in a dump's conditional comment.
fn may_announce_latin1(statement: &[u8]) -> bool {
    let mut words = statement
        .split(|byte| !byte.is_ascii_alphanumeric())
        .filter(|word| word.first().is_some_and(u8::is_ascii_alphabetic));
    words.next().is_some_and(|word| word.eq_ignore_ascii_case(b"SET"))
        && words.any(|word| word.eq_ignore_ascii_case(b"latin1"))
}

async fn run_over_mysql(
    session: &mut real::sql::Session,
    statement: &[u8],
    is_decoded: bool,
) -> Res<Result<Answer, Error>> {
    if let Some(named) =
        literal::local_file(statement, Backslash::ordinary_if(session.no_backslash_escapes()))
    {
        let what = format!("this is not run: {}", first_line(statement));
        let content = file::read(&named).map_err(|fail| Fail { what, ..fail })?;
        return Ok(session.load(statement, content).await);
    }

    let answer = session.run(statement).await;
    if answer.is_err() || !may_announce_latin1(statement) {
        return Ok(answer);
    }

    // Results are printed as UTF-8, and a decoded script is sent as UTF-8.
    let correction = if is_decoded { "SET NAMES utf8mb4" } else { "SET character_set_results = utf8mb4" };
    Ok(session.run(correction.as_bytes()).await.and(answer))
}

async fn run_on_plait(
    session: &mut Shell,
    Statement { line, bytes }: Statement,
    is_decoded: bool,
) -> Res<Result<Answer, Error>> {
    let backslash = Backslash::ordinary_if(session.no_backslash_escapes());
    let (shown, named) = (first_line(&bytes), literal::local_file(&bytes, backslash));
    let mut answer = if session.is_latin1() && !is_decoded {
        session.run_latin1(bytes).await
    } else {
        let text = literal::text(bytes, backslash).map_err(|at| {
            let why = format!("its byte {} is not UTF-8, and is not between quotes", at + 1);
            Fail::new(Code::Invalid, format!("the statement in line {line} is not run"), why)
                .next("save the file as UTF-8, or begin it with SET NAMES latin1")
        })?;
        session.run(text).await
    };
    if let Ok(Answer { results, wants_file, .. }) = &mut answer
        && let Some(content) = file::content(named, wants_file.as_deref())
            .map_err(|fail| Fail { what: format!("this is not run: {shown}"), ..fail })?
    {
        let before = std::mem::take(results);
        answer = session.file(content).await.map(|mut loaded| {
            loaded.results.splice(0..0, before);
            loaded
        });
    }
    Ok(answer)
}
