//! Long operations that end early. [`each_step`] fails and kills each step of any operation in turn.
//!
//! The operations of a site and of a project use it in `site/scale/long.rs` and `site/project/long.rs`.

mod long;

use plait_tests::cluster::{Cluster, Process};
use plait_tests::raw::Raw;
use plait_tests::wait;
use serde_json::Value;
use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(300);

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum End {
    Failure,
    Signal(libc::c_int),
}

pub const KILL: End = End::Signal(libc::SIGKILL);

/// A command that stops when the work of one of its steps is done.
pub struct Broken<'a> {
    home: &'a Path,
    child: Child,
    end: End,
}

impl Drop for Broken<'_> {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

impl<'a> Broken<'a> {
    /// Runs the command up to its step `number`. `None` if it has fewer steps, and has succeeded.
    pub fn at(home: &'a Path, mut command: Command, number: usize, end: End) -> Option<Broken<'a>> {
        let (log, how) = (
            File::create(home.join("said")).expect("a file"),
            if end == End::Failure { "fail" } else { "stop" },
        );
        command.args(["--progress", "json"]).env("PLAIT_BREAK_STEP", format!("{number}:{how}"));
        let child =
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).spawn().expect("it starts");
        let mut broken = Broken { home, child, end };
        let status = wait::until("the command has reached the step", WAIT_MAX, || {
            let stat = fs::read_to_string(format!("/proc/{}/stat", broken.child.id())).unwrap_or_default();
            match broken.child.try_wait().expect("it is ours") {
                None if !stat.contains(") T ") => Err(broken.said()),
                status => Ok(status),
            }
        });
        let was_told = broken.said().contains("PLAIT_BREAK_STEP says so");
        assert!(status.is_none_or(|status| status.success() != was_told), "{}", broken.said());
        status.is_none_or(|status| !status.success()).then_some(broken)
    }

    fn said(&self) -> String {
        fs::read_to_string(self.home.join("said")).expect("it was made")
    }

    /// Ends the command, and waits until its operation is undone. Returns the name of the step.
    pub fn end(mut self) -> String {
        let lines =
            self.said().lines().filter_map(|line| serde_json::from_str(line).ok()).collect::<Vec<Value>>();
        let state = if self.end == End::Failure { "failed" } else { "begun" };
        let mut steps =
            lines.iter().filter(|line| line["state"] == state).filter_map(|line| line["step"].as_str());
        let step = steps.next_back().expect("it has a step").to_owned();
        if let End::Signal(signal) = self.end {
            let process = Process::of(self.child.id()).expect("it is frozen");
            [signal, libc::SIGCONT].into_iter().for_each(|signal| process.signal(signal));
            let code = self.child.wait().expect("it is ours").code();
            assert_eq!(code, (self.end != KILL).then_some(130), "{step}: {}", self.said());
        }
        assert!(!self.said().contains("NOT undone"), "{step}: {}", self.said());
        all_undone(self.home);
        step
    }
}

/// Waits until no journal has an operation with something to undo.
pub fn all_undone(home: &Path) {
    wait::until("the operation is undone", WAIT_MAX, || {
        let files =
            fs::read_dir(home.join(".operations")).expect("a directory").flatten().map(|it| it.path());
        for path in files.filter(|path| path.extension().is_some_and(|it| it == "json")) {
            let journal: Value =
                serde_json::from_slice(&fs::read(&path).unwrap_or_default()).unwrap_or_default();
            assert!(journal["not_undone"].is_null(), "{journal}");
            if !journal["running"]["undos"][0].is_null() {
                return Err(journal["running"].to_string());
            }
        }
        Ok(())
    });
}

/// Runs a command again and again. Each of its steps fails once and is killed once, and `is_sound` gets that step's name
/// afterwards. The last run succeeds. Returns the names of the steps, separated by spaces.
pub fn each_step(
    home: &Path,
    mut command: impl FnMut() -> Command,
    mut is_sound: impl FnMut(&str),
) -> String {
    let mut steps = Vec::new();
    for (number, end) in (1..).flat_map(|number| [(number, End::Failure), (number, KILL)]) {
        let Some(broken) = Broken::at(home, command(), number, end) else { break };
        let step = broken.end();
        eprintln!("step {number}, {step}, has ended by {end:?}");
        is_sound(&step);
        steps.extend((end == KILL).then_some(step));
    }
    steps.join(" ")
}

/// All nodes serve, and no fault stands.
#[track_caller]
fn is_whole(cluster: &Cluster) {
    cluster.whole();
    let status = cluster.status();
    assert!(status["faults"].as_array().is_some_and(Vec::is_empty), "{status}");
}

#[test]
fn each_signal_ends_a_drill_and_its_fault() {
    let cluster = Cluster::up("signals");
    let at = |deed, signal| {
        Broken::at(&cluster.home, cluster.command(&["drill", deed]), 1, End::Signal(signal))
            .expect("it has a step")
    };
    for (deed, signal) in [("pause", libc::SIGINT), ("kill", libc::SIGTERM), ("cut", libc::SIGHUP)] {
        let drill = at(deed, signal);
        let beside = cluster.plait(&["rotate", "--timeout", "10ms"]).refused(4);
        assert!(beside.err.contains("the drill is running"), "{beside}");
        drill.end();
        is_whole(&cluster);
    }
    cluster.plait(&["kill", "n2"]).ok();
    assert!(cluster.plait(&["drill"]).refused(6).err.contains("n2 is killed"));
}

#[test]
fn a_damaged_journal_is_reported_and_one_of_5a30c59_is_continued() {
    let cluster = Cluster::up("journal");
    fs::create_dir(cluster.home.join(".operations")).expect("a directory");
    for path in [cluster.home.join(".operations/t.json"), cluster.dir().join("run/rotation.json")] {
        fs::write(&path, "{\"settings\":{").expect("a file");
        let damaged = format!("{} is damaged", path.display());
        assert!(cluster.plait(&["rotate"]).refused(6).err.contains(&damaged));
        assert!(cluster.plait(&["status", "--json"]).out.contains(&damaged));
        fs::remove_file(path).expect("it has stayed");
    }
    let record = cluster.home.join(".backups/t/record.json");
    fs::create_dir_all(cluster.home.join(".backups/t"))
        .and_then(|()| fs::write(record, "{}"))
        .expect("a file");
    assert!(cluster.plait(&["backup", "schedule"]).refused(6).err.contains("record.json is damaged"));
    assert!(cluster.plait(&["status"]).out.contains("record.json is damaged"));

    let old = r#"{"settings":{"host.sql_connections_max":"555"},"workers":null,"program":null,"done":["n1","n2"],"out":"n3"}"#;
    fs::write(cluster.dir().join("run/rotation.json"), old).expect("a file");
    cluster.plait(&["stop", "n3"]).ok();
    let n1 = cluster.process(1).expect("it runs");
    assert_eq!(cluster.plait(&["rotate", "--json"]).ok().json()["finished"], true);
    assert!(n1.alive());
    assert_eq!(Raw::open(&cluster, 3).rows("SELECT @@max_connections"), ["555"]);
    assert!(!cluster.plait(&["status"]).ok().out.contains("rolling restart"));
}
