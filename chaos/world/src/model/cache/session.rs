//! The sequential specification of a connection: its database, its transaction, its watched keys, and its scripts.
//!
//! Where a node has a choice, its answer tells which it has made: a refusal, or the members that `SPOP` takes.

use super::draw::{self, SCRIPT_HEAD_WORDS};
use super::watches::{self, Abort, KeyChange, WatchedKey};
use super::{ASYNC_DATABASES, Words, describe, pipeline};
use plait_replica::cache::{CommandRun, CommandScope, DATABASES, Door, Keyspace, Standalone, table};
use plait_wire::resp::Answer;
use std::rc::Rc;

/// Lua rounds larger integers.
const LUA_INTEGER_MAX: u64 = 1 << 53;
/// These writes free memory, so no shortage explains their refusal.
const REMOVALS: &str = "del unlink getdel flushdb flushall lpop rpop lmpop blpop brpop blmpop lrem ltrim hdel srem spop \
    xack xdel xtrim zrem zremrangebyrank zremrangebyscore zremrangebylex zpopmin zpopmax zmpop bzpopmin bzpopmax bzmpop";

#[derive(Default, Clone)]
pub(super) struct CacheSession {
    pub db: usize,
    name: Option<Vec<u8>>,
    /// The commands since `MULTI`, and whether any other was refused.
    queued: Option<Vec<Words>>,
    has_failed: bool,
    pub watched: Vec<WatchedKey>,
}

/// The facts about a command that follow from other entries of the journal.
#[derive(Clone, Copy)]
pub(super) struct RunContext {
    /// The effect of the watched keys, if the command is `EXEC`.
    pub abort: Abort,
    /// The number of changes that were made before it.
    pub changes: usize,
    /// The number of keys that were removed just before its end.
    pub removals: i64,
}

/// Returns whether a shortage can explain this refusal. A read or a removal is refused only for the size of its answer.
fn may_be_refused(name: &[u8], refusal: &Answer) -> bool {
    let is_removal = REMOVALS.split(' ').any(|it| it.as_bytes() == name);
    let takes_memory = matches!(name, b"acl" | b"watch" | b"eval_ro" | b"evalsha_ro" | b"fcall_ro");
    let is_of_answer = matches!(refusal, Answer::Error(text) if text.contains("The answer"));
    may_write(name) && !is_removal || takes_memory || is_of_answer
}

/// Returns whether an answer says that memory or disk space is short.
pub(super) fn is_refusal(answer: &Answer) -> bool {
    let signs = ["OOM ", "host.memory_bytes_max", plait_base::rare::REFUSAL];
    matches!(answer, Answer::Error(text) if signs.iter().any(|sign| text.contains(sign)))
}

pub(super) fn run_alone(
    standalone: &mut Standalone,
    keys: &mut Rc<Keyspace>,
    scope: &CommandScope,
    words: &[Vec<u8>],
) -> Answer {
    let bytes =
        standalone.run(keys, scope, pipeline(&[words.to_vec()]).take_next().expect("it is a command"));
    Answer::read(&mut &bytes[..]).ok().flatten().expect("each command has an answer")
}

fn is_script(name: &[u8]) -> bool {
    name.starts_with(b"eval") || name.starts_with(b"fcall")
}

fn status(text: &str) -> Answer {
    Answer::Text(text.to_owned())
}

fn error(code: &str) -> Answer {
    Answer::Error(code.to_owned())
}

fn elements(answer: &Answer) -> &[Answer] {
    match answer {
        Answer::List(items) => items,
        other => std::slice::from_ref(other),
    }
}

/// Compares two answers. Of an error, only the code counts. Sets and hashes have no order.
fn compare(words: &Words, found: &Answer, expected: &Answer) -> Result<(), String> {
    let is_permutation = |a: &[Answer], b: &[Answer], width| {
        let count = |list: &[Answer], item: &[Answer]| list.chunks(width).filter(|it| *it == item).count();
        a.len() == b.len() && a.chunks(width).all(|item| count(a, item) == count(b, item))
    };
    let is_same = match (found, expected) {
        (Answer::Error(a), Answer::Error(b)) => a.split(' ').next() == b.split(' ').next(),
        (Answer::List(a), Answer::List(b)) => match &words[0][..] {
            b"keys" | b"hkeys" | b"hvals" | b"smembers" | b"sinter" | b"sunion" | b"sdiff" => {
                is_permutation(a, b, 1)
            }
            b"hgetall" => is_permutation(a, b, 2),
            _ => a == b,
        },
        _ => found == expected,
    };

    if !is_same {
        let [found, expected] = [found, expected].map(|it| format!("{it:?}"));
        return Err(format!("{} gets {found:.300} instead of {expected:.300}", describe(words)));
    }
    Ok(())
}

/// One command of a client, with all commands inside it.
pub(super) struct Execution<'a> {
    standalone: &'a mut Standalone,
    session: &'a mut CacheSession,
    run: &'a CommandRun,
    context: RunContext,
    /// True inside a transaction that can write.
    is_in_transaction: bool,
    is_in_script: bool,
    pub keys: Rc<Keyspace>,
    pub changes: Vec<KeyChange>,
    pub was_refused: bool,
    /// True if the answer may depend on an `async` database.
    pub uses_async: bool,
}

impl<'a> Execution<'a> {
    pub fn new(
        standalone: &'a mut Standalone,
        session: &'a mut CacheSession,
        keys: Rc<Keyspace>,
        run: &'a CommandRun,
        context: RunContext,
    ) -> Self {
        Execution {
            standalone,
            session,
            run,
            context,
            changes: Vec::new(),
            is_in_transaction: false,
            is_in_script: false,
            keys,
            was_refused: false,
            uses_async: false,
        }
    }

    /// Runs a command, and checks the answer that the node has `found` for it.
    pub fn check(&mut self, words: &Words, found: &Answer) -> Result<(), String> {
        let mut command = pipeline(std::slice::from_ref(words));
        if let Err(why) = self.standalone.admit(self.run.door, command.take_next().expect("it is a command"))
        {
            self.session.has_failed = true;
            return compare(words, found, &error(&why));
        }

        let session = &mut *self.session;
        let expected = match (&words[0][..], &mut session.queued) {
            (b"multi" | b"watch", Some(_)) | (b"exec" | b"discard", None) => error("ERR"),
            (b"multi", None) => {
                session.queued = Some(Vec::new());
                session.has_failed = false;
                status("OK")
            }
            (b"exec", Some(_)) => return self.check_exec(words, found),
            (b"discard", Some(_)) => {
                session.queued = None;
                session.watched.clear();
                status("OK")
            }
            (b"reset", _) => {
                *session = CacheSession::default();
                status("RESET")
            }
            (b"quit", _) => status("OK"),
            (_, Some(_)) if is_refusal(found) => {
                session.has_failed = true;
                self.was_refused = true;
                return Ok(());
            }
            (_, Some(queued)) => {
                queued.push(words.clone());
                status("QUEUED")
            }
            (_, None) => return self.check_command(words, found),
        };
        compare(words, found, &expected)
    }

    fn check_exec(&mut self, words: &Words, found: &Answer) -> Result<(), String> {
        let session = &mut *self.session;
        let queued = session.queued.take().expect("a transaction has begun");
        session.watched.clear();

        self.was_refused = is_refusal(found);
        if self.was_refused {
            self.changes.push((None, Abort::Allowed));
        }

        match found {
            _ if session.has_failed || self.was_refused => compare(words, found, &error("EXECABORT")),
            _ if self.context.abort == Abort::Required => compare(words, found, &Answer::Nil),
            Answer::Nil if self.context.abort == Abort::Allowed => Ok(()),
            Answer::Nil => Err("EXEC gets nil, although no watched key has changed".to_owned()),
            Answer::List(answers) if answers.len() == queued.len() => {
                self.is_in_transaction = self.run.door == Door::Primary;
                queued.iter().zip(answers).try_for_each(|(words, found)| self.check_command(words, found))
            }
            _ => Err(format!("a transaction of {} commands gets {found:?}", queued.len())),
        }
    }

    fn check_command(&mut self, words: &Words, found: &Answer) -> Result<(), String> {
        if is_refusal(found) {
            self.was_refused = true;
            if is_script(&words[0]) {
                self.changes.push((None, Abort::Allowed));
            }
            return match self.is_in_transaction {
                true => Err(format!("a transaction went on after {} got {found:?}", describe(words))),
                false if may_be_refused(&words[0], found) => Ok(()),
                false => Err(format!("{} adds nothing, but gets {found:?}", describe(words))),
            };
        }

        let expected = match &words[0][..] {
            b"select" => self.select(&words[1]),
            b"watch" => self.watch(&words[1..]),
            b"unwatch" => {
                self.session.watched.clear();
                status("OK")
            }
            b"client" if words[1] == b"getname" => {
                self.session.name.clone().map_or(Answer::Nil, Answer::Bytes)
            }
            b"client" if words[1] == b"setname" => {
                self.session.name = Some(words[2].clone());
                status("OK")
            }
            // The answer depends on the followers, and is checked when it leaves.
            b"wait" if self.run.door == Door::Primary => match found {
                Answer::Integer(0..=2) => return Ok(()),
                _ if self.run.answer.is_empty() => return Ok(()),
                _ => return Err(format!("{} gets {found:?}", describe(words))),
            },
            b"dbsize" if self.run.door == Door::Replica => self.count_keys(words, found),
            b"spop" => self.pop_members(words, found),
            name if is_script(name) => return self.check_script(words, found),
            _ => self.call(words),
        };

        let is_rounded =
            |it: &Answer| matches!(it, Answer::Integer(n) if n.unsigned_abs() >= LUA_INTEGER_MAX);
        if self.is_in_script && is_rounded(&expected) && is_rounded(found) {
            return Ok(());
        }
        compare(words, found, &expected)
    }

    fn call(&mut self, words: &[Vec<u8>]) -> Answer {
        let CommandRun { door, time, .. } = *self.run;
        let scope = CommandScope { door, db: self.session.db, time, woken_by: self.run.woken_by.clone() };
        self.uses_async |= ASYNC_DATABASES.contains(&scope.db) || matches!(&words[0][..], b"move" | b"copy");

        let before = self.keys.clone();
        let answer = run_alone(self.standalone, &mut self.keys, &scope, words);
        self.changes.extend(watches::changes(&before, &self.keys));
        answer
    }

    /// Runs `DBSIZE` for a reader. It may count expired keys that a later command of its transaction has removed.
    fn count_keys(&mut self, words: &Words, found: &Answer) -> Answer {
        match (self.call(words), found) {
            (Answer::Integer(left), Answer::Integer(count)) => {
                Answer::Integer((*count).clamp(left, left + self.context.removals))
            }
            (expected, _) => expected,
        }
    }

    fn select(&mut self, number: &[u8]) -> Answer {
        let Some(db) = (0..DATABASES).find(|db| db.to_string().as_bytes() == number) else {
            return error("ERR");
        };
        self.session.db = db;
        status("OK")
    }

    fn watch(&mut self, keys: &[Vec<u8>]) -> Answer {
        let db = self.session.db;
        for key in keys {
            let expires = self.keys.db(db).get(key).map(|entry| entry.expires);
            self.session.watched.push(WatchedKey {
                key: (db, key.clone()),
                position: self.run.position,
                changes: self.context.changes,
                expires: expires.filter(|at| *at > self.run.time),
            });
        }
        status("OK")
    }

    /// Follows the node's random choice for `SPOP`, if that has the right number of distinct members.
    fn pop_members(&mut self, words: &Words, found: &Answer) -> Answer {
        let before = self.keys.clone();
        let own_choice = self.call(words);
        let count = elements(&own_choice).len();
        if count == 0 || Rc::ptr_eq(&before, &self.keys) || elements(found).len() != count {
            return own_choice;
        }

        let mut removal = vec![b"srem".to_vec(), words[1].clone()];
        for member in elements(found) {
            let Answer::Bytes(member) = member else { return own_choice };
            removal.push(member.clone());
        }

        self.keys = before;
        if self.call(&removal) == Answer::Integer(count as i64) { found.clone() } else { own_choice }
    }

    /// Checks a call of [`draw::script`]. If it fails, none of its commands counts.
    fn check_script(&mut self, words: &Words, found: &Answer) -> Result<(), String> {
        let mut head = words[..SCRIPT_HEAD_WORDS].to_vec();
        if words[0].starts_with(b"evalsha") {
            // A node may also know a script that was only sent with `EVAL`.
            let is_loaded = self.keys.setting(&[b"script:", &words[1][..]].concat()).is_some();
            if !is_loaded && compare(words, found, &error("NOSCRIPT")).is_ok() {
                return Ok(());
            }
            head[0] = b"eval".to_vec();
            head[1] = draw::script(0).into();
        }

        // Without commands, the script gives its version or its error.
        let empty = self.call(&head);
        let (Answer::List(version), Answer::List(answers)) = (&empty, found) else {
            self.changes.push((None, Abort::Allowed));
            return compare(words, found, &empty);
        };
        let commands: Vec<&[Vec<u8>]> = words[SCRIPT_HEAD_WORDS..].split_inclusive(|it| it == b";").collect();
        if answers.len() != commands.len() + 1 || answers[0] != version[0] {
            return Err(format!("{} in version {version:?} gets {found:?}", describe(words)));
        }

        let db = self.session.db;
        let reads_only = words[0].ends_with(b"_ro");
        self.is_in_script = true;
        for (command, found) in commands.iter().zip(&answers[1..]) {
            let words = command[..command.len() - 1].to_vec();
            match reads_only && may_write(&words[0]) {
                true => compare(&words, found, &error("ERR"))?,
                false => self.check_command(&words, found)?,
            }
        }

        self.is_in_script = false;
        self.session.db = db;
        Ok(())
    }
}

/// Returns whether a command, or one of its subcommands, may write.
pub(super) fn may_write(name: &[u8]) -> bool {
    table::writing().any(|full| full.split('|').next().map(str::as_bytes) == Some(name))
}
