//! The commands that use a cluster's services, or look at it.

use super::{LoadVerb, Named, ProbeVerb};
use crate::fail::{Fail, Res};
use crate::faults;
use crate::slot::{CACHE_ROLES, Slot};
use clap::{Args, Subcommand};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

const CACHE_DATABASES: u8 = 16;

#[derive(Debug, Clone, Subcommand)]
pub enum Request {
    /// Show whether the cluster serves, and the state of each node
    #[command(alias = "health")]
    Status {
        /// Repeat until Ctrl-C
        #[arg(long, short)]
        watch: bool,
        /// Pause between two updates
        #[arg(long, value_name = "SPAN", value_parser = faults::span, default_value = "1s")]
        every: Duration,
    },
    /// Explain what each fault did, and what clients noticed
    Explain {
        /// Only faults from the last SPAN, for example 10m
        #[arg(long, value_name = "SPAN", value_parser = faults::span)]
        since: Option<Duration>,
        /// Number of faults to explain, the newest ones
        #[arg(long, short = 'n', default_value_t = 3)]
        faults: usize,
    },
    /// Run SQL: plait sql "SELECT 1", plait sql n2 dump.sql, or a prompt
    #[command(aliases = ["mysql", "mariadb"], override_usage = "plait sql [OPTIONS] [NODE] [STATEMENTS | FILE]")]
    Sql(SqlArgs),
    /// Run a command of the cache: plait cache GET a, or on one node's copy: plait cache n2 GET a
    #[command(alias = "redis-cli")]
    Cache(CacheArgs),
    /// List, read and change the shared files
    Files(FilesArgs),
    /// Run a workload that checks itself
    #[command(subcommand)]
    Load(LoadVerb),
    /// Measure one guarantee: stale reads, lost updates, or lost writes of the cache
    #[command(subcommand)]
    Probe(ProbeVerb),
}

impl Request {
    /// The node that it asks, if it names one. See [`SqlArgs::meaning`] for `is_file`.
    pub fn node(&self, is_file: &dyn Fn(&Path) -> bool) -> Res<Option<Named<Slot>>> {
        Ok(match self {
            Request::Sql(args) => args.meaning(is_file)?.0,
            Request::Cache(args) => args.request()?.node,
            Request::Files(args) => args.node()?,
            _ => None,
        })
    }

    /// The spelling that a lab's checks look for. It has the command's one name, and then the node that was asked.
    pub fn plain_words(&self, typed: &[String], asked: Option<(&Named<Slot>, Slot)>) -> Vec<String> {
        let Some((first, rest)) = typed.split_first() else { return Vec::new() };
        let mut words = vec![super::name_of(first).unwrap_or(first).to_owned()];
        let mut rest = rest.to_vec();

        if let Some((named, node)) = asked {
            let is_option = |word: &str| ["--node", "--via"].contains(&word);
            let names_it = |word: &String| {
                word.split_once('=').filter(|it| is_option(it.0)).map_or(&**word, |it| it.1) == named.text()
            };
            if let Some(at) = rest.iter().position(names_it) {
                rest.drain(at - usize::from(at > 0 && is_option(&rest[at - 1]))..=at);
            }

            match self {
                Request::Cache(args) if args.request().is_ok_and(|it| it.via) => {
                    words.push("--via".to_owned())
                }
                Request::Files(_) => words.push("--node".to_owned()),
                _ => {}
            }
            words.push(node.to_string());
        }
        words.extend(rest);
        words
    }
}

#[derive(Debug, Clone, Args)]
pub struct SqlArgs {
    /// A node, `leader` or `follower` [default: the proxy]; then statements between quotes, or a file
    #[arg(value_name = "WORD")]
    operands: Vec<OsString>,
    /// The node, as an option
    #[arg(long)]
    node: Option<Named<Slot>>,
    /// Run these statements and end
    #[arg(short, long, value_name = "SQL", allow_hyphen_values = true)]
    execute: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SqlInput {
    Statements(String),
    File(PathBuf),
    /// Standard input, or a prompt.
    Stream,
}

/// True for a word such as `n7`, `node2` or `all`.
fn is_meant_as_node(word: &str) -> bool {
    let is_numbered = word.starts_with(['n', 'N']) && word.ends_with(|c: char| c.is_ascii_digit());
    is_numbered && word.chars().all(|c| c.is_alphanumeric() || c == ',')
        || ["all", "followers", "replicas"].contains(&word)
}

fn two_nodes(first: &Named<Slot>, second: &str) -> Fail {
    Fail::usage(format!("both {} and {second} are named", first.text()), "this command asks one node")
        .next("leave one of them out")
}

impl SqlArgs {
    /// Its node and its input. `is_file` says whether a file has the name of an operand.
    pub fn meaning(&self, is_file: &dyn Fn(&Path) -> bool) -> Res<(Option<Named<Slot>>, SqlInput)> {
        let (mut node, mut rest) = (self.node.clone(), &self.operands[..]);
        if let ([first, after @ ..], None) = (rest, &node) {
            let word = first.to_string_lossy();
            let is_script = after.is_empty() && self.execute.is_none() && is_file(first.as_ref());
            match word.parse() {
                Ok(_) if is_script && CACHE_ROLES.contains(&&*word) => {}
                Ok(named) => (node, rest) = (Some(named), after),
                Err(fail) if !is_script && is_meant_as_node(&word) => return Err(fail),
                Err(_) => {}
            }
        }

        let wrong = |what: String, why: &str| {
            Fail::usage(what, why)
                .next("run statements: plait sql n2 \"SELECT 1\"")
                .next("run a file: plait sql dump.sql")
        };
        let input = match (rest, &self.execute) {
            ([], None) => SqlInput::Stream,
            ([], Some(text)) => SqlInput::Statements(text.clone()),
            ([operand], None) => {
                let text = operand.to_string_lossy();
                let is_one_word = !text.contains(|c: char| c.is_whitespace() || c == ';');
                if is_file(operand.as_ref()) || is_one_word && text.contains(['.', '/']) {
                    SqlInput::File(operand.into())
                } else if is_one_word {
                    return Err(wrong(
                        format!("there is no node or file '{text}'"),
                        "a cluster has the nodes n1, n2 and n3",
                    ));
                } else if operand.to_str().is_none() {
                    return Err(wrong("the statements can't be read".to_owned(), "they are not UTF-8"));
                } else {
                    SqlInput::Statements(text.into_owned())
                }
            }
            _ => {
                let why = "it takes a node, and then one file or one text between quotes";
                return Err(wrong("`plait sql` has too many words".to_owned(), why));
            }
        };
        Ok((node, input))
    }
}

#[derive(Debug, Clone, Args)]
pub struct CacheArgs {
    /// A node, `leader` or `follower` (--via NODE: the primary that it knows), a database (-n NUMBER) and a command, all optional; or --reset-login
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<String>,
}

#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct CacheRequest<'a> {
    pub node: Option<Named<Slot>>,
    /// True if the command goes to the primary that this node knows, and not to its own copy.
    pub via: bool,
    pub database: Option<u8>,
    pub command: &'a [String],
}

fn database(number: &str) -> Res<u8> {
    number.parse().ok().filter(|number| *number < CACHE_DATABASES).ok_or_else(|| {
        let why = format!("-n needs a number from 0 to {}", CACHE_DATABASES - 1);
        Fail::usage(format!("the cache has no database `{number}`"), why)
            .next("for example: plait cache -n 1 GET key")
    })
}

impl CacheArgs {
    pub fn words(&self) -> &[String] {
        &self.words
    }

    pub fn resets_login(&self) -> bool {
        self.words == ["--reset-login"]
    }

    /// Reads a node and a database, in any order. All words from the cache's command on belong to that command, whatever
    /// they look like, which the parser can't express.
    pub fn request(&self) -> Res<CacheRequest<'_>> {
        let (mut request, mut words) = (CacheRequest::default(), &self.words[..]);
        while let Some((word, mut rest)) = words.split_first() {
            let option = ["--db", "-n", "--via", "--node"]
                .into_iter()
                .find_map(|name| Some((name, word.strip_prefix(name)?)));
            match option {
                Some((name, mut value)) => {
                    if let Some((next, after)) = rest.split_first().filter(|_| value.is_empty()) {
                        (value, rest) = (next, after);
                    }
                    let value = value.trim_start_matches('=');
                    match (name, &request.node) {
                        ("--db" | "-n", _) => request.database = Some(database(value)?),
                        (_, Some(first)) => return Err(two_nodes(first, value)),
                        (_, None) => (request.node, request.via) = (Some(value.parse()?), name == "--via"),
                    }
                }
                None if request.node.is_some() => break,
                None => match word.parse() {
                    Ok(node) => request.node = Some(node),
                    Err(fail) if is_meant_as_node(word) => return Err(fail),
                    Err(_) => break,
                },
            }
            words = rest;
        }
        Ok(CacheRequest { command: words, ..request })
    }
}

#[derive(Debug, Clone, Args)]
pub struct FilesArgs {
    /// The same as --node
    #[arg(value_name = "NODE")]
    bare: Option<Named<Slot>>,
    /// Ask this node, `leader` or `follower` [default: the first one that serves]
    #[arg(long, global = true)]
    node: Option<Named<Slot>>,
    #[command(subcommand)]
    pub verb: FilesVerb,
}

impl FilesArgs {
    pub(super) fn node(&self) -> Res<Option<Named<Slot>>> {
        match (&self.bare, &self.node) {
            (Some(first), Some(second)) => Err(two_nodes(first, second.text())),
            (bare, node) => Ok(bare.clone().or(node.clone())),
        }
    }
}

#[derive(Debug, Clone, Subcommand)]
pub enum FilesVerb {
    /// List a directory
    #[command(alias = "list")]
    Ls {
        #[arg(default_value = "/")]
        path: String,
    },
    /// Print a file
    Cat { path: String },
    /// Copy a file of this machine to the shared files ('-': standard input)
    Put { from: PathBuf, to: String },
    /// Copy a shared file to this machine
    Get {
        from: String,
        /// A file, which is replaced, or a directory, in which none is replaced [default: the present directory]
        to: Option<PathBuf>,
    },
    /// Give a file or directory another name
    Mv { from: String, to: String },
    /// Remove a file or directory
    Rm {
        path: String,
        /// Remove a directory with all that is in it
        #[arg(long, short)]
        recursive: bool,
    },
    /// Make a directory
    Mkdir {
        path: String,
        /// Make missing directories above it too
        #[arg(long, short)]
        parents: bool,
    },
    /// Show everything that is known about a file
    Stat { path: String },
    /// Show how much space the files use
    Df,
    /// Show who has locked a file
    Locks { path: String },
    /// Show how many file contents each node still has to fetch from the others
    Heal {
        /// Accepted as in GlusterFS; nodes heal by themselves, so the command only ever shows the state
        #[arg(value_parser = ["info"])]
        info: Option<String>,
    },
    /// Compare all contents on the disks of all nodes with their hashes; damaged ones are fetched again
    Scrub,
    /// In the playground: write a file
    #[command(hide = true)]
    Write {
        path: String,
        #[arg(allow_hyphen_values = true)]
        text: String,
    },
}
