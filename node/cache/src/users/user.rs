//! One user: passwords, and selectors that say what it may do.

use super::selector::{Denied, Selector};
use crate::args::{Args, is};
use crate::command::Row;
use crate::value::Blob;
use sha2::{Digest, Sha256};
use std::fmt::Write;

type Password = [u8; 32];

/// Error messages for invalid ACL rules, worded as in Redis.
pub(crate) const UNKNOWN_NAME: &str = "Unknown command or category name in ACL";
pub(crate) const SYNTAX: &str = "Syntax error";
const NO_PASSWORD: &str = "The password you are trying to remove from the user does not exist";
const NO_HASH: &str =
    "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters";

#[derive(Debug, Clone)]
pub(crate) struct User {
    pub name: Blob,
    /// The text of the setting that this user was parsed from.
    pub text: Blob,
    /// True if the user may do everything, so that nothing needs to be checked.
    pub is_unrestricted: bool,
    is_on: bool,
    /// True if every password is accepted.
    needs_no_password: bool,
    /// True if `RESTORE` must validate data from this user; `None` if no rule specifies it. Plait always
    /// validates the data, regardless of this flag.
    sanitizes: Option<bool>,
    passwords: Vec<Password>,
    /// The user's root selector, followed by the selectors given in parentheses. A single selector must allow the
    /// whole command.
    selectors: Vec<Selector>,
}

impl User {
    /// Creates a user without any rights, except for the use of all channels if `all_channels` is true.
    pub fn new(name: &[u8], all_channels: bool) -> User {
        User {
            name: name.into(),
            text: Blob::default(),
            is_unrestricted: false,
            is_on: false,
            needs_no_password: false,
            sanitizes: None,
            passwords: Vec::new(),
            selectors: vec![Selector::new(all_channels)],
        }
    }

    /// The rules of the user `default` if nobody has changed them.
    pub fn default_text(password: &str) -> Vec<u8> {
        let password = match password {
            "" => "nopass".to_owned(),
            some => format!("#{}", hex(&Sha256::digest(some).into())),
        };
        format!("on {password} ~* &* +@all").into_bytes()
    }

    /// Reads a user from its setting. Rules that this version doesn't know allow nothing.
    pub fn read(name: &[u8], text: &[u8]) -> User {
        let mut user = User::new(name, false);
        let words: Vec<&[u8]> = text.split(|byte| *byte == b' ').collect();
        for rule in join_selectors(&words).unwrap_or_default() {
            let _ = user.change(&rule, false);
        }
        let is_unrestricted = user.selectors.iter().any(Selector::is_open);
        User { text: text.into(), is_unrestricted, ..user }
    }

    /// Applies one rule of `ACL SETUSER`. If `all_channels`, new selectors start with access to all channels.
    pub fn change(&mut self, rule: &[u8], all_channels: bool) -> Result<(), &'static str> {
        let word = |word| is(rule, word);
        match rule {
            [] => {}
            _ if word("on") => self.is_on = true,
            _ if word("off") => self.is_on = false,
            _ if word("skip-sanitize-payload") => self.sanitizes = Some(false),
            _ if word("sanitize-payload") => self.sanitizes = Some(true),
            _ if word("nopass") || word("resetpass") => {
                self.needs_no_password = word("nopass");
                self.passwords.clear();
            }
            [b'>' | b'#', ..] => {
                let password = password(rule)?;
                if !self.passwords.contains(&password) {
                    self.passwords.push(password);
                }
                self.needs_no_password = false;
            }
            [b'<' | b'!', ..] => {
                let password = password(rule)?;
                let at = self.passwords.iter().position(|known| *known == password).ok_or(NO_PASSWORD)?;
                self.passwords.remove(at);
            }
            [b'(', inside @ .., b')'] => {
                let mut selector = Selector::new(all_channels);
                for rule in inside.split(u8::is_ascii_whitespace).filter(|rule| !rule.is_empty()) {
                    selector.change(rule)?;
                }
                self.selectors.push(selector);
            }
            _ if word("clearselectors") => self.selectors.truncate(1),
            _ if word("reset") => {
                let sanitizes = Some(true);
                *self = User { sanitizes, ..User::new(&self.name, all_channels) };
            }
            _ => self.selectors[0].change(rule)?,
        }
        Ok(())
    }

    /// Replaces all passwords with `password`. If it is empty, the user needs no password.
    pub fn set_password(&mut self, password: &str) {
        self.needs_no_password = password.is_empty();
        self.passwords = Vec::from_iter((!password.is_empty()).then(|| Sha256::digest(password).into()));
    }

    /// True if a client may log in with this password.
    pub fn accepts(&self, password: &[u8]) -> bool {
        let given: Password = Sha256::digest(password).into();
        // The comparison takes constant time, no matter how much of the password is right.
        let same = |known: &Password| known.iter().zip(given).fold(0, |all, (a, b)| all | (a ^ b)) == 0;
        self.is_on && (self.needs_no_password || self.passwords.iter().any(same))
    }

    /// True if clients have this user's rights without logging in.
    pub fn is_open(&self) -> bool {
        self.is_on && self.needs_no_password
    }

    pub fn has_password(&self) -> bool {
        !self.needs_no_password
    }

    /// Checks whether the user may run this command. If no selector allows it, the error comes from the selector
    /// that passed the most checks.
    pub fn check(&self, row: &'static Row, args: Args) -> Result<(), Denied> {
        let mut why = Denied::Command;
        for selector in &self.selectors {
            match selector.check(row, args) {
                Ok(()) => return Ok(()),
                Err(other) => why = why.max(other),
            }
        }
        Err(why)
    }

    /// True if one selector allows this command and also lets the user read every key.
    pub fn may_read_all(&self, row: &'static Row, args: Args) -> bool {
        self.selectors.iter().any(|selector| selector.reads_all() && selector.check(row, args).is_ok())
    }

    /// True if the user may subscribe to this channel. A pattern is allowed only if a rule names that pattern.
    pub fn may_listen(&self, channel: &[u8], is_pattern: bool) -> bool {
        self.selectors.iter().any(|selector| selector.allows_channel(channel, is_pattern))
    }

    pub fn flags(&self) -> Vec<&'static str> {
        let mut flags = vec![if self.is_on { "on" } else { "off" }];
        if self.needs_no_password {
            flags.push("nopass");
        }
        flags
            .extend(self.sanitizes.map(|yes| if yes { "sanitize-payload" } else { "skip-sanitize-payload" }));
        flags
    }

    /// Hashes of the passwords.
    pub fn passwords(&self) -> impl ExactSizeIterator<Item = String> {
        self.passwords.iter().map(hex)
    }

    /// The user's root selector, and the additional selectors.
    pub fn selectors(&self) -> (&Selector, &[Selector]) {
        self.selectors.split_first().expect("each user has one")
    }

    /// Describes this user as rules, in the format of `ACL LIST`. Applying them to a new user gives an equal
    /// user.
    pub fn describe(&self) -> Vec<u8> {
        let mut text = self.flags().join(" ").into_bytes();
        for password in self.passwords() {
            text.extend_from_slice(b" #");
            text.extend_from_slice(password.as_bytes());
        }
        let (own, others) = self.selectors();
        text.push(b' ');
        text.extend(own.describe());
        for selector in others {
            text.extend_from_slice(b" (");
            text.extend(selector.describe());
            text.push(b')');
        }
        text
    }
}

fn hex(password: &Password) -> String {
    password.iter().fold(String::with_capacity(64), |mut text, byte| {
        write!(text, "{byte:02x}").expect("a string takes everything");
        text
    })
}

/// Returns the password hash for a password rule. `>` and `<` are followed by a plain password; `#` and `!`
/// are followed by a hash.
fn password(rule: &[u8]) -> Result<Password, &'static str> {
    let (kind, rest) = rule.split_first().expect("the kind of rule was found by it");
    if matches!(kind, b'>' | b'<') {
        return Ok(Sha256::digest(rest).into());
    }
    let digit = |byte: u8| match byte {
        b'0'..=b'9' => Ok(byte - b'0'),
        b'a'..=b'f' => Ok(byte - b'a' + 10),
        _ => Err(NO_HASH),
    };
    let (pairs, _) = rest.as_chunks::<2>();
    let bytes = pairs.iter().map(|[high, low]| Ok(digit(*high)? << 4 | digit(*low)?));
    let bytes = bytes.collect::<Result<Vec<u8>, &str>>()?;
    if rest.len() == 64 { bytes.try_into().map_err(|_| NO_HASH) } else { Err(NO_HASH) }
}

/// Joins the words of each parenthesised selector into one rule. For an unclosed `(`, the error is the index
/// of the word with the `(`.
pub(crate) fn join_selectors(words: &[&[u8]]) -> Result<Vec<Blob>, usize> {
    let (mut rules, mut open): (Vec<Blob>, Option<(usize, Vec<u8>)>) = (Vec::new(), None);
    for (at, word) in words.iter().enumerate() {
        let ends = word.ends_with(b")");
        match &mut open {
            None if word.starts_with(b"(") && !ends => open = Some((at, word.to_vec())),
            None => rules.push((*word).into()),
            Some((_, rule)) => {
                rule.push(b' ');
                rule.extend_from_slice(word);
                if ends {
                    rules.push(std::mem::take(rule).into());
                    open = None;
                }
            }
        }
    }
    open.map_or(Ok(rules), |(at, _)| Err(at))
}
