//! Libraries of functions. Their code is a replicated setting, which each node loads on demand.

use super::Server;
use super::scripts::{Declared, words};
use crate::cache::Cache;
use crate::fail::Fail;
use crate::lua::{self, Job, Registered};
use crate::value::Blob;
use std::collections::{BTreeMap, BTreeSet};

/// Name prefix of the settings that store libraries. The library's name follows.
pub(crate) const PREFIX: &[u8] = b"function:";

#[derive(Debug, Default)]
pub(crate) struct Libraries {
    all: BTreeMap<String, Library>,
    /// Version of the replicated settings from which the libraries were made.
    version: Option<u64>,
}

#[derive(Debug)]
pub(crate) struct Library {
    pub code: Blob,
    pub functions: Vec<Registered>,
}

/// Parses the first line of a library's code. Returns the library's name and the length of that line.
pub(crate) fn metadata(code: &[u8]) -> Result<(String, usize), Fail> {
    if !code.starts_with(b"#!") {
        return Err(Fail::new("ERR Missing library metadata"));
    }
    let invalid = Fail::new("ERR Invalid library metadata");
    let end = code.iter().position(|byte| *byte == b'\n').ok_or(invalid.clone())?;
    let words = words(&code[..end]).filter(|words| !words.is_empty()).ok_or(invalid)?;
    let mut name = None;
    for word in &words[1..] {
        match word.get(..5).filter(|start| start.eq_ignore_ascii_case("name=")) {
            None => return Err(Fail::from(format!("ERR Invalid metadata value given: {word}"))),
            Some(_) if name.is_some() => {
                return Err(Fail::new("ERR Invalid metadata value, name argument was given multiple times"));
            }
            Some(_) => name = Some(word[5..].to_owned()),
        }
    }
    let name = name.ok_or(Fail::new("ERR Library name was not given"))?;
    if !lua::is_name(name.as_bytes()) {
        return Err(Fail::new(
            "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long",
        ));
    }
    let engine = &words[0][2..];
    if !engine.eq_ignore_ascii_case("lua") {
        return Err(Fail::from(format!("ERR Engine '{engine}' not found")));
    }
    Ok((name, end))
}

impl Server {
    /// The libraries, by name. While a script is running, they may be older than the settings.
    pub(crate) fn libraries(&mut self, cache: &Cache) -> &BTreeMap<String, Library> {
        let version = Some(cache.keyspace().settings_version);
        if self.scripts.libraries.version != version && !self.scripts.is_waiting() {
            self.scripts.libraries.version = version;
            let stored: BTreeMap<String, &[u8]> = cache
                .keyspace()
                .settings(PREFIX)
                .map(|(name, code)| (String::from_utf8_lossy(name).into_owned(), code))
                .collect();
            let is_old = |name: &String, library: &mut Library| stored.get(name) != Some(&&*library.code);
            let old = self.scripts.libraries.all.extract_if(.., is_old).map(|(name, _)| name);
            for library in old.collect::<Vec<_>>() {
                self.scripts.work(Job::Unload { library });
            }
            for (name, code) in stored {
                if !self.scripts.libraries.all.contains_key(&name) {
                    // The code was checked before it became a setting.
                    let _ = self.load(name, code);
                }
            }
        }
        &self.scripts.libraries.all
    }

    fn load(&mut self, library: String, code: &[u8]) -> Result<(), Fail> {
        let (_, length) = metadata(code)?;
        let job = Job::Load { library: library.clone(), code: code[length..].into() };
        match self.scripts.work(job) {
            lua::Done::Loaded(functions) => {
                self.scripts.libraries.all.insert(library, Library { code: code.into(), functions });
                Ok(())
            }
            lua::Done::Refused(why) => Err(Fail::from(format!("ERR {why}"))),
            lua::Done::Failed { text, .. } => {
                Err(Fail::from(format!("ERR Error registering functions: {text}")))
            }
            other => unreachable!("a library is not loaded with {other:?}"),
        }
    }

    /// Checks the code of a new library, and returns its name. The new library may replace an existing library.
    pub(crate) fn check_library(
        &mut self,
        cache: &Cache,
        code: &[u8],
        replaces: bool,
    ) -> Result<String, Fail> {
        let (name, _) = metadata(code)?;
        if self.libraries(cache).contains_key(&name) && !replaces {
            return Err(Fail::from(format!("ERR Library '{name}' already exists")));
        }
        self.check_functions(&[(name.clone(), code)], false)?;
        Ok(name)
    }

    /// Checks each library in a dump, and returns the names and the code. `flushes` is true if all existing
    /// libraries will be removed.
    pub(crate) fn check_dump<'a>(
        &mut self,
        cache: &Cache,
        codes: &'a [Vec<u8>],
        replaces: bool,
        flushes: bool,
    ) -> Result<Vec<(String, &'a [u8])>, Fail> {
        let (old, mut new) = (self.libraries(cache), Vec::<(String, &[u8])>::new());
        for code in codes {
            let (name, _) = metadata(code)?;
            let is_old = !replaces && !flushes && old.contains_key(&name);
            if is_old || new.iter().any(|(other, _)| *other == name) {
                return Err(Fail::from(format!("ERR Library {name} already exists")));
            }
            new.push((name, code));
        }
        self.check_functions(&new, flushes)?;
        Ok(new)
    }

    /// Loads new libraries. No two functions may have the same name.
    fn check_functions(&mut self, new: &[(String, &[u8])], flushes: bool) -> Result<(), Fail> {
        // Force a reload from the settings at the next use. The reload restores the old libraries, unless the new
        // libraries have been stored by then.
        self.scripts.libraries.version = None;
        for (name, code) in new {
            self.load(name.clone(), code)?;
            if self.scripts.libraries.all[name].functions.is_empty() {
                return Err(Fail::new("ERR No functions registered"));
            }
        }
        let is_new = |name: &String| new.iter().any(|(other, _)| other == name);
        let mut names = BTreeSet::new();
        let (added, old): (Vec<_>, Vec<_>) =
            self.scripts.libraries.all.iter().partition(|(name, _)| is_new(name));
        let old = old.into_iter().filter(|_| !flushes);
        for function in old.chain(added).flat_map(|(_, library)| &library.functions) {
            if !names.insert(function.name.to_ascii_lowercase()) {
                return Err(Fail::from(format!("ERR Function {} already exists", function.name)));
            }
        }
        Ok(())
    }

    /// Looks up a function. Returns the name of its library, its registered name and its declared flags.
    pub(crate) fn function(&mut self, cache: &Cache, name: &[u8]) -> Option<(String, String, Declared)> {
        self.libraries(cache).iter().find_map(|(library, found)| {
            let is_it = |function: &&Registered| function.name.as_bytes().eq_ignore_ascii_case(name);
            let function = found.functions.iter().find(is_it)?;
            let declared = Declared::new(function.flags.iter().map(String::as_str));
            Some((library.clone(), function.name.clone(), declared))
        })
    }
}
