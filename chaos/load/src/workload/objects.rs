//! Workloads of the cache and the files: single objects, each of which must be linearizable.
//!
//! | object | in the cache | in the files |
//! |---|---|---|
//! | register | `GET`, `SET`, and compare-and-set as a script | a file that is replaced by `rename` |
//! | counter | `INCRBY` | a number in a file, changed under `flock` |
//! | set | `SADD` | lines that are appended to one file |
//! | session | a hash whose two fields are written in a transaction | |
//! | lock | `SET NX` with a token; only that token releases it | `mkdir` and `rmdir` |
//!
//! A lock is judged as a register: taking it changes nil to the token, and releasing it changes the token to nil.

use super::{CACHE_NAMES, FILES_NAMES, Service, Workload};
use crate::keys::Keys;
use crate::settings::Settings;
use crate::txn::{Begin, Do, Got, Script, Txn, number};
use plait_base::Draws;
use serde_json::{Value, json};

/// Reading the whole set is expensive, so the configured fraction of reads is divided by this factor.
const SET_READS_FRACTION: u64 = 25;
/// Lifetime of sessions and locks. They must not expire during a run, even on a node whose clock is wrong.
const SECONDS: u64 = 365 * 86_400;
/// Common prefix of the compare-and-set scripts, which change a key only if it has the expected value.
const IF_EQUAL: &str = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Object {
    Register,
    Counter,
    Set,
    Session,
    Lock,
}

pub struct Objects {
    name: &'static str,
    service: Service,
    object: Object,
    settings: Settings,
    keys: Keys,
    /// The last element that was added to the set.
    added: u64,
}

impl Objects {
    /// Returns `None` if this module has no workload called `name`.
    pub fn new(name: &str, settings: Settings) -> Option<Objects> {
        let name = *CACHE_NAMES.iter().chain(&FILES_NAMES).find(|known| **known == name)?;
        let service = if CACHE_NAMES.contains(&name) { Service::Cache } else { Service::Files };
        let object = match name.split_once('-')?.1 {
            "register" => Object::Register,
            "counter" => Object::Counter,
            "set" => Object::Set,
            "session" => Object::Session,
            _ => Object::Lock,
        };
        Some(Objects { name, service, object, keys: Keys::new(&settings), settings, added: 0 })
    }

    /// Name of an object's key or file. There is only one counter, and one set.
    fn place(&self, key: u64) -> String {
        let key = if matches!(self.object, Object::Counter | Object::Set) { 0 } else { key };
        format!("chaos:{}:{key}", self.name)
    }

    fn read(&self, key: u64, replica: bool) -> Txn {
        let place = self.place(key);
        let text = match (self.service, self.object) {
            (Service::Files, Object::Counter) => format!("read-locked {place}"),
            (Service::Files, Object::Lock) => format!("exists {place}"),
            (Service::Files, _) => format!("read {place}"),
            (_, Object::Set) => format!("SMEMBERS {place}"),
            (_, Object::Session) => format!("HMGET {place} data copy"),
            _ => format!("GET {place}"),
        };
        let value = if matches!(self.object, Object::Counter | Object::Set) {
            Value::Null
        } else {
            json!([key, null])
        };
        self.txn("read", value, text, replica)
    }

    fn write(&mut self, draws: &mut Draws) -> Txn {
        let (key, n) = self.keys.write(draws);
        let (place, files) = (self.place(key), self.service == Service::Files);
        // Use few distinct tokens, so that an attempt to release a lock often has the current holder's token.
        let token = if files { 1 } else { draws.between(1, 2) };
        self.added += 1;
        let (added, before, heads) = (self.added, n - 1, draws.chance(500));
        let (take, release) = (json!([key, [null, token]]), json!([key, [token, null]]));
        let (f, value, text) = match self.object {
            Object::Register if files => ("write", json!([key, n]), format!("replace {place} {n}")),
            Object::Register if heads || before == 0 => {
                ("write", json!([key, n]), format!("SET {place} {n}"))
            }
            Object::Register => {
                let text = format!("EVAL \"{IF_EQUAL}('SET', KEYS[1], ARGV[2]) end\" 1 {place} {before} {n}");
                ("cas", json!([key, [before, n]]), text)
            }
            Object::Counter if files => ("add", n.into(), format!("add-locked {place} {n}")),
            Object::Counter => ("add", n.into(), format!("INCRBY {place} {n}")),
            Object::Set if files => ("add", added.into(), format!("append {place} {added}")),
            Object::Set => ("add", added.into(), format!("SADD {place} {added}")),
            Object::Session => {
                let text = format!(
                    "MULTI\nHSET {place} data {n}\nHSET {place} copy {n}\nEXPIRE {place} {SECONDS}\nEXEC"
                );
                ("write", json!([key, n]), text)
            }
            Object::Lock if files && heads => ("cas", take, format!("mkdir {place}")),
            Object::Lock if files => ("cas", release, format!("rmdir {place}")),
            Object::Lock if heads => ("cas", take, format!("SET {place} {token} NX EX {SECONDS}")),
            Object::Lock => {
                ("cas", release, format!("EVAL \"{IF_EQUAL}('DEL', KEYS[1]) end\" 1 {place} {token}"))
            }
        };
        self.txn(f, value, text, false)
    }

    fn txn(&self, f: &'static str, value: Value, text: String, replica: bool) -> Txn {
        let script = Box::new(Request { object: self.object, f, text, value: value.clone() });
        Txn {
            begin: Begin::Request { replica },
            isolation: self.settings.isolation,
            f,
            value,
            reads_only: f == "read",
            script,
        }
    }
}

impl Workload for Objects {
    fn name(&self) -> &'static str {
        self.name
    }

    fn service(&self) -> Service {
        self.service
    }

    fn schema(&self) -> Vec<String> {
        let remove = "for _, key in ipairs(redis.call('KEYS', ARGV[1])) do redis.call('DEL', key) end";
        match self.service {
            Service::Files => vec![format!("clear chaos:{}:", self.name)],
            _ => vec![format!("EVAL \"{remove}\" 0 chaos:{}:*", self.name)],
        }
    }

    fn next(&mut self, draws: &mut Draws) -> Txn {
        let fraction = if self.object == Object::Set { SET_READS_FRACTION } else { 1 };
        match draws.chance(self.settings.read_per_mille.div_ceil(fraction)) {
            true => self.read(self.keys.read(draws), draws.chance(700)),
            false => self.write(draws),
        }
    }

    fn last_reads(&self) -> Vec<Txn> {
        let keys = if matches!(self.object, Object::Counter | Object::Set) { 0..1 } else { self.keys.all() };
        keys.map(|key| self.read(key, true)).collect()
    }
}

/// One request, and the value of its operation in the history.
struct Request {
    object: Object,
    f: &'static str,
    text: String,
    value: Value,
}

impl Script for Request {
    fn step(&mut self, last: Option<&Got>) -> Do {
        let Some(got) = last else { return Do::Send(self.text.clone()) };
        let mut found: Vec<Value> =
            got.rows.iter().flatten().flatten().map(|cell| number(Some(cell))).collect();
        match (self.f, self.object, &found[..]) {
            ("cas", _, []) => return Do::Rollback("it had another value".to_owned()),
            ("read", Object::Set, _) => {
                found.sort_by_key(Value::as_i64);
                self.value = found.into();
            }
            ("read", Object::Counter, _) => self.value = found.pop().unwrap_or(0.into()),
            ("read", _, []) => {}
            ("read", Object::Session, [data, copy]) if data == copy => self.value[1] = data.clone(),
            ("read", Object::Register | Object::Lock, [one]) => self.value[1] = one.clone(),
            // No client has written this text, so the judge will reject the read.
            ("read", ..) => self.value[1] = format!("a mixture of {}", Value::from(found)).into(),
            _ => {}
        }
        Do::Commit
    }

    fn value(&mut self) -> Value {
        self.value.take()
    }
}
