//! A selector: a set of commands, and the keys and channels that they may use. A command is allowed if a
//! single selector allows the command together with all its keys and channels.

use super::commands::Commands;
use super::user::{SYNTAX, UNKNOWN_NAME};
use crate::args::{Args, is};
use crate::catalog::{self, access, find_keys};
use crate::command::{Row, flag};
use crate::glob;
use crate::value::Blob;

const KEYS_ARE_ALL: &str = "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have \
                            any effect. Try 'resetkeys' to start with an empty list of patterns";
const CHANNELS_ARE_ALL: &str = "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does \
                                not have any effect. Try 'resetchannels' to start with an empty list of channels";

/// The part of a command that is not allowed. The number is the position of the key or channel among the
/// arguments; the command name has position 0.
/// The variants are in the order of the checks, so the greatest value comes from the selector that passed the
/// most checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Denied {
    Command,
    Key(usize),
    Channel(usize),
}

#[derive(Debug, Clone)]
pub(crate) struct Selector {
    commands: Commands,
    keys: Keys,
    channels: Channels,
}

#[derive(Debug, Clone)]
enum Keys {
    All,
    Some(Vec<KeyPattern>),
}

#[derive(Debug, Clone)]
enum Channels {
    All,
    Some(Vec<Blob>),
}

#[derive(Debug, Clone)]
struct KeyPattern {
    pattern: Blob,
    reads: bool,
    writes: bool,
}

impl Selector {
    pub fn new(all_channels: bool) -> Selector {
        Selector {
            commands: Commands::none(),
            keys: Keys::Some(Vec::new()),
            channels: if all_channels { Channels::All } else { Channels::Some(Vec::new()) },
        }
    }

    /// True if everything is allowed.
    pub fn is_open(&self) -> bool {
        self.commands.is_all() && matches!((&self.keys, &self.channels), (Keys::All, Channels::All))
    }

    pub fn change(&mut self, rule: &[u8]) -> Result<(), &'static str> {
        let word = |word| is(rule, word);
        match rule {
            _ if word("allkeys") || word("~*") => self.keys = Keys::All,
            _ if word("resetkeys") => self.keys = Keys::Some(Vec::new()),
            _ if word("allchannels") || word("&*") => self.channels = Channels::All,
            _ if word("resetchannels") => self.channels = Channels::Some(Vec::new()),
            _ if word("allcommands") || word("+@all") => self.commands = Commands::all(),
            _ if word("nocommands") || word("-@all") => self.commands = Commands::none(),
            [b'~' | b'%', ..] => {
                let Keys::Some(patterns) = &mut self.keys else { return Err(KEYS_ARE_ALL) };
                let new = KeyPattern::read(rule)?;
                match patterns.iter_mut().find(|known| known.pattern == new.pattern) {
                    Some(known) => {
                        (known.reads, known.writes) = (known.reads | new.reads, known.writes | new.writes)
                    }
                    None => patterns.push(new),
                }
            }
            [b'&', pattern @ ..] => {
                let Channels::Some(patterns) = &mut self.channels else { return Err(CHANNELS_ARE_ALL) };
                let pattern = without_spaces(pattern)?;
                if !patterns.contains(&pattern) {
                    patterns.push(pattern);
                }
            }
            [sign @ (b'+' | b'-'), name @ ..] => {
                let name = std::str::from_utf8(name).map_err(|_| UNKNOWN_NAME)?;
                self.commands.change(&name.to_ascii_lowercase(), *sign == b'+')?;
            }
            _ => return Err(SYNTAX),
        }
        Ok(())
    }

    pub fn check(&self, row: &'static Row, args: Args) -> Result<(), Denied> {
        if !row.has(flag::NO_AUTH) && !self.commands.allows(row, args) {
            return Err(Denied::Command);
        }
        if let Keys::Some(patterns) = &self.keys
            && !catalog::of(row).keys.is_empty()
        {
            let allowed =
                |at: usize, access| patterns.iter().any(|pattern| pattern.allows(&args[at], access));
            if let Some(key) = find_keys(row, args).into_iter().find(|key| !allowed(key.at, key.access)) {
                return Err(Denied::Key(key.at));
            }
        }
        let (channels, are_patterns) = match row.name {
            _ if !row.has(flag::PUBSUB) => return Ok(()),
            "publish" | "spublish" => (1..2, false),
            "subscribe" | "ssubscribe" => (1..args.len(), false),
            "psubscribe" => (1..args.len(), true),
            _ => return Ok(()),
        };
        let mut channels = channels;
        match channels.find(|at| !self.allows_channel(&args[*at], are_patterns)) {
            Some(at) => Err(Denied::Channel(at)),
            None => Ok(()),
        }
    }

    pub fn allows_channel(&self, channel: &[u8], is_pattern: bool) -> bool {
        let Channels::Some(patterns) = &self.channels else { return true };
        patterns.iter().any(|known| match is_pattern {
            true => **known == *channel,
            false => glob::matches(known, channel),
        })
    }

    /// True if the selector lets its user read every key.
    pub fn reads_all(&self) -> bool {
        match &self.keys {
            Keys::All => true,
            Keys::Some(patterns) => patterns.iter().any(|known| known.reads && *known.pattern == *b"*"),
        }
    }

    pub fn describe_commands(&self) -> String {
        self.commands.describe()
    }

    pub fn describe_keys(&self) -> Vec<u8> {
        match &self.keys {
            Keys::All => b"~*".to_vec(),
            Keys::Some(patterns) => patterns.iter().map(KeyPattern::describe).collect::<Vec<_>>().join(&b' '),
        }
    }

    pub fn describe_channels(&self) -> Vec<u8> {
        match &self.channels {
            Channels::All => b"&*".to_vec(),
            Channels::Some(patterns) => {
                patterns.iter().map(|pattern| [b"&", &pattern[..]].concat()).collect::<Vec<_>>().join(&b' ')
            }
        }
    }

    /// Describes this selector as rules. Applying them to a new selector gives an equal selector.
    pub fn describe(&self) -> Vec<u8> {
        let reset: &[u8] = if matches!(self.channels, Channels::All) { b"" } else { b"resetchannels" };
        let parts = [
            self.describe_keys(),
            reset.to_vec(),
            self.describe_channels(),
            self.describe_commands().into_bytes(),
        ];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(&b' ')
    }
}

impl KeyPattern {
    /// Reads `~pattern`, or `%R~pattern`, `%W~pattern` or `%RW~pattern`.
    fn read(rule: &[u8]) -> Result<KeyPattern, &'static str> {
        let tilde = rule.iter().position(|byte| *byte == b'~').ok_or(SYNTAX)?;
        let (reads, writes) = match rule[..tilde].to_ascii_uppercase().as_slice() {
            b"" | b"%RW" | b"%WR" => (true, true),
            b"%R" => (true, false),
            b"%W" => (false, true),
            _ => return Err(SYNTAX),
        };
        Ok(KeyPattern { pattern: without_spaces(&rule[tilde + 1..])?, reads, writes })
    }

    fn allows(&self, key: &[u8], used: u16) -> bool {
        let reads = used & access::ACCESS != 0;
        let writes = used & (access::INSERT | access::DELETE | access::UPDATE) != 0;
        (self.reads || !reads) && (self.writes || !writes) && glob::matches(&self.pattern, key)
    }

    fn describe(&self) -> Vec<u8> {
        let kind: &[u8] = match (self.reads, self.writes) {
            (true, false) => b"%R~",
            (false, true) => b"%W~",
            _ => b"~",
        };
        [kind, &self.pattern].concat()
    }
}

/// Refuses text with spaces, which would make the user's rule text ambiguous.
pub(crate) fn without_spaces(text: &[u8]) -> Result<Blob, &'static str> {
    let is_plain = |byte: &u8| !byte.is_ascii_whitespace() && !matches!(byte, 0 | 11);
    if text.iter().all(is_plain) { Ok(text.into()) } else { Err(SYNTAX) }
}
