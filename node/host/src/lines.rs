//! Writes lines to files, on a thread of their own. A write to a growing file may wait for the file system's journal,
//! and the thread that runs the machine must not wait.

use plait_replica::cache::Loss;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

/// Maximum number of queued lines. Further lines are dropped and counted.
const WAITING_MAX: usize = 8192;
const SPANS: Rotation = Rotation { bytes_max: 4 << 20, files_max: 2 };
const SLOW: Rotation = Rotation { bytes_max: 64 << 20, files_max: 2 };
/// The name of the slow log, beside the events.
pub const SLOW_LOG: &str = "slow.log";
const STACK_BYTES: usize = 128 << 10;

enum Message {
    /// A line for the file `events.ndjson`.
    Event(String),
    /// Rolled-back cache writes, to be listed in the file `undecided-TERM` or `discarded-TERM`.
    Loss(Loss),
    /// A line for the file `spans.ndjson`.
    Span(String),
    /// An entry of the slow log.
    Slow(String),
    /// A log line for standard error.
    Log(Vec<u8>),
    /// A flush request. It is answered once all earlier lines are written.
    Flush(SyncSender<()>),
}

/// A handle to the thread. Cloning it is cheap.
#[derive(Clone)]
pub struct Lines {
    messages: SyncSender<Message>,
    dropped: Arc<AtomicU64>,
}

/// Bounds of `events.ndjson`: the size of a file, and the number of files that are kept.
#[derive(Debug, Clone, Copy)]
pub struct Rotation {
    pub bytes_max: u64,
    pub files_max: u32,
}

impl Lines {
    /// Starts the writer thread. `events` gives the event file's path and rotation limits; with `None`, events
    /// are not written.
    pub fn start(events: Option<(&Path, Rotation)>) -> io::Result<(Lines, JoinHandle<()>)> {
        let (messages, receiver) = sync_channel(WAITING_MAX);
        let file = events.map(|(path, rotation)| Rotated::open(path, rotation)).transpose()?;
        let thread = std::thread::Builder::new()
            .name("plait-lines".into())
            .stack_size(STACK_BYTES)
            .spawn(move || write(file, receiver))?;
        Ok((Lines { messages, dropped: Arc::default() }, thread))
    }

    fn send(&self, message: Message) {
        if self.messages.try_send(message).is_err() {
            self.dropped.fetch_add(1, Relaxed);
        }
    }

    pub fn event(&self, line: String) {
        self.send(Message::Event(line));
    }

    pub fn span(&self, line: String) {
        self.send(Message::Span(line));
    }

    pub fn slow(&self, entry: String) {
        self.send(Message::Slow(entry));
    }

    pub fn loss(&self, loss: Loss) {
        self.send(Message::Loss(loss));
    }

    pub fn log(&self, bytes: Vec<u8>) {
        self.send(Message::Log(bytes));
    }

    /// Waits until all lines up to now are written.
    pub fn flush(&self) {
        let (done, written) = sync_channel(1);
        if self.messages.send(Message::Flush(done)).is_ok() {
            let _ = written.recv();
        }
    }

    pub fn dropped(&self) -> u64 {
        self.dropped.load(Relaxed)
    }
}

fn write(mut file: Option<Rotated>, messages: Receiver<Message>) {
    let (mut spans, mut slow) = (None, None);
    while let Ok(message) = messages.recv() {
        match message {
            Message::Span(line) => write_beside(file.as_ref(), &mut spans, ("spans.ndjson", SPANS), &line),
            Message::Slow(entry) => {
                // People empty this log by removing it.
                slow.take_if(|slow: &mut Rotated| !slow.path.exists());
                write_beside(file.as_ref(), &mut slow, (SLOW_LOG, SLOW), &entry);
            }
            Message::Event(line) => {
                let failed = file.as_mut().and_then(|file| file.line(&line).err());
                if let Some(error) = failed {
                    // The node continues without this file. Its latest events are still in memory.
                    to_stderr(format_args!(
                        "events.ndjson can't be written: {error}; events are kept in memory only from here on"
                    ));
                    file = None;
                }
            }
            Message::Loss(loss) => {
                if let Some(Err(error)) = file.as_ref().map(|file| write_loss(&file.path, &loss)) {
                    to_stderr(format_args!(
                        "the list of the cache's undone writes of term {} can't be written: {error}",
                        loss.term
                    ));
                }
            }
            Message::Log(bytes) => {
                let _ = io::stderr().write_all(&bytes);
            }
            Message::Flush(done) => {
                let _ = done.send(());
            }
        }
    }
}

/// Writes to a file beside the events. A line that can't be written is dropped, and the next one opens the file again.
fn write_beside(
    events: Option<&Rotated>,
    file: &mut Option<Rotated>,
    (name, rotation): (&str, Rotation),
    line: &str,
) {
    if file.is_none() {
        *file = events.and_then(|events| Rotated::open(&events.path.with_file_name(name), rotation).ok());
    }
    file.take_if(|file| file.line(line).is_err());
}

/// Lists rolled-back cache writes in a file beside `events`. The file is `undecided-TERM` at first, and is
/// replaced by `discarded-TERM` once the writes are certainly lost.
fn write_loss(events: &Path, loss: &Loss) -> io::Result<()> {
    let [undecided, discarded] =
        ["undecided", "discarded"].map(|name| events.with_file_name(format!("{name}-{}", loss.term)));
    if loss.writes > 0 {
        let mut file = fs::File::create(if loss.is_certain { &discarded } else { &undecided })?;
        file.write_all(loss.to_string().as_bytes())?;
        file.sync_all()?;
    }
    if loss.is_certain { fs::remove_file(undecided) } else { Ok(()) }
}

/// A rotating file. When full, it is renamed to `events.ndjson.1`, older files move up by one number, and the
/// oldest is replaced.
struct Rotated {
    path: PathBuf,
    rotation: Rotation,
    file: fs::File,
    bytes: u64,
}

impl Rotated {
    fn open(path: &Path, rotation: Rotation) -> io::Result<Rotated> {
        let file = fs::OpenOptions::new().create(true).append(true).open(path)?;
        let bytes = file.metadata()?.len();
        Ok(Rotated { path: path.to_owned(), rotation, file, bytes })
    }

    fn line(&mut self, line: &str) -> io::Result<()> {
        if self.bytes >= self.rotation.bytes_max {
            self.rotate()?;
        }
        self.file.write_all(format!("{line}\n").as_bytes())?;
        self.bytes += line.len() as u64 + 1;
        Ok(())
    }

    fn rotate(&mut self) -> io::Result<()> {
        let numbered = |n: u32| PathBuf::from(format!("{}.{n}", self.path.display()));
        for n in (1..self.rotation.files_max.saturating_sub(1)).rev() {
            match fs::rename(numbered(n), numbered(n + 1)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        if self.rotation.files_max > 1 {
            fs::rename(&self.path, numbered(1))?;
        } else {
            fs::remove_file(&self.path)?;
        }
        *self = Rotated::open(&self.path, self.rotation)?;
        Ok(())
    }
}

/// Prints a line. Unlike `eprintln!`, it does not panic if the standard error is a file on a full disk.
pub(crate) fn to_stderr(line: std::fmt::Arguments<'_>) {
    let _ = writeln!(io::stderr(), "{line}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_lines_stay_and_the_files_are_bounded() {
        let dir = crate::scratch::Scratch::new("lines");
        let path = dir.path().join("events.ndjson");
        let (lines, thread) = Lines::start(Some((&path, Rotation { bytes_max: 100, files_max: 3 }))).unwrap();
        for n in 0..100 {
            lines.event(format!("line {n:04}"));
        }
        lines.flush();
        drop(lines);
        thread.join().unwrap();
        let mut names: Vec<String> = fs::read_dir(dir.path())
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        assert_eq!(names, ["events.ndjson", "events.ndjson.1", "events.ndjson.2"]);
        let text: String = ["events.ndjson.2", "events.ndjson.1", "events.ndjson"]
            .map(|name| fs::read_to_string(dir.path().join(name)).unwrap())
            .concat();
        assert!(text.ends_with("line 0099\n"));
        let kept: Vec<&str> = text.lines().collect();
        assert!(kept.len() < 100 && kept.windows(2).all(|pair| pair[0] < pair[1]), "{kept:?}");
    }
}
