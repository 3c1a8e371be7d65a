//! Gives the answers of a Redis that has become a replica, with the help of the primary.

use super::{Multi, Tap, parts};
use crate::link::Step;
use crate::request::Kind;
use crate::shape::{CACHE_WRITES, SCRIPTS, is_among, script_hash};

const READ_ONLY: &str = "READONLY You can't write against a read only replica.";
const ABORTED: &str = "EXECABORT Transaction discarded because of";
const NO_WAIT: &str = "ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is \
    configured to be writable (which is not the default) writes to replicas are just local and are not propagated.";
/// The role of a replica that has not reached its primary yet.
const ROLE: &str = "*5\r\n$5\r\nslave\r\n$9\r\n127.0.0.1\r\n:0\r\n$7\r\nconnect\r\n:-1\r\n";
/// The errors of a script that was run with `_RO`, and would write.
const WOULD_WRITE: [&str; 2] = [
    "ERR Write commands are not allowed from read-only scripts.",
    "ERR Can not execute a script with write flag using *_ro command.",
];
/// So many bytes of scripts are remembered.
const SCRIPT_BYTES_MAX: usize = 8 << 20;

fn error(text: &str) -> Vec<u8> {
    format!("-{text}\r\n").into_bytes()
}

/// The answer to INFO, with the role of a replica.
fn as_replica(info: Vec<u8>) -> Vec<u8> {
    let Some((kind @ (b'$' | b'='), text)) = parts(&info).next() else { return info };
    let text = String::from_utf8_lossy(text).replace("role:master", "role:slave\r\nmaster_link_status:down");
    format!("{}{}\r\n{text}\r\n", char::from(kind), text.len()).into_bytes()
}

/// The script with a `redis` of its own, whose writes fail. Its lines keep their numbers.
fn without_writes(script: &[u8]) -> Vec<u8> {
    let guard = format!(
        "local function guard(run, fail) return function(name, ...) \
            if string.find(' {CACHE_WRITES} ', ' ' .. string.upper(name) .. ' ', 1, true) then \
                return fail({{err = \"{READ_ONLY}\"}}) \
            end \
            return run(name, ...) \
        end end \
        local guarded = {{call = guard(redis.call, error), pcall = guard(redis.pcall, function(it) return it end)}} \
        local redis = setmetatable(guarded, {{__index = redis}}) \
        local server = redis; "
    );
    [guard.as_bytes(), script].concat()
}

impl Tap<'_> {
    pub(super) fn note_script(&self, name: &str, words: &[&[u8]]) {
        let text = match (name, words) {
            ("EVAL", [_, text, ..]) => text,
            ("SCRIPT", [_, load, text]) if load.eq_ignore_ascii_case(b"LOAD") => text,
            _ => return,
        };
        let mut scripts = self.connection.taps.scripts.borrow_mut();
        if scripts.values().map(Vec::len).sum::<usize>() > SCRIPT_BYTES_MAX {
            scripts.clear();
        }
        scripts.insert(script_hash(text), text.to_vec());
    }

    /// A replica runs a script until it writes.
    async fn run_script(&mut self, name: &str, words: &[&[u8]]) -> Step<Vec<u8>> {
        let text = match (name, words.get(1)) {
            ("EVAL", text) => text.map(|text| text.to_vec()),
            ("EVALSHA", Some(hash)) => {
                self.connection.taps.scripts.borrow().get(&*String::from_utf8_lossy(hash)).cloned()
            }
            _ => None,
        };
        match text.filter(|text| !text.starts_with(b"#!")) {
            Some(text) => self.ask(&[&[&b"EVAL"[..], &without_writes(&text)], &words[2..]].concat()).await,
            None => self.ask(&[&[format!("{name}_RO").as_bytes()], &words[1..]].concat()).await,
        }
    }

    pub(super) async fn ask_as_replica(&mut self, name: &str, kind: Kind, words: &[&[u8]]) -> Step<Vec<u8>> {
        let mut answer = match (kind, self.multi) {
            (Kind::Commit, Some(Multi::Spoilt)) => {
                self.ask(&[b"DISCARD"]).await.map(|_| error(&format!("{ABORTED} previous errors.")))?
            }
            (Kind::Commit, Some(Multi::Writing)) => {
                self.ask(&[b"DISCARD"]).await.map(|_| error(&format!("{ABORTED}: {READ_ONLY}")))?
            }
            (Kind::Write, _) if is_among(SCRIPTS, name) => self.run_script(name, words).await?,
            (Kind::Write, multi) => {
                self.multi = multi.map(|_| Multi::Spoilt);
                error(READ_ONLY)
            }
            (_, None) if name == "ROLE" => ROLE.into(),
            (_, None) if name == "INFO" => as_replica(self.ask(words).await?),
            (_, None) if name == "WAIT" => error(NO_WAIT),
            _ => self.ask(words).await?,
        };

        for text in WOULD_WRITE.map(str::as_bytes).into_iter().filter(|_| kind >= Kind::Write) {
            let place = |answer: &[u8]| {
                let (_, error) =
                    parts(answer).find(|(kind, error)| *kind == b'-' && error.starts_with(text))?;
                Some(error.as_ptr().addr() - answer.as_ptr().addr())
            };
            while let Some(at) = place(&answer) {
                answer.splice(at..at + text.len(), READ_ONLY.bytes());
            }
        }
        Ok(answer)
    }
}
