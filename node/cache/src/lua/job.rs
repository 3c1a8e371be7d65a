//! What the server and the interpreter say to each other.

use crate::args::Pipeline;
use crate::value::Blob;
use plait_base::Mono;
use sha1::{Digest, Sha1};

/// The flags that a library or a script can declare. Scripts in compatibility mode declare no flags.
pub(crate) const FLAGS: [&str; 5] =
    ["no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"];

/// What the interpreter wants from the server.
#[derive(Debug)]
pub(crate) enum Ask {
    /// Asks the server to run this command and return the answer. The answer is in RESP3 if `three` is true.
    Command {
        words: Pipeline,
        three: bool,
    },
    /// Return whether the user of the script may run this command.
    MayRun(Pipeline),
    Log {
        level: u8,
        text: String,
    },
    /// The script has used up its time slice and can be resumed.
    Pause,
    Done(Done),
}

/// What the server tells the interpreter.
#[derive(Debug)]
pub(crate) enum Tell {
    Begin(Job),
    Answer(Vec<u8>),
    /// The result of a permission check; `None` if the command does not exist.
    Allowed(Option<bool>),
    GoOn,
    /// The script must end with this error.
    Stop(&'static str),
    End,
}

#[derive(Debug)]
pub(crate) enum Job {
    /// Compiles a script and registers it under its name.
    Compile {
        name: String,
        code: Blob,
    },
    /// Forgets all scripts.
    Forget,
    /// Loads a library and registers its functions.
    Load {
        library: String,
        code: Blob,
    },
    Unload {
        library: String,
    },
    Run(Run),
}

/// One call of a script or a function.
#[derive(Debug)]
pub(crate) struct Run {
    /// Library of a function; `None` for a script.
    pub library: Option<String>,
    pub name: String,
    pub keys: Vec<Blob>,
    pub args: Vec<Blob>,
    /// Seed of the random numbers.
    pub seed: u64,
    /// The host's stopwatch. It decides only when the script pauses.
    pub stopwatch: fn() -> Mono,
    /// True if the client speaks RESP3.
    pub three: bool,
    /// The memory that its values may take, in bytes.
    pub spare_bytes: u64,
}

/// Result of a job.
#[derive(Debug)]
pub(crate) enum Done {
    Nothing,
    /// Why the code was refused.
    Refused(String),
    Loaded(Vec<Registered>),
    /// `bytes` is the answer for the client. `errors` lists the error codes that must still be added to the
    /// statistics.
    Answer {
        bytes: Vec<u8>,
        errors: Vec<String>,
    },
    Failed {
        text: String,
        is_counted: bool,
    },
}

impl Done {
    pub fn failed(why: String) -> Done {
        Done::Failed { text: format!("ERR {}", why.lines().next().unwrap_or_default()), is_counted: false }
    }
}

/// A function of a library.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Registered {
    pub name: String,
    pub description: Option<String>,
    pub flags: Vec<String>,
}

/// Names of libraries and functions have letters, digits and underscores only.
pub(crate) fn is_name(name: &[u8]) -> bool {
    !name.is_empty() && name.iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b'_')
}

pub(crate) fn sha1_hex(bytes: &[u8]) -> String {
    let digits =
        |byte: u8| [byte >> 4, byte & 15].map(|digit| char::from(b"0123456789abcdef"[usize::from(digit)]));
    Sha1::digest(bytes).into_iter().flat_map(digits).collect()
}

/// The error of a script whose result does not fit the memory.
pub(crate) const RESULT_TOO_LARGE: &str =
    "the result of the script is too large: it may have 1 GiB, if host.memory_bytes_max allows that";
