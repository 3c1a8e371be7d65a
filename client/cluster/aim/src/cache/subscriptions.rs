//! The subscriptions of a connection. They decide where an answer ends, and which frames are messages.

use super::parts;
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct Subscriptions {
    /// Each has its family, which is the `p` or `s` before `subscribe`, and its channel or pattern.
    all: BTreeSet<(Vec<u8>, Vec<u8>)>,
    /// In RESP2, a message is an ordinary array.
    is_resp2: bool,
}

/// The family of a command or of its confirmation, and whether it subscribes.
fn family(word: &[u8]) -> Option<(Vec<u8>, bool)> {
    let word = word.to_ascii_lowercase();
    let front = word.strip_suffix(b"subscribe")?;
    Some(front.strip_suffix(b"un").map_or((front.to_vec(), true), |family| (family.to_vec(), false)))
}

impl Subscriptions {
    /// The number of frames that confirm this command, unless it fails.
    pub fn confirmations(&self, words: &[&[u8]]) -> usize {
        match family(words[0]) {
            Some((family, false)) if words.len() == 1 => {
                self.all.iter().filter(|(own, _)| *own == family).count().max(1)
            }
            Some(_) => words.len() - 1,
            None => 0,
        }
    }

    /// Takes a frame in. Returns false if it is no confirmation.
    pub fn confirm(&mut self, frame: &[u8]) -> bool {
        let mut texts = parts(frame).skip(1).map(|(_, text)| text);
        let Some(((family, subscribes), channel)) = texts.next().and_then(family).zip(texts.next()) else {
            return false;
        };
        self.is_resp2 = frame[0] == b'*';
        if subscribes {
            self.all.insert((family, channel.to_vec()));
        } else {
            self.all.remove(&(family, channel.to_vec()));
        }
        true
    }

    /// True if the server has sent this frame unasked.
    pub fn is_message(&self, frame: &[u8]) -> bool {
        frame[0] == b'>'
            || self.is_resp2
                && !self.all.is_empty()
                && parts(frame).nth(1).is_some_and(|(_, word)| word.ends_with(b"message"))
    }
}
