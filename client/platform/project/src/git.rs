//! The project's repository, through the program `git`.
//!
//! Invariant: a branch is only made, or moved forward. The index and the files of a working tree change only in such a
//! move of its own branch, and only if it has no uncommitted change.

use crate::rules::refusal;
use plait_control::fail::{Fail, Res};
use plait_control::home;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

pub struct Git {
    pub top: PathBuf,
}

fn command(dir: &Path) -> Command {
    let mut git = Command::new("git");
    // A hook of Git that runs `plait` has these set for its own repository.
    ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"].iter().for_each(|name| _ = git.env_remove(name));
    git.arg("-C")
        .arg(dir)
        .args(["--no-optional-locks", "-c", "core.hooksPath=/dev/null"])
        .stdin(Stdio::null());
    git
}

fn output(git: &mut Command) -> Res<Output> {
    git.output().map_err(|e| {
        Fail::unfit("can't run git", e.to_string()).next(plait_control::distribution::advice("git"))
    })
}

fn run(git: &mut Command) -> Res<String> {
    let Output { status, stdout, stderr } = output(git)?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim_end_matches('\n').to_owned();
    match status.success() {
        true => Ok(text(&stdout)),
        false => Err(Fail::state("git has failed", text(&stderr)).next("look at the repository: git status")),
    }
}

fn head(branch: &str) -> String {
    format!("refs/heads/{branch}")
}

impl Git {
    pub fn find(dir: &Path) -> Res<Git> {
        let found = output(command(dir).args(["rev-parse", "--show-toplevel"]))?;
        match String::from_utf8(found.stdout).ok().filter(|_| found.status.success()) {
            Some(top) => Ok(Git { top: top.trim_end_matches('\n').into() }),
            None => Err(Fail::usage(
                format!("{} is no project", dir.display()),
                String::from_utf8_lossy(&found.stderr).trim(),
            )
            .next("go into the project's repository, or name it: --project DIR")
            .next("make one with the demonstration shop: plait project init DIR")),
        }
    }

    /// Makes a repository with one commit of all files, on this branch.
    pub fn init(dir: &Path, branch: &str, message: &str) -> Res<Git> {
        let git = Git { top: dir.to_owned() };
        git.ask(&["init", "--quiet", "--initial-branch", branch])
            .and_then(|_| git.ask(&["add", "--force", "."]))?;
        let author =
            ["-c", "user.name=plait", "-c", "user.email=plait@localhost", "-c", "commit.gpgsign=false"];
        git.ask(&[&author[..], &["commit", "--quiet", "--message", message]].concat()).map(|_| git)
    }

    fn ask(&self, words: &[&str]) -> Res<String> {
        run(command(&self.top).args(words))
    }

    pub fn check_name(&self, branch: &str) -> Res<()> {
        if !branch.starts_with('-')
            && branch != "HEAD"
            && self.ask(&["check-ref-format", &head(branch)]).is_ok()
        {
            return Ok(());
        }
        Err(Fail::usage(
            format!("'{branch}' can't name an environment"),
            "Git allows no branch with this name",
        )
        .next("choose a name such as new-cart"))
    }

    /// The branch that is checked out.
    pub fn branch(&self) -> Option<String> {
        Some(self.ask(&["symbolic-ref", "--quiet", "HEAD"]).ok()?.strip_prefix("refs/heads/")?.to_owned())
    }

    fn commit_of(&self, name: &str) -> Option<String> {
        self.ask(&["rev-parse", "--verify", "--quiet", &format!("{name}^{{commit}}")]).ok()
    }

    pub fn tip(&self, branch: &str) -> Option<String> {
        self.commit_of(&head(branch))
    }

    /// The newest commit of this branch at `origin`.
    pub fn remote_tip(&self, branch: &str) -> Option<String> {
        self.commit_of(&format!("refs/remotes/origin/{branch}"))
    }

    pub fn checked_out(&self) -> Res<String> {
        let none = || {
            Fail::state("the project has no commit", "only commits are deployed")
                .next("git add . && git commit")
        };
        self.commit_of("HEAD").ok_or_else(none)
    }

    pub fn tree(&self, commit: &str) -> Res<String> {
        self.ask(&["rev-parse", "--verify", &format!("{commit}^{{tree}}")])
    }

    /// True if `commit` is `later`, or in its history.
    pub fn is_in(&self, commit: &str, later: &str) -> bool {
        self.ask(&["merge-base", "--is-ancestor", commit, later]).is_ok()
    }

    /// The working tree that has this branch checked out, and true if a tracked file in it has changed.
    pub fn working_tree(&self, branch: &str) -> Res<Option<(PathBuf, bool)>> {
        let all = self.ask(&["for-each-ref", "--format=%(refname) %(worktreepath)", &head(branch)])?;
        let own = all.lines().find_map(|line| line.strip_prefix(&format!("{} ", head(branch))));
        let Some(dir) = own.map(Path::new).filter(|dir| dir.is_dir()) else { return Ok(None) };
        let changes = run(command(dir).args(["status", "--porcelain", "--untracked-files=no"]))?;
        Ok(Some((dir.to_owned(), !changes.is_empty())))
    }

    /// Fails unless a branch can be moved forward to a commit of the branch `from`.
    pub fn may_advance(&self, branch: &str, from: &str, commit: &str) -> Res<()> {
        let what = format!("{branch} is not moved");
        match (self.tip(branch), self.working_tree(branch)?) {
            (Some(tip), _) if tip == commit => Ok(()),
            (Some(tip), _) if !self.is_in(&tip, commit) => Err(refusal(
                what,
                format!("it has commits that {from} lacks, and Plait only moves a branch forward"),
            )
            .next(format!("bring them in: git switch {from} && git merge {branch}"))),
            (_, Some((dir, true))) => Err(refusal(
                what,
                format!("it is checked out in {}, with uncommitted changes", dir.display()),
            )
            .next("commit or stash them, or switch to another branch")),
            _ => Ok(()),
        }
    }

    /// Makes a branch, or moves it forward.
    pub fn advance(&self, branch: &str, from: &str, commit: &str) -> Res<()> {
        let tip = self.tip(branch).unwrap_or_default();
        self.may_advance(branch, from, commit)?;
        match self.working_tree(branch)? {
            _ if tip == commit => Ok(()),
            Some((dir, _)) => {
                run(command(&dir).args(["merge", "--ff-only", "--no-overwrite-ignore", "--quiet", commit]))
                    .map(drop)
            }
            None => self
                .ask(&["update-ref", "-m", &format!("plait: from {from}"), &head(branch), commit, &tip])
                .map(drop),
        }
    }

    /// Writes the files of a commit into a new directory, with those of its submodules. It uses an index of its own.
    pub fn export(&self, commit: &str, dir: &Path) -> Res<()> {
        home::remove_tree(dir).and_then(|()| self.write_files(commit, dir, &dir.with_extension("index")))
    }

    fn write_files(&self, commit: &str, dir: &Path, index: &Path) -> Res<()> {
        home::remove(index).and_then(|()| home::make_dir(dir))?;
        let git = || {
            let mut git = command(&self.top);
            let settings = ["core.autocrlf=false", "core.sparseCheckout=false", "core.splitIndex=false"];
            git.env("GIT_INDEX_FILE", index).args(settings.iter().flat_map(|setting| ["-c", setting]));
            git
        };
        run(git().args(["read-tree", commit]))?;
        run(git().args(["checkout-index", "--all", &format!("--prefix={}/", dir.display())]))?;
        let entries = run(git().args(["ls-files", "--stage", "-z"]))?;
        for entry in entries.split('\0').filter_map(|entry| entry.strip_prefix("160000 ")) {
            let Some((id, path)) = entry.split_once(" 0\t") else { continue };
            let module = Git { top: self.top.join(path) };
            if !module.top.join(".git").exists() || module.commit_of(id).is_none() {
                let why =
                    format!("{} lacks the commit {id:.7}, and Plait fetches nothing", module.top.display());
                return Err(Fail::state(format!("the submodule {path} is missing"), why)
                    .next("fetch it: git submodule update --init --recursive"));
            }
            module.write_files(id, &dir.join(path), index)?;
        }
        home::remove(index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn a_submodule_is_exported_as_committed_or_named_as_missing() {
        if !plait_tests::need::program("git") {
            return;
        }

        let dir = std::env::temp_dir().join(format!("plait submodule {}", std::process::id()));
        let (top, out) = (dir.join("project"), dir.join("out"));
        let module = top.join("a theme");
        fs::create_dir_all(&module).and_then(|()| fs::write(module.join("a.css"), "old")).expect("a file");
        Git::init(&module, "main", "a theme").expect("a repository");
        let git = Git::init(&top, "main", "a project").expect("a repository");
        fs::write(module.join("a.css"), "uncommitted").expect("a file");

        git.export("HEAD", &out).expect("all is there");
        assert_eq!(fs::read_to_string(out.join("a theme/a.css")).ok().as_deref(), Some("old"));
        fs::remove_dir_all(module.join(".git")).expect("it is there");
        let fail = git.export("HEAD", &out).expect_err("a part is missing");
        assert_eq!(fail.what, "the submodule a theme is missing");
        fs::remove_dir_all(dir).expect("it is there");
    }
}
