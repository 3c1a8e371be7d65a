//! Builds the other programs when they are first needed, if `plait` runs from cargo's target directory.
//!
//! `cargo build-cluster` leaves out `plait-chaos` and `plait-bench`, and `cargo run` also `plait-node`. Beside each program, cargo
//! writes a file `NAME.d` that lists its sources. That file tells where the checkout is, and whether a program is older than they.

use crate::fail::{Fail, Res};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The source of `plait` itself, from the root of the checkout.
const MAIN: &str = "cli/programs/src/plait.rs";

/// True if `cargo run` has started this program. The tests of its package get the same variable, but also the programs' paths.
pub fn is_run_by_cargo() -> bool {
    let is_test = std::env::vars_os().any(|(name, _)| name.to_string_lossy().contains("_BIN_EXE_plait"));
    std::env::var_os("CARGO_PKG_NAME").is_some_and(|name| name == "plait") && !is_test
}

/// The checkout from which the running program was built.
pub struct Checkout {
    root: PathBuf,
    /// The directory of the programs, such as `target/release`.
    programs: PathBuf,
}

impl Checkout {
    /// Returns `None` for a program that was installed or copied, or whose checkout is gone.
    pub fn of_this_program() -> Option<Checkout> {
        let programs = std::env::current_exe().ok()?.parent()?.to_owned();
        let main = sources(&programs.join("plait")).into_iter().find(|path| path.ends_with(MAIN))?;
        let root = main.ancestors().nth(Path::new(MAIN).components().count())?.to_owned();
        let is_cargos = programs.join("build").is_dir() && root.join("Cargo.toml").is_file();
        is_cargos.then_some(Checkout { root, programs })
    }

    /// Says why the program must be built, or `None` if it can run as it is.
    pub fn lacks(&self, name: &str) -> Option<&'static str> {
        let changed = |path: &Path| path.metadata().and_then(|facts| facts.modified()).ok();
        let program = self.programs.join(name);
        let Some(built) = changed(&program) else { return Some("is not built yet") };
        // A program of another profile may have the planted bugs, which a new build would leave out.
        let is_stale = (self.profile() == "release" || is_run_by_cargo())
            && sources(&program).iter().any(|source| changed(source).is_none_or(|at| at > built));
        is_stale.then_some("is older than its sources")
    }

    /// Builds one program, and leaves the others as they are. Cargo shows its progress on standard error.
    pub fn build(&self, name: &str) -> Res<()> {
        let words = ["build", "--profile", self.profile(), "--bin", name];
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        cargo.args(words).arg("--target-dir").arg(self.programs.parent().unwrap_or(&self.root));
        // `cargo run` sets these. A dependency that watches them would be compiled again.
        for (variable, _) in std::env::vars_os() {
            let text = variable.to_string_lossy();
            if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
                cargo.env_remove(&variable);
            }
        }
        let why = match cargo.current_dir(&self.root).stdin(Stdio::null()).stdout(std::io::stderr()).status()
        {
            Ok(status) if status.success() => return Ok(()),
            Ok(status) => format!("cargo has failed ({status})"),
            Err(e) => format!("cargo can't be run: {e}"),
        };
        Err(Fail::unfit(format!("can't build {name}"), why).next(format!(
            "build it in {}: cargo {}",
            self.root.display(),
            words.join(" ")
        )))
    }

    fn profile(&self) -> &str {
        match self.programs.file_name().and_then(|name| name.to_str()) {
            Some("debug") | None => "dev",
            Some(profile) => profile,
        }
    }
}

/// The files from which cargo has built a program. Their list is a rule for `make`: `PROGRAM: SOURCE SOURCE …`.
fn sources(program: &Path) -> Vec<PathBuf> {
    let rule = std::fs::read_to_string(program.with_extension("d")).unwrap_or_default();
    let rule = rule.lines().next().unwrap_or_default().replace("\\ ", "\0");
    rule.split(' ').skip(1).map(|path| path.replace('\0', " ").into()).collect()
}
