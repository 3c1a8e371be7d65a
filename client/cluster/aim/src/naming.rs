//! Gives a request the key by which it is known in each run.
//!
//! A shape hides what looks like a value. That misses random names without digits, so a sweep also compares its runs.

use crate::request::{Client, Kind, Request, Service};
use crate::shape::{cache_key, hash};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A name counts as random if it is new in so many runs in a row.
const RUNS_COMPARED: usize = 3;

/// The names that have a random part between two fixed ones.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Pattern {
    service: Service,
    verb: String,
    prefix: String,
    suffix: String,
}

/// What a sweep has learned about its application, and the taps need to know.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Naming {
    patterns: BTreeSet<Pattern>,
    /// The names and scripts that several runs have used.
    constants: BTreeSet<String>,
    /// True if the application writes values into the text of its scripts.
    do_scripts_vary: bool,
    /// The [habits](Request::habit) of the idle application.
    pub background: BTreeSet<(u32, u8)>,
    /// The [words](Request::script_words) with which it calls the script of each form. Other words mean work.
    /// A form is absent if its words are new each time.
    #[serde(default)]
    pub idle_words: BTreeMap<u32, BTreeSet<u32>>,
    /// True if each connection must be traced to its process. That takes some milliseconds.
    pub tells_clients_apart: bool,
    /// The stored functions, and the views that call them, in upper case.
    pub functions: BTreeSet<String>,
    /// The tables and views that each statement is searched for, in lower case.
    pub tables: BTreeSet<String>,
}

/// The numbers of the orders that `bytes` name. A name is the sweep's `mark`, a number and an `x`, in any case.
pub fn orders_in<'a>(bytes: &'a [u8], mark: &'a str) -> impl Iterator<Item = u64> + 'a {
    let places: Vec<usize> = memchr::memmem::find_iter(&bytes.to_ascii_lowercase(), mark).collect();
    places.into_iter().filter_map(|at| {
        let rest = &bytes[at + mark.len()..];
        let digits = rest.iter().position(|byte| !byte.is_ascii_digit())?;
        str::from_utf8(&rest[..digits])
            .ok()?
            .parse()
            .ok()
            .filter(|_| rest[digits].eq_ignore_ascii_case(&b'x'))
    })
}

/// The beginning and the end that all `names` share, without the parts of words.
fn fixed_parts(names: &[&str]) -> (String, String) {
    let (mut prefix, mut suffix) = (names[0].chars(), names[0].chars());
    while !names.iter().all(|name| name.starts_with(prefix.as_str())) {
        prefix.next_back();
    }
    let prefix = prefix.as_str().trim_end_matches(char::is_alphanumeric);

    while !names.iter().all(|name| name[prefix.len()..].ends_with(suffix.as_str())) {
        suffix.next();
    }
    (prefix.to_owned(), suffix.as_str().trim_start_matches(char::is_alphanumeric).to_owned())
}

impl Naming {
    /// Finds the random parts of names. `runs` has all runs without a fault so far. Returns true if one is new.
    pub fn learn(&mut self, runs: &[&[Request]]) -> bool {
        let known = (self.patterns.len(), self.do_scripts_vary);
        let mut seen = BTreeSet::new();
        for run in runs {
            let own: BTreeSet<&String> =
                run.iter().flat_map(|it| it.script.iter().chain([&it.name])).collect();
            self.constants.extend(own.into_iter().filter(|name| !seen.insert(*name)).cloned());
        }
        let Some(last) = runs.last_chunk::<RUNS_COMPARED>() else { return false };

        let has_new_script = |it: &Request| it.script.as_ref().is_some_and(|it| !self.constants.contains(it));
        self.do_scripts_vary |= last.iter().all(|run| run.iter().any(has_new_script));

        let mut new: BTreeMap<(Client, Service, &str), [Vec<&str>; RUNS_COMPARED]> = BTreeMap::new();
        for (at, run) in last.iter().enumerate() {
            for request in run.iter().filter(|it| !self.constants.contains(&it.name)) {
                new.entry((request.client, request.service, &request.verb)).or_default()[at]
                    .push(&request.name);
            }
        }

        new.retain(|_, names| names.iter().all(|of_run| of_run.len() == names[0].len()));
        for ((_, service, verb), names) in new {
            for at in 0..names[0].len() {
                let (prefix, suffix) = fixed_parts(&names.each_ref().map(|of_run| of_run[at]));
                self.patterns.insert(Pattern { service, verb: verb.to_owned(), prefix, suffix });
            }
        }
        known != (self.patterns.len(), self.do_scripts_vary)
    }

    /// A name with `?` for its random part, by the closest of the patterns that apply.
    fn masked(&self, name: &str, applies: impl Fn(&Pattern) -> bool) -> Option<String> {
        let fits =
            |it: &&Pattern| name.strip_prefix(&it.prefix).is_some_and(|rest| rest.ends_with(&it.suffix));
        let fitting = self.patterns.iter().filter(|it| applies(it)).filter(fits);
        let closest = fitting.max_by_key(|it| it.prefix.len() + it.suffix.len())?;
        (!self.constants.contains(name)).then(|| format!("{}?{}", closest.prefix, closest.suffix))
    }

    /// True if the idle application sends this request too, perhaps with another answer.
    pub(crate) fn is_habit(&self, request: &Request) -> bool {
        let has_form = self.background.range((request.form, 0)..=(request.form, u8::MAX)).next().is_some();
        has_form && self.idle_words.get(&request.form).is_none_or(|it| it.contains(&request.script_words))
    }

    /// The key that a write of an earlier run would have now.
    pub fn present_key(&self, write: &Request) -> u32 {
        let mut write = write.clone();
        self.identify(&mut write, None);
        write.key
    }

    pub(crate) fn tables_in(&self, sql: &str) -> Vec<String> {
        let sql = sql.to_lowercase();
        let is_in_name = |c: char| c.is_alphanumeric() || c == '_';
        let is_whole = |(at, name): (usize, &str)| {
            !sql[..at].ends_with(is_in_name) && !sql[at + name.len()..].starts_with(is_in_name)
        };
        self.tables.iter().filter(|table| sql.match_indices(table.as_str()).any(is_whole)).cloned().collect()
    }

    /// A key of the cache without its values.
    pub fn key_shape(&self, key: &str) -> String {
        cache_key(self.masked(key, |it| it.service == Service::Cache).as_deref().unwrap_or(key))
    }

    /// Completes the shape of a request, and gives it its keys. `subject` is the first write of its transaction.
    pub(crate) fn identify(&self, request: &mut Request, subject: Option<&Request>) {
        let masked =
            self.masked(&request.name, |it| (it.service, &it.verb) == (request.service, &request.verb));
        let (word, _) = request.shape.split_once(' ').unwrap_or((&request.shape, ""));
        let service = request.service;

        (request.form, request.key) = (request.text_key, request.text_key);
        if let Some(script) = &request.script {
            // A driver sends a script by its text or by its hash, as it sees fit.
            let script = if self.do_scripts_vary && !self.constants.contains(script) { "?" } else { script };
            let key = cache_key(masked.as_ref().unwrap_or(&request.name));
            request.form = hash(service, &format!("{script} {}", cache_key(&request.name)));
            request.key = hash(service, &format!("{script} {key}"));
            request.shape = crate::shape::cut(&format!("{word} {script} {key}"));
        } else if let Some(masked) = masked {
            let guard = if request.shape.ends_with(" NX") { " NX" } else { "" };
            request.shape = match service {
                Service::Sql => masked,
                Service::Cache => crate::shape::cut(&format!("{word} {}{guard}", cache_key(&masked))),
            };
            request.key = hash(service, &request.shape);
        }

        let subject = subject.filter(|_| request.ends_transaction);
        request.subject = subject.map(|write| write.shape.clone());
        let worker = if let Client::Worker(number) = request.client { number } else { 0 };
        if request.kind == Kind::Commit || worker > 0 {
            let (form, key) = subject.map_or((0, 0), |write| (write.form, write.key));
            request.form = hash(service, &format!("{} {form} {worker}", request.form));
            request.key = hash(service, &format!("{} {key} {worker}", request.key));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shape::of_command;

    fn named(naming: &Naming, command: &str) -> Request {
        let mut request = of_command(&command.split(' ').map(str::as_bytes).collect::<Vec<_>>());
        naming.identify(&mut request, None);
        request
    }

    fn learned(keys: [&str; 3]) -> Naming {
        let mut naming = Naming::default();
        let runs =
            keys.map(|key| [named(&naming, &format!("RPUSH {key} 1")), named(&naming, "RPUSH cart:all 1")]);
        naming.learn(&runs.each_ref().map(|run| &run[..]));
        naming
    }

    #[test]
    fn a_random_key_has_one_shape_whatever_its_characters() {
        for (seen, later, shape) in [
            (["cart:a1", "cart:a2", "cart:a3"], "cart:x-y_z", "RPUSH cart:?"),
            (["c:ab:items", "c:é-b:items", "c:xb:items"], "c:-:items", "RPUSH c:?:items"),
            (["red", "green", "blue"], "pink", "RPUSH ?"),
            (["even", "odd", "even"], "odd", "RPUSH odd"),
        ] {
            let naming = learned(seen);
            assert_eq!(named(&naming, &format!("RPUSH {later} 1")).shape, shape);
            assert_eq!(named(&naming, "RPUSH cart:all 1").shape, "RPUSH cart:all");
        }
    }

    #[test]
    fn a_script_is_known_by_its_hash() {
        let key = |command| named(&Naming::default(), command).key;
        assert_eq!(key("EVAL abc 1 k"), key("EVALSHA A9993E364706816ABA3E25717850C26C9CD0D89D 1 k"));
        assert_ne!(key("EVAL abc 1 k"), key("EVAL abd 1 k"));
    }

    #[test]
    fn a_script_that_polls_is_work_with_other_words() {
        let mut naming = Naming::default();
        let poll = named(&naming, "EVALSHA 12345678 1 jobs fetch 1700000001 w-1f");
        naming.background.insert(poll.habit());
        naming.idle_words.insert(poll.form, [poll.script_words].into());

        assert!(naming.is_habit(&named(&naming, "EVALSHA 12345678 1 jobs fetch 1700000002 w-2e")));
        assert!(!naming.is_habit(&named(&naming, "EVALSHA 12345678 1 jobs ack 1700000002 w-1f")));
    }

    #[test]
    fn orders_are_found_in_any_case_and_only_whole() {
        assert_eq!(orders_in(b"a mn12x, MN3X@ mn4 mnx mn5", "mn").collect::<Vec<_>>(), [12, 3]);
    }
}
