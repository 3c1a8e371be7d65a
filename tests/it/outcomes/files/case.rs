//! One write to the shared files: how it is sent, what its client hears, and which trees that allows.

use super::tree::{self, Tree};
use super::writes::{LARGE, Place, SMALL, Write, content};
use crate::outcomes::NODES;
use crate::outcomes::law::{self, Outcome};
use plait_tests::cluster::Cluster;
use std::fmt::{self, Display};
use std::fs;
use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The errors that say that nothing was done, with their names. Any other error leaves the outcome unknown.
const REFUSALS_OF_CALLS: [(i32, &str); 7] = [
    (libc::ENOSPC, "ENOSPC"),
    (libc::EROFS, "EROFS"),
    (libc::EEXIST, "EEXIST"),
    (libc::EISDIR, "EISDIR"),
    (libc::ENOENT, "ENOENT"),
    (libc::ENAMETOOLONG, "ENAMETOOLONG"),
    (libc::ENOTCONN, "ENOTCONN"),
];

/// The same errors in the words of `plait files`.
const REFUSALS_OF_COMMANDS: [(&str, &str); 6] = [
    ("no space left", "ENOSPC"),
    ("can be written", "EROFS"),
    ("exists already", "EEXIST"),
    ("no such file", "ENOENT"),
    ("name is too long", "ENAMETOOLONG"),
    ("cut off", "ENOTCONN"),
];

static CASES: AtomicUsize = AtomicUsize::new(0);

pub fn mount(cluster: &Cluster, node: u8) -> PathBuf {
    cluster.dir().join(format!("files/n{node}"))
}

/// A case has a directory of its own, so cases can run at the same time.
pub struct Case {
    write: &'static Write,
    node: u8,
    /// Relative to the root of the shared files.
    directory: String,
    new_name: String,
    place: Place,
}

impl Case {
    pub fn prepare(cluster: &Cluster, node: u8, write: &'static Write, new_name: String) -> Case {
        let directory = format!("var/{}", CASES.fetch_add(1, Ordering::Relaxed));
        let path = mount(cluster, node).join(&directory);
        tree::create_initial(&path).expect("the mount takes writes");

        let place = Place::open(path, &new_name);
        Case { write, node, directory, new_name, place }
    }

    pub fn send(mut self, cluster: &Cluster) -> Attempt {
        let outcome = match self.write.command {
            Some(command) => self.run_command(cluster, command),
            None => outcome_of_calls((self.write.calls)(&mut self.place)),
        };
        Attempt { case: self, outcome }
    }

    fn run_command(&self, cluster: &Cluster, command: &str) -> Outcome {
        let local_file = |bytes: usize| {
            let path = cluster.home.join(self.directory.replace('/', "-"));
            fs::write(&path, content(bytes)).expect("a local file");
            path.display().to_string()
        };
        let argument = |word: &str| match (word, word.strip_prefix("./")) {
            ("SMALL", _) => local_file(SMALL),
            ("LARGE", _) => local_file(LARGE),
            ("NEW", _) => format!("{}/{}", self.directory, self.new_name),
            (_, Some(name)) => format!("{}/{name}", self.directory),
            (word, None) => word.to_owned(),
        };

        let arguments: Vec<String> = command.split(' ').map(argument).collect();
        let node = format!("n{}", self.node);
        let mut words = vec!["files", "--node", &node];
        words.extend(arguments.iter().map(String::as_str));

        let ran = cluster.plait(&words);
        if ran.code == Some(0) {
            return Outcome::Acknowledged;
        }
        match REFUSALS_OF_COMMANDS.iter().find(|(words, _)| ran.err.contains(words)) {
            Some((_, name)) => Outcome::Refused((*name).to_owned()),
            None => Outcome::Unknown,
        }
    }
}

fn outcome_of_calls(result: io::Result<()>) -> Outcome {
    let Err(error) = result else { return Outcome::Acknowledged };
    match REFUSALS_OF_CALLS.iter().find(|(number, _)| error.raw_os_error() == Some(*number)) {
        Some((_, name)) => Outcome::Refused((*name).to_owned()),
        None => Outcome::Unknown,
    }
}

/// A case whose write has returned.
pub struct Attempt {
    case: Case,
    pub outcome: Outcome,
}

impl Attempt {
    /// Checks that each node's mount shows what the client has heard.
    pub fn check(&self, cluster: &Cluster) -> Result<(), String> {
        let stored = NODES.map(|node| tree::read(&mount(cluster, node).join(&self.case.directory)));
        law::check_stored(&stored, &self.allowed(cluster))
    }

    /// Repeats the write on the local disk, unless it was refused.
    fn allowed(&self, cluster: &Cluster) -> Vec<Tree> {
        let model = cluster.home.join("model").join(&self.case.directory);
        tree::create_initial(&model).expect("a local directory");
        let before = tree::read(&model);

        if !matches!(self.outcome, Outcome::Refused(_)) {
            let mut place = Place::open(model.clone(), &self.case.new_name);
            if (self.case.write.calls)(&mut place).is_err() {
                return vec![before];
            }
        }
        self.outcome.allows(before, tree::read(&model))
    }
}

impl Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Case { write, node, directory, .. } = &self.case;
        write!(f, "{} in {directory} on n{node}: {}", write.name, self.outcome)
    }
}
