//! The floor of a commit: a client, and three threads that only pass messages and sync.
//!
//! They keep the promises of a cluster. The client writes to a follower, which forwards to the leader, and both sync.
//! The leader then tells that follower and the third node. The follower answers when the third node has the entry too.
//! The nodes' messages go over Unix sockets, and the two syncs run side by side.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

/// Messages between the nodes, and syncs, for each commit.
pub const MESSAGES: u8 = 6;
pub const SYNCS: u8 = 2;

/// About the size of one row of sysbench.
const MESSAGE_BYTES: usize = 256;
const BLOCK_BYTES: usize = 4096;
/// Length of a log. After the last block, the first is written again.
const BLOCKS: u64 = 1024;

/// Direct I/O needs memory that is aligned like the disk's blocks.
#[repr(align(4096))]
struct Block([u8; BLOCK_BYTES]);

/// A file without a name. Each write to it returns when the disk has the block.
struct Log {
    file: File,
    block: Box<Block>,
    appended: u64,
}

impl Log {
    /// Creates the file and fills it, as a node does, so that no later sync waits for the file system's journal.
    fn create(dir: &Path) -> io::Result<Log> {
        let path = dir.join(format!("floor-{}", std::process::id()));
        let mut plain = File::create_new(&path)?;
        let through_cache = |_| File::options().write(true).custom_flags(libc::O_DSYNC).open(&path);
        let file = plait_system::file::open_direct(&path, libc::O_DSYNC).or_else(through_cache);
        fs::remove_file(&path)?;

        plain.write_all(&vec![0; BLOCK_BYTES * BLOCKS as usize])?;
        plain.sync_all()?;
        Ok(Log { file: file?, block: Box::new(Block([0x5a; BLOCK_BYTES])), appended: 0 })
    }

    fn append(&mut self) -> io::Result<()> {
        self.file.write_all_at(&self.block.0, self.appended % BLOCKS * BLOCK_BYTES as u64)?;
        self.appended += 1;
        // On macOS, `O_DSYNC` does not reach the disk.
        if plait_system::IS_LINUX { Ok(()) } else { self.file.sync_data() }
    }
}

fn send(mut to: impl Write) -> io::Result<()> {
    to.write_all(&[0; MESSAGE_BYTES])
}

fn receive(mut from: impl Read) -> io::Result<()> {
    from.read_exact(&mut [0; MESSAGE_BYTES])
}

fn follow(client: TcpStream, leader: UnixStream, third: UnixStream, log: &mut Log) -> io::Result<()> {
    loop {
        receive(&client)?;
        send(&leader)?;

        receive(&leader)?;
        log.append()?;
        send(&leader)?;

        receive(&leader)?;
        receive(&third)?;
        send(&client)?;
    }
}

fn lead(follower: UnixStream, third: UnixStream, log: &mut Log) -> io::Result<()> {
    loop {
        receive(&follower)?;
        send(&follower)?;
        log.append()?;

        receive(&follower)?;
        send(&third)?;
        send(&follower)?;
    }
}

fn report(leader: UnixStream, follower: UnixStream) -> io::Result<()> {
    loop {
        receive(&leader)?;
        send(&follower)?;
    }
}

/// The result of one run.
pub struct Commits {
    pub count: u32,
    pub took: Duration,
}

fn commit(server: TcpStream, span: Duration) -> io::Result<Commits> {
    let began = Instant::now();
    let mut count = 0;
    loop {
        send(&server)?;
        receive(&server)?;
        count += 1;

        let took = began.elapsed();
        if took >= span {
            return Ok(Commits { count, took });
        }
    }
}

/// The two ends of a TCP connection on this machine, without Nagle's algorithm.
fn tcp_pair() -> io::Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let near = TcpStream::connect(listener.local_addr()?)?;
    let (far, _) = listener.accept()?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    Ok((near, far))
}

/// The logs of the follower and the leader.
pub struct Chain {
    logs: [Log; 2],
}

impl Chain {
    pub fn create(dir: &Path) -> io::Result<Chain> {
        Ok(Chain { logs: [Log::create(dir)?, Log::create(dir)?] })
    }

    /// Commits for the time `span`, and at least once.
    pub fn run(&mut self, span: Duration) -> io::Result<Commits> {
        let (client_to_follower, follower_to_client) = tcp_pair()?;
        let (follower_to_leader, leader_to_follower) = UnixStream::pair()?;
        let (leader_to_third, third_to_leader) = UnixStream::pair()?;
        let (third_to_follower, follower_to_third) = UnixStream::pair()?;
        let [follower_log, leader_log] = &mut self.logs;

        thread::scope(|scope| {
            let nodes = [
                scope.spawn(|| {
                    follow(follower_to_client, follower_to_leader, follower_to_third, follower_log)
                }),
                scope.spawn(|| lead(leader_to_follower, leader_to_third, leader_log)),
                scope.spawn(|| report(third_to_leader, third_to_follower)),
            ];
            let commits = commit(client_to_follower, span);

            // Each thread ends when its neighbour closes a socket. Any other error is the cause of a failure.
            for node in nodes {
                match node.join().expect("a thread of the floor does not panic") {
                    Err(error) if !is_closed(&error) => return Err(error),
                    _ => {}
                }
            }
            commits
        })
    }
}

fn is_closed(error: &io::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chain(name: &str) -> Chain {
        let dir = std::env::temp_dir().join(format!("plait-floor-{name}-{}", std::process::id()));
        fs::create_dir(&dir).unwrap();
        let chain = Chain::create(&dir).unwrap();
        fs::remove_dir(&dir).expect("the logs have no names");
        chain
    }

    #[test]
    fn each_commit_is_written_to_both_logs() {
        let mut chain = chain("both");
        let count: u32 = (0..3).map(|_| chain.run(Duration::ZERO).unwrap().count).sum();
        assert_eq!(count, 3);
        assert_eq!(chain.logs.each_ref().map(|log| log.appended), [3, 3]);
    }

    #[test]
    fn a_failed_write_ends_the_run_with_its_error() {
        for at in 0..2 {
            let mut chain = chain("failed");
            // A file that is open only for reading refuses each write, on every system.
            chain.logs[at].file = File::open("/dev/null").unwrap();
            let error = chain.run(Duration::ZERO).err().expect("no commit without both logs");
            assert_eq!(error.raw_os_error(), Some(libc::EBADF));
        }
    }
}
