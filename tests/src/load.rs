//! A `plait load` that runs beside a test until the test ends it. The test waits for its confirmed writes, not for a time.

use crate::cluster::{Cluster, Ran, Running};
use crate::wait;
use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::sync::{Arc, Mutex};
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(180);

pub struct Load {
    /// `None` once it has ended.
    running: Option<Running>,
    progress: Arc<Mutex<Progress>>,
}

/// The newest line of progress, which the load prints four times a second.
#[derive(Default, Clone)]
struct Progress {
    lines: u64,
    confirmed: u64,
    text: String,
}

impl Load {
    /// Starts a workload, and returns when it has confirmed writes.
    pub fn begin(cluster: &Cluster, workload: &str) -> Load {
        let mut words = vec!["load", workload, "--for", "1h", "--json", "--progress", "json"];
        if workload != "shop" {
            words.extend(["--clients", "6"]);
        }

        Load::watch(cluster.begin(&words))
    }

    /// Like [`Load::begin`], for a load that was started with `--json --progress json`.
    pub fn watch(mut running: Running) -> Load {
        let lines = BufReader::new(running.take_errors()).lines().map_while(Result::ok);

        let progress = Arc::new(Mutex::new(Progress::default()));
        let noted = progress.clone();
        std::thread::spawn(move || lines.for_each(|line| noted.lock().expect("no panic").note(line)));

        let load = Load { running: Some(running), progress };
        load.confirms(100);
        load
    }

    /// Number of confirmed writes, as last reported.
    pub fn confirmed(&self) -> u64 {
        self.progress().confirmed
    }

    /// Waits until at least `count` writes were confirmed after this call began.
    #[track_caller]
    pub fn confirms(&self, count: u64) {
        let seen = self.progress().lines;
        let before = self.until("the load reports", |now| now.lines > seen).confirmed;
        self.until("the load goes on", |now| now.confirmed >= before + count);
    }

    /// Ends the load as Ctrl-C does, and waits for its verdict.
    pub fn end(mut self) -> Ran {
        let running = self.running.take().expect("it ends only once");
        running.process().inspect(|process| process.signal(libc::SIGINT));
        running.end(WAIT_MAX)
    }

    /// Ends the load, and checks that its verdict is *valid*.
    #[track_caller]
    pub fn valid(self) -> Value {
        let ran = self.end();
        let verdict = ran.json();
        assert_eq!((ran.code, verdict["verdict"].as_str()), (Some(0), Some("valid")), "{ran}");
        assert_eq!(verdict["violations"], Value::Array(vec![]), "{ran}");
        verdict
    }

    fn progress(&self) -> Progress {
        self.progress.lock().expect("no panic").clone()
    }

    #[track_caller]
    fn until(&self, what: &str, holds: impl Fn(&Progress) -> bool) -> Progress {
        wait::until(what, WAIT_MAX, || {
            let now = self.progress();
            if holds(&now) { Ok(now) } else { Err(now.text) }
        })
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        if let Some(running) = self.running.take() {
            let _killed = running.end(Duration::ZERO);
        }
    }
}

impl Progress {
    fn note(&mut self, line: String) {
        let step: Value = serde_json::from_str(&line).unwrap_or_default();
        if let Some(confirmed) = step["figures"]["yes"].as_u64() {
            self.lines += 1;
            self.confirmed = confirmed;
        }
        self.text = line;
    }
}
