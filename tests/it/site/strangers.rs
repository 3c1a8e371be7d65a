//! Another user of the machine tries each port of a site.

use super::{Site, WAIT_MAX};
use plait_tests::cluster::{Ran, run};
use plait_tests::need;
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use std::process::Command;

/// Reads from a new connection without sending anything. A server would greet, or wait for a request.
const LISTEN: &str = "exec 3<>/dev/tcp/$0/$1 && timeout 10 cat <&3";

fn as_stranger(words: &[&str]) -> Ran {
    let mut command = Command::new("setpriv");
    command.args(["--reuid", "65534", "--regid", "65534", "--clear-groups"]).args(words);
    run(command.current_dir("/"), WAIT_MAX)
}

impl Site {
    /// True for the ports that are public, or whose server asks for the site's password or its certificate.
    fn may_be_open(&self, address: SocketAddr) -> bool {
        let is_cdn = address.ip().to_string().starts_with("127.0.4.");
        match address.port().wrapping_sub(self.base) % 100 {
            _ if address.port() == 3306 => false,
            // The pages, DNS, the queue with its three nodes, and the pages of Prometheus and Jaeger.
            80 | 82 | 85 | 87..=91 => true,
            // The outgoing proxies.
            81 => !is_cdn,
            _ => false,
        }
    }

    /// Checks that all other ports are closed to another user, and that no command line has the site's password. `closed` is
    /// the least number of such ports.
    pub(super) fn keeps_strangers_out(&self, cluster: &str, closed: usize) {
        let is_root = std::fs::metadata("/proc/self").expect("a process").uid() == 0;
        if !(need::met("root", is_root, "is needed to act as another user") && need::program("setpriv")) {
            return;
        }

        let status = self.plait(&["--name", cluster, "site", "status", "--json"]).ok().json();
        let [password, url] = ["password", "url"].map(|name| status[name].as_str().expect("a text"));
        let processes = self.processes_of(cluster);
        for process in &processes {
            let words = std::fs::read_to_string(format!("/proc/{}/cmdline", process.pid)).unwrap_or_default();
            assert!(!words.contains(password), "{words}");
        }

        let sockets = run(Command::new("ss").arg("-Hltunp"), WAIT_MAX).ok().out;
        let is_ours = |line: &&str| processes.iter().any(|it| line.contains(&format!("pid={},", it.pid)));
        let mut tried = 0;
        for line in sockets.lines().filter(is_ours) {
            let address: SocketAddr =
                line.split_whitespace().nth(4).and_then(|it| it.parse().ok()).expect(line);
            assert!(address.ip().is_loopback(), "{line}");
            if self.may_be_open(address) && line.starts_with("tcp") || address.port() == self.base + 82 {
                continue;
            }

            let ran =
                as_stranger(&["bash", "-c", LISTEN, &address.ip().to_string(), &address.port().to_string()]);
            assert!(ran.code == Some(0) && ran.out.is_empty(), "{line} is open: {ran}");
            tried += 1;
        }
        assert!(tried >= closed, "only {tried} ports were tried: {sockets}");

        as_stranger(&["curl", "-fsS", "--noproxy", "*", "-o", "/dev/null", url]).ok();
    }
}
