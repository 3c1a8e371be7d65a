//! The first data of a new cluster: `--init-dir` and `--init-ids`.

mod shell;

use crate::cli::Ctx;
use crate::verb::sql::script::{Output, Script, open_file, quoted_name};
use flate2::read::MultiGzDecoder;
use plait_control::fail::{Fail, Res};
use plait_control::ops::{init, up};
use plait_control::slot::Slot;
use plait_control::text::counted;
use plait_library::Warning;
use plait_wire::mysql::split::Splitter;
use shell::Shell;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

const LOADED: [&str; 2] = [".sql", ".sql.gz"];
const SHELL_SCRIPT: [&str; 1] = [".sh"];
/// MariaDB's image also loads these, so it would be wrong to pass over them.
const REFUSED: [&str; 5] = [".sql.xz", ".sql.zst", ".tar.gz", ".tar.xz", ".tar.zst"];
/// So many warnings of one file are shown. The others are counted.
const WARNINGS_SHOWN_MAX: u64 = 10;
/// The error for a row whose parent is missing.
const NO_PARENT: u32 = 1452;
const NO_TABLE: u32 = 1146;
const STRIDE: &str =
    "the files have got generated ids in steps of three (1, 4, 7), and their rows may count on 1, 2, 3";
const STRIDE_REMEDY: &str = "--init-ids consecutive, or PLAIT_INIT_IDS=consecutive";

/// What a new cluster is made from.
#[derive(Debug, Default)]
pub(crate) struct Seed {
    pub dir: Option<PathBuf>,
    /// SQL files that are loaded after those of the directory.
    pub more_files: Vec<PathBuf>,
    pub birth: init::Birth,
    /// The database in which each file begins, if it is not the cluster's own.
    pub database: Option<String>,
    /// Statements that run before the files. Messages show what each is for, because its text may have a password.
    pub statements: Vec<(&'static str, String)>,
    /// The variables for shell scripts in the directory; `None` if such scripts are refused.
    pub shell_variables: Option<Vec<(String, String)>>,
    /// The password of the account root, if the statements make one. The files are then loaded as root.
    pub root_password: Option<String>,
    /// The default user of the image's clients.
    pub client_user: Option<&'static str>,
}

fn has_ending(path: &Path, endings: &[&str]) -> bool {
    let name = path.to_string_lossy().to_lowercase();
    endings.iter().any(|ending| name.ends_with(ending))
}

impl Seed {
    /// The files of the directory, in the order of their names.
    fn files(&self, ctx: &Ctx, dir: &Path) -> Res<Vec<PathBuf>> {
        let paths: io::Result<Vec<PathBuf>> =
            dir.read_dir().and_then(|all| all.map(|it| Ok(it?.path())).collect());
        let mut paths = paths.map_err(|error| {
            Fail::usage(format!("can't read the directory {}", dir.display()), error.to_string())
                .next("give --init-dir a directory that this user may read")
        })?;
        paths.retain(|path| !path.file_name().unwrap_or_default().as_encoded_bytes().starts_with(b"."));
        paths.sort();

        // Only the image promises MariaDB's conventions, so only it must not pass over a physical backup.
        let refused =
            if self.shell_variables.is_some() { &REFUSED[..] } else { &[".sh", REFUSED[0], REFUSED[1]] };
        if let Some(path) = paths.iter().find(|path| has_ending(path, refused)) {
            let why = "--init-dir takes .sql and .sql.gz, and in the image also .sh";
            return Err(Fail::usage(format!("can't load {}", path.display()), why)
                .next("convert the file, or move it away"));
        }

        // MariaDB's image ignores a name like `old.SQL`.
        let is_like_mariadb = self.shell_variables.as_ref().is_some_and(|variables| !variables.is_empty());
        let is_other = |path: &mut PathBuf| {
            let mut endings = LOADED.iter().chain(&SHELL_SCRIPT);
            endings.all(|it| {
                if is_like_mariadb { !path.to_string_lossy().ends_with(it) } else { !has_ending(path, &[it]) }
            })
        };
        for other in paths.extract_if(.., is_other) {
            ctx.say.note(&format!("{} is no SQL file, and is not loaded", other.display()));
        }
        Ok(paths)
    }

    /// Makes the cluster, unless it exists or there is nothing to give it.
    pub async fn plant(&self, ctx: &Ctx, options: &up::Options) -> Res<()> {
        if ctx.place.exists() {
            return Ok(());
        }
        let mut files = self.dir.as_ref().map_or(Ok(Vec::new()), |dir| self.files(ctx, dir))?;
        files.extend(self.more_files.iter().cloned());
        if files.is_empty() && self.statements.is_empty() && self.birth.settings.is_empty() {
            return Ok(());
        }

        let is_set = |name: &&str| self.shell_variables.is_none() && std::env::var_os(name).is_some();
        if let Some(name) = ["MARIADB_DATABASE", "MYSQL_DATABASE"].into_iter().find(is_set) {
            ctx.say.note(&format!(
                "only the image reads {name}; the files begin in the database of --set sql.database=NAME"
            ));
        }

        init::if_new(&ctx.control(), options, &self.birth, async |place| {
            let (ctx, database) = (&ctx.at(place.clone()), self.database.clone());
            Loader { seed: self, ctx, database, shell: None, has_strided_ids: false }.fill(&files).await
        })
        .await
    }
}

/// Fills the cluster through n1.
struct Loader<'a> {
    seed: &'a Seed,
    ctx: &'a Ctx,
    /// The database in which the next file begins. A shell script can change it.
    database: Option<String>,
    shell: Option<Shell>,
    /// True once a file has generated ids in steps of three.
    has_strided_ids: bool,
}

impl Loader<'_> {
    async fn fill(&mut self, files: &[PathBuf]) -> Res<()> {
        let mut ignore = |_: &str, _: &Warning| {};
        let mut script = Script::open(self.ctx, Slot::ALL[0], false, Output::Warnings(&mut ignore)).await?;
        for (purpose, text) in &self.seed.statements {
            script.ask(text).await.map_err(|fail| {
                Fail::usage(format!("can't make {purpose}"), fail.why).next("correct that variable")
            })?;
        }

        for path in files {
            let control = self.ctx.control();
            let step = control.step("init", format!("loading {}", path.display()));
            match &self.seed.shell_variables {
                Some(variables) if has_ending(path, &SHELL_SCRIPT) => {
                    self.run_in_shell(path, variables).await?;
                    self.look_at_ids(&mut script).await;
                }
                _ => self.load(path).await?,
            }
            step.done("");
        }

        if self.has_strided_ids {
            self.ctx.say.note(&format!("{STRIDE}. If they do, make the cluster again with {STRIDE_REMEDY}"));
        }
        Ok(())
    }

    async fn run_in_shell(&mut self, path: &Path, variables: &[(String, String)]) -> Res<()> {
        let mut shell = self.shell.take().map_or_else(|| Shell::start(self.ctx, variables), Ok)?;
        if let Some(database) = shell.run(path).await? {
            (self.database, self.shell) = (Some(database).filter(|name| !name.is_empty()), Some(shell));
        }
        Ok(())
    }

    async fn load(&mut self, path: &Path) -> Res<()> {
        let file = open_file(path).map_err(|error| {
            Fail::usage(format!("can't read {}", path.display()), error.to_string())
                .next("mount it too, and let this user read it")
        })?;
        let input: Box<dyn Read> =
            if has_ending(path, &[".gz"]) { Box::new(MultiGzDecoder::new(file)) } else { Box::new(file) };

        let ctx = self.ctx;
        let mut warnings = 0;
        let mut show = |place: &str, Warning { level, code, message }: &Warning| {
            // Notes say such things as that DROP TABLE IF EXISTS has found no table.
            warnings += u64::from(level != "Note");
            if level != "Note" && warnings <= WARNINGS_SHOWN_MAX {
                ctx.say.note(&format!("{place}: {level} {code}: {message}"));
            }
        };

        let mut script = Script::open(ctx, Slot::ALL[0], false, Output::Warnings(&mut show)).await?;
        if let Some(password) = &self.seed.root_password {
            script.become_root(password).await?;
        }
        if self.seed.birth.has_consecutive_ids {
            script.set_up("SET auto_increment_increment = 1".to_owned()).await?;
        }
        if let Some(database) = &self.database {
            script.ask(&format!("USE {}", quoted_name(database))).await?;
        }

        let loaded = script.run(input, Some(path), &mut Splitter::default()).await;
        self.look_at_ids(&mut script).await;
        drop(script);

        if warnings > WARNINGS_SHOWN_MAX {
            let more = counted(warnings - WARNINGS_SHOWN_MAX, "more warning");
            ctx.say.note(&format!("{}: {more}", path.display()));
        }
        loaded.map_err(|fail| self.with_cause(fail))
    }

    /// Finds out whether ids have been generated in steps of three. A real server only knows that of the session's own INSERTs.
    async fn look_at_ids(&mut self, script: &mut Script<'_>) {
        let mut is_above = async |query: &str, bound: u64| {
            let value = script.ask(query).await.ok().flatten();
            value.and_then(|value| value.to_string().parse::<u64>().ok()).is_some_and(|number| number > bound)
        };

        self.has_strided_ids |= is_above("SELECT @@auto_increment_increment", 1).await
            && (is_above("SHOW GLOBAL STATUS LIKE 'Generated_ids'", 0).await
                || is_above("SELECT LAST_INSERT_ID()", 0).await);
    }

    fn with_cause(&self, mut fail: Fail) -> Fail {
        if self.has_strided_ids && fail.why.contains(&NO_PARENT.to_string()) {
            fail.why = format!("{}; {STRIDE}", fail.why);
            fail.next = vec![format!("give the files the ids of a single server: {STRIDE_REMEDY}")];
        } else if fail.why.contains(&NO_TABLE.to_string()) && self.seed.shell_variables.is_none() {
            fail = fail
                .next("each file begins in the cluster's database; to name that: --set sql.database=NAME");
        }
        fail
    }
}
