//! Finds the end of an answer in RESP2 or RESP3, without building its value.

use super::{Error, number};

/// The search for the end of one answer. It goes on where it has stopped, so a large answer is read once.
#[derive(Debug)]
pub struct Extent {
    at: usize,
    /// The number of elements that are still to come.
    left: u64,
}

impl Default for Extent {
    fn default() -> Extent {
        Extent { at: 0, left: 1 }
    }
}

impl Extent {
    /// The length of the answer at the front of `bytes`. `None` if it is incomplete; call again with more bytes.
    pub fn of(&mut self, bytes: &[u8]) -> Result<Option<usize>, Error> {
        while self.left > 0 {
            let rest = &bytes[self.at..];
            let Some(line) = rest.iter().position(|byte| *byte == b'\n') else { return Ok(None) };
            let count = rest.get(1..line.saturating_sub(1)).and_then(number).map(|count| count.max(-1));

            let (body, elements) = match (rest[0], count) {
                (b'+' | b'-' | b':' | b'_' | b',' | b'#' | b'(', _) | (b'$' | b'*', Some(-1)) => (0, 0),
                (b'$' | b'=' | b'!', Some(length @ 0..)) => (length as u64 + 2, 0),
                (b'*' | b'~' | b'>', Some(length @ 0..)) => (0, length as u64),
                (b'%', Some(pairs @ 0..)) => (0, 2 * pairs as u64),
                // Attributes come before the answer that they describe.
                (b'|', Some(pairs @ 0..)) => (0, 2 * pairs as u64 + 1),
                _ => return Err(Error("this is no answer".to_owned())),
            };
            if ((rest.len() - line - 1) as u64) < body {
                return Ok(None);
            }
            self.at += line + 1 + body as usize;
            self.left = (self.left - 1).saturating_add(elements);
        }
        Ok(Some(std::mem::take(self).at))
    }
}

#[test]
fn an_answer_ends_at_the_same_byte_however_it_arrives() {
    let answers = [
        "+OK\r\n",
        "$-1\r\n",
        "$4\r\n\r\n\r\n\r\n",
        "*2\r\n*0\r\n%1\r\n+a\r\n,1.5\r\n",
        "|1\r\n+ttl\r\n:3\r\n_\r\n",
    ];
    for answer in answers {
        let (bytes, mut extent) = (format!("{answer}+next\r\n"), Extent::default());
        let found = (0..bytes.len()).find_map(|end| extent.of(&bytes.as_bytes()[..end]).expect("an answer"));
        assert_eq!(found, Some(answer.len()), "{answer:?}");
    }
    assert!(Extent::default().of(b"hello\r\n").is_err());
}
