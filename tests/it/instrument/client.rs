//! A client that shares no code with the probes. It stores a new row, key or file, as an application does:
//! as a user without privileges, and through the mounts.

use plait_control::ports::Block;
use plait_proto::doors::CACHE_FRONT;
use plait_tests::cluster::{Cluster, generous_scale};
use plait_tests::raw::{Raw, Told};
use plait_tests::wait;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

pub const SERVICES: [&str; 3] = ["sql", "cache", "files"];
/// False on a machine without FUSE.
pub static MOUNTED: AtomicBool = AtomicBool::new(false);
static NEXT: AtomicU64 = AtomicU64::new(0);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Got {
    /// The first attempt was confirmed at once.
    Yes,
    /// A write was confirmed after a wait, or after a refusal.
    Late,
    No,
}

/// The time within which a write must be confirmed for "Available".
fn patience() -> Duration {
    Duration::from_secs(2) * generous_scale().parse().expect("a number")
}

fn insert(port: u16) -> bool {
    Raw::try_open_as("visitor", port)
        .is_some_and(|mut raw| raw.query("INSERT INTO app.visits (note) VALUES ('a visit')") == Told::Ok)
}

fn set(port: u16) -> bool {
    let talk = || -> std::io::Result<bool> {
        let mut stream = TcpStream::connect(("127.0.0.1", port))?;
        stream.set_read_timeout(Some(patience()))?;
        write!(stream, "AUTH plait\r\nSET visit:{} yes\r\n", NEXT.fetch_add(1, Ordering::Relaxed))?;
        Ok(BufReader::new(stream).lines().nth(1).transpose()?.as_deref() == Some("+OK"))
    };
    talk().unwrap_or(false)
}

/// Another process does it, so that no file of a paused node is ever open in this one.
fn touch(path: &std::path::Path) -> bool {
    std::process::Command::new("touch").arg(path).output().is_ok_and(|output| output.status.success())
}

/// Makes one attempt in a thread of its own, which goes on if the server holds it.
fn attempt(cluster: &Cluster, service: &str, within: Duration) -> bool {
    let block = Block::new(cluster.base).expect("a block");
    let work: Vec<Box<dyn FnOnce() -> bool + Send>> = match service {
        "sql" => vec![Box::new(move || insert(block.door()))],
        "cache" => vec![Box::new(move || set(block.front(&CACHE_FRONT)))],
        // The files have no front door, so a write on any node counts.
        _ => Vec::from(["n1", "n2", "n3"].map(|node| {
            let path = format!("var/visit-{}", NEXT.fetch_add(1, Ordering::Relaxed));
            if MOUNTED.load(Ordering::Relaxed) {
                let path = cluster.dir().join("files").join(node).join(path);
                return Box::new(move || touch(&path)) as Box<dyn FnOnce() -> bool + Send>;
            }
            let mut put = cluster.command(&["files", "--node", node, "put", "-", &path]);
            put.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
            Box::new(move || put.status().is_ok_and(|status| status.success()))
        })),
    };

    let ((done, outcomes), deadline) = (mpsc::channel(), Instant::now() + within);
    for (work, done) in work.into_iter().zip(std::iter::repeat(done)) {
        std::thread::spawn(move || done.send(work()));
    }
    std::iter::from_fn(|| outcomes.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok())
        .any(|is_done| is_done)
}

/// Tries until a write is confirmed, or the patience is over.
pub fn write(cluster: &Cluster, service: &str) -> Got {
    let (began, mut attempts) = (Instant::now(), 0);
    let outcome = wait::within(patience(), || {
        attempts += 1;
        attempt(cluster, service, patience().saturating_sub(began.elapsed())).then_some(()).ok_or(())
    });
    match outcome {
        Ok(()) if attempts == 1 && began.elapsed() < patience() / 8 => Got::Yes,
        Ok(()) => Got::Late,
        Err(()) => Got::No,
    }
}
