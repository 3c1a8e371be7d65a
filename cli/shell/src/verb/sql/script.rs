//! Runs a script in one session: its statements, and the commands `source` and `connect` of the `mariadb` client.

use super::progress::Progress;
use super::session::Session;
use super::{execute, input, open, show, unclear};
use crate::cli::Ctx;
use plait_control::cluster::{Cluster, Login};
use plait_control::fail::{Code, Fail, Res};
use plait_control::service::SqlSession;
use plait_control::slot::Slot;
use plait_library::{Answer, Value, Warning};
use plait_wire::mysql::split::{Item, Splitter, Statement};
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

/// What becomes of the answers.
pub(crate) enum Output<'a> {
    /// Each is shown at once.
    Shown(Option<Progress>),
    Kept(&'a mut Vec<Answer>),
    /// Only the warnings count. Each comes with its file and line.
    Warnings(&'a mut dyn FnMut(&str, &Warning)),
}

pub(crate) struct Script<'a> {
    ctx: &'a Ctx,
    slot: Slot,
    uses_proxy: bool,
    session: Session,
    output: Output<'a>,
    /// Statements with which each of the script's sessions begins.
    setup: Vec<String>,
    root_password: Option<String>,
}

/// A name in backticks.
pub(crate) fn quoted_name(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

pub(crate) fn open_file(path: &Path) -> io::Result<File> {
    if path.is_dir() { Err(io::ErrorKind::IsADirectory.into()) } else { File::open(path) }
}

/// Finds the file of a `source`. The client looks in the working directory only, which in MariaDB's image is the one above
/// the init files.
fn find_source(name: &Path, script: Option<&Path>) -> PathBuf {
    if let (Ok(rest), Some(home)) = (name.strip_prefix("~"), std::env::home_dir()) {
        return home.join(rest);
    }

    let directories = script.into_iter().flat_map(|script| script.ancestors().skip(1).take(2));
    let mut places = [name.to_owned()].into_iter().chain(directories.map(|directory| directory.join(name)));
    places.find(|path| path.exists()).unwrap_or_else(|| name.to_owned())
}

fn located(place: &str, fail: Fail) -> Fail {
    Fail { what: format!("{place}: {}", fail.what), ..fail }
}

impl<'a> Script<'a> {
    pub async fn open(ctx: &'a Ctx, slot: Slot, uses_proxy: bool, output: Output<'a>) -> Res<Script<'a>> {
        let session = open(ctx, &Cluster::load(&ctx.place)?, slot, uses_proxy).await?;
        Ok(Script { ctx, slot, uses_proxy, session, output, setup: Vec::new(), root_password: None })
    }

    /// Goes on as root, also after each `connect`. If a script has changed that account, the session stays as it is.
    pub async fn become_root(&mut self, password: &str) -> Res<()> {
        self.root_password = Some(password.to_owned());

        let (place, patience) = (&self.ctx.place, self.ctx.patience(super::STATEMENT_MAX));
        let login = Login { user: "root".to_owned(), password: password.to_owned(), ..Login::told(place)? };
        let opened =
            SqlSession::log_in(place, Cluster::load(place)?.block().sql(self.slot), login, patience).await?;
        if let Ok(session) = async { Session::open(opened?).await }.await {
            self.session = session;
        }
        Ok(())
    }

    pub fn is_gone(&self) -> bool {
        self.session.gone()
    }

    /// Runs a statement that is not the script's, and returns the last value of its first row.
    pub async fn ask(&mut self, text: &str) -> Res<Option<Value>> {
        let statement = Statement { line: 1, bytes: text.into() };
        let answer = execute(self.ctx, &mut self.session, self.slot, statement, true).await?;
        Ok(answer.results.first().and_then(|result| result.rows.first()?.last().cloned()))
    }

    /// Runs a statement now, and again after each `connect`.
    pub async fn set_up(&mut self, text: String) -> Res<()> {
        self.ask(&text).await?;
        self.setup.push(text);
        Ok(())
    }

    /// Runs a script to its end. Messages name its `path`, and `source` looks beside it.
    pub async fn run(&mut self, input: impl Read, path: Option<&Path>, splitter: &mut Splitter) -> Res<()> {
        let in_file = |fail| match path {
            Some(path) => located(&path.display().to_string(), fail),
            None => fail,
        };

        let mut input = input::Lines::new(BufReader::new(input))?;
        while !splitter.has_quit()
            && let Some(line) = input.next().map_err(in_file)?
        {
            let mut items = Vec::new();
            let split = splitter.line(line, &mut items);
            for item in items {
                self.item(item, input.is_decoded(), path, splitter).await?;
            }
            split.map_err(unclear).map_err(in_file)?;
        }

        match splitter.end().map_err(unclear).map_err(in_file)? {
            Some(item) => self.item(item, input.is_decoded(), path, splitter).await,
            None => Ok(()),
        }
    }

    /// `is_decoded` is true if the script has said by a byte order mark what it is written in.
    pub async fn item(
        &mut self,
        item: Item,
        is_decoded: bool,
        path: Option<&Path>,
        splitter: &mut Splitter,
    ) -> Res<()> {
        let place = path.map(|path| format!("{}: line {}", path.display(), item.line()));

        let done = match item {
            Item::Statement(statement) => self.statement(statement, is_decoded, place.as_deref()).await,
            Item::Connect { .. } => self.connect().await,
            Item::Source { file, .. } => {
                self.source(&find_source(OsStr::from_bytes(&file).as_ref(), path), splitter).await
            }
        };
        if done.is_ok() {
            splitter.backslash = self.session.backslash();
        }
        done.map_err(|fail| place.iter().fold(fail, |fail, place| located(place, fail)))
    }

    async fn statement(&mut self, statement: Statement, is_decoded: bool, place: Option<&str>) -> Res<()> {
        let answer = execute(self.ctx, &mut self.session, self.slot, statement, is_decoded).await?;
        match &mut self.output {
            Output::Kept(answers) => answers.push(answer),
            Output::Warnings(note) => {
                answer.warnings.iter().for_each(|it| note(place.unwrap_or_default(), it))
            }
            Output::Shown(progress) => {
                show(self.ctx, self.slot, &[answer]);
                if let Some(progress) = progress {
                    progress.advance(self.ctx, self.slot).await;
                }
            }
        }
        Ok(())
    }

    async fn connect(&mut self) -> Res<()> {
        let database = self.ask("SELECT DATABASE()").await?;
        self.session = open(self.ctx, &Cluster::load(&self.ctx.place)?, self.slot, self.uses_proxy).await?;
        if let Some(password) = self.root_password.clone() {
            self.become_root(&password).await?;
        }

        let selection = match database {
            Some(Value::Text(name)) => Some(format!("USE {}", quoted_name(&name))),
            _ => None,
        };
        for text in self.setup.clone().into_iter().chain(selection) {
            self.ask(&text).await?;
        }
        Ok(())
    }

    async fn source(&mut self, path: &Path, outer: &mut Splitter) -> Res<()> {
        let mut inner = outer.for_source().map_err(unclear)?;
        let file = open_file(path).map_err(|error| {
            Fail::new(Code::Invalid, format!("`source` can't read '{}'", path.display()), error.to_string())
                .next("correct the name; it begins in the working directory, in the script's, or in the one above that")
        })?;

        Box::pin(self.run(file, Some(path), &mut inner)).await?;
        outer.after_source(inner);
        Ok(())
    }
}
