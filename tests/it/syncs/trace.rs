//! Parses the output of strace into the calls that matter for durability.

use std::path::Path;

/// With these options, strace prints each call as one line when it returns, with the paths of its descriptors. The
/// thread goes on only after that, so a cause is always printed before its effect.
pub const OPTIONS: [&str; 7] = [
    "-fy",
    "-qq",
    "--seccomp-bpf",
    "--string-limit=8192",
    "--signal=none",
    "--status=successful,failed",
    "--trace=/^(open|mkdir|rename|unlink|p?write|send|ftruncate|fallocate|f(data)?sync)",
];

/// Eight bytes that are in one write of a client, and in its acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Marker {
    pub number: u32,
    /// True if a pack must have it too, and not only the log.
    pub is_in_pack: bool,
}

impl std::fmt::Display for Marker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "@{}{:03}", if self.is_in_pack { "pack" } else { "only" }, self.number)
    }
}

fn markers(line: &str) -> Vec<Marker> {
    let parse = |text: &str| {
        let marker = Marker { number: text.get(4..7)?.parse().ok()?, is_in_pack: text.starts_with("pack") };
        text.starts_with(&marker.to_string()[1..]).then_some(marker)
    };
    line.split('@').filter_map(parse).collect()
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Creates a file or a directory, unless it exists.
    Create,
    Write(Vec<Marker>),
    Rename {
        from: String,
    },
    Remove,
    Sync,
    /// A sync that strace has made fail.
    FailedSync,
    /// Sends an answer with this marker to a client.
    Acknowledge(Marker),
    /// Reports that the checkpoint of this generation is complete.
    ReportCheckpoint(usize),
}

#[derive(Debug, Clone)]
pub struct Call {
    pub thread: u32,
    pub action: Action,
    /// Relative to the data directory, which is `.` itself. Empty for a socket.
    pub path: String,
}

pub fn parse(trace: &str, data: &Path) -> Vec<Call> {
    trace.lines().filter_map(|line| parse_line(line, data)).collect()
}

fn between<'a>(text: &'a str, before: &str, after: char) -> Option<&'a str> {
    text.split_once(before)?.1.split(after).next()
}

/// Parses a line like `71 fsync(5</data/identity>) = 0`.
fn parse_line(line: &str, data: &Path) -> Option<Call> {
    let (thread, rest) = line.split_once(' ')?;
    let (name, rest) = rest.trim_start().split_once('(')?;
    let (arguments, result) = rest.rsplit_once(" = ")?;

    let descriptor = between(arguments, "<", '>').unwrap_or_default();
    let relative = |path: &Path| match path.strip_prefix(data).ok()?.to_str()? {
        "" => Some(".".to_owned()),
        path => Some(path.to_owned()),
    };
    let opened = relative(Path::new(descriptor));
    let named = |n: usize| relative(&Path::new(descriptor).join(arguments.split('"').nth(2 * n + 1)?));

    let (action, path) = match name {
        _ if result.contains("INJECTED") => (Action::FailedSync, opened?),
        _ if result.starts_with('-') => return None,
        "fsync" | "fdatasync" => (Action::Sync, opened?),
        "open" | "openat" if !arguments.contains("O_CREAT") => return None,
        "open" | "openat" | "mkdir" | "mkdirat" => (Action::Create, named(0)?),
        "rename" | "renameat" | "renameat2" => (Action::Rename { from: named(0)? }, named(1)?),
        "unlink" | "unlinkat" => (Action::Remove, named(0)?),
        _ if descriptor.starts_with("socket:") => {
            (Action::Acknowledge(markers(arguments).pop()?), String::new())
        }
        _ if descriptor.ends_with("events.ndjson") => {
            let event = arguments.split("\\n").find(|event| event.contains("checkpoint_done"))?;
            let generation = between(event, r#"generation\":\""#, '\\')?;
            (Action::ReportCheckpoint(generation.parse().ok()?), opened?)
        }
        _ => (Action::Write(markers(arguments)), opened?),
    };
    Some(Call { thread: thread.parse().ok()?, action, path })
}
