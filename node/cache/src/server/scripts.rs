//! Runs scripts and functions as commands.
//!
//! A script is atomic: no other command runs until it ends, and all its changes go into one wave (a group of
//! changes that is committed together). If the script fails, its changes are undone. A long script resumes at
//! the next call of [`Server::run`], so other work of the node is not delayed. After `busy-reply-threshold`,
//! other clients get a `BUSY` error and may stop the script with `SCRIPT KILL`.
//! On a replica, committed waves wait for a running script until that threshold. After the threshold, the
//! next wave aborts the script and closes the client's connection.

use super::{Role, Server};
use crate::args::{Args, Pipeline};
use crate::cache::{Cache, Mark};
use crate::client::Client;
use crate::command::{Cx, Row, flag};
use crate::fail::{Done, Fail};
use crate::lua::{self, Ask, Job, Machine, Run, Tell};
use crate::table;
use crate::users::Context;
use crate::value::Blob;
use crate::zoo::{self, Bug};
use fragile::Fragile;
use plait_base::Mono;
use plait_base::rare::{self, Site};
use plait_wire::resp::Reply;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Budget units that a script uses between two pauses. One unit is about one command.
const PAUSE_COST: u32 = 20;
/// Maximum number of pauses while a library loads. This equals 5 million instructions.
const LOAD_PAUSES_MAX: u32 = 500;
/// Maximum total size of one script's changes, in bytes.
const CHANGES_BYTES_MAX: usize = 256 << 20;
/// Number of scripts that are kept compiled.
const COMPILED_MAX: usize = 10_000;
/// Their texts may have one such part of the budget. Compiled, they take some times as much.
pub(super) const COMPILED_PARTS: u64 = 128;
/// Maximum number of `redis.log` lines that are buffered for the host.
const LOG_LINES_MAX: usize = 1000;

/// Name prefix of the settings that store scripts. The SHA1 sum follows.
pub(crate) const PREFIX: &[u8] = b"script:";

const NOT_BUSY: Fail = Fail::new("NOTBUSY No scripts in execution right now.");
const BUSY_SCRIPT: Fail =
    Fail::new("BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.");
const BUSY_FUNCTION: Fail =
    Fail::new("BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.");
pub(crate) const NO_SCRIPT: Fail = Fail::new("NOSCRIPT No matching script. Please use EVAL.");

#[derive(Debug, Default)]
pub(crate) struct Scripts {
    /// The interpreter, created on first use. It must stay on the server's thread.
    machine: Option<Fragile<Machine>>,
    /// The declared flags of the compiled scripts, by SHA1 sum.
    compiled: BTreeMap<String, Compiled>,
    /// The size of their texts, and its bound.
    compiled_bytes: u64,
    pub(super) compiled_bytes_max: u64,
    pub(super) libraries: super::functions::Libraries,
    waiting: Option<Box<Waiting>>,
    /// The client of the suspended script, if that client has disconnected.
    gone: Option<Box<Client>>,
    /// Remaining budget of this round.
    pub(super) budget: u32,
    log: Vec<(u8, String)>,
}

#[derive(Debug, Clone, Copy)]
struct Compiled {
    declared: Declared,
    /// True if the script came with `EVAL`. It is not in the settings, so only this node knows it.
    is_own: bool,
}

/// The flags that a script or function declares.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Declared {
    /// True if the script has no declaration. Each of its commands is then checked at the time of the call.
    pub is_any: bool,
    pub no_writes: bool,
    pub allow_oom: bool,
}

impl Declared {
    pub fn new<'a>(flags: impl IntoIterator<Item = &'a str>) -> Declared {
        let mut declared = Declared { is_any: true, ..Declared::default() };
        for flag in flags {
            declared.no_writes |= flag == "no-writes";
            declared.allow_oom |= flag == "allow-oom";
        }
        declared
    }
}

/// A running script.
#[derive(Debug)]
pub(super) struct Running {
    name: String,
    is_function: bool,
    reads_only: bool,
    ignores_memory: bool,
    /// The next message to the interpreter.
    next: Tell,
    /// The error that must stop the script; `None` if the script may continue.
    stop: Option<&'static str>,
    /// Savepoint for rolling back the keys if the script fails; `None` on a replica.
    mark: Option<Mark>,
    wrote: [u64; 2],
    /// `db` and `context` save the client's database and context from before the script started.
    db: usize,
    context: Context,
    /// Start of the script, plus the time for which the process was frozen since then.
    since: Mono,
}

/// A suspended script or transaction, which resumes in a later round.
#[derive(Debug)]
pub(super) struct Waiting {
    /// The script, with the command that called it. `None`: a transaction has paused between two commands.
    script: Option<(Running, Pipeline)>,
    client: u64,
    /// [`Cache::generation`] of the keys that the script or transaction has seen.
    generation: u64,
    now: u64,
    wrote: [u64; 2],
    /// State of the enclosing transaction: `before` holds its answers so far, and `rest` its remaining commands.
    pub(super) before: Vec<u8>,
    pub(super) rest: VecDeque<Pipeline>,
    /// The commands that enclose the script, innermost first. Their durations are recorded when the script ends.
    measures: Vec<(&'static Row, Pipeline, Mono)>,
}

impl Waiting {
    /// Remembers a command that encloses the script, so that its duration is recorded when the script ends.
    pub fn measure_later(&mut self, row: &'static Row, args: Args, begin: Mono) {
        self.measures.push((row, args.to_pipeline(), begin));
    }
}

impl Scripts {
    pub fn is_waiting(&self) -> bool {
        self.waiting.is_some()
    }

    fn running(&self) -> Option<&(Running, Pipeline)> {
        self.waiting.as_ref()?.script.as_ref()
    }

    /// Bytes of memory that the interpreter used after its last job.
    pub fn memory(&self) -> usize {
        self.machine.as_ref().map_or(0, |machine| machine.get().memory())
    }

    /// This client's suspended script, if any.
    pub(super) fn of(&mut self, client: u64) -> Option<&mut Waiting> {
        self.waiting.as_deref_mut().filter(|waiting| waiting.client == client)
    }

    /// Keeps a disconnected client until its suspended script has ended.
    pub(super) fn keep(&mut self, client: Box<Client>) {
        if self.of(client.id).is_some() {
            self.gone = Some(client);
        }
    }

    /// Runs an interpreter job that calls no commands.
    pub(super) fn work(&mut self, job: Job) -> lua::Done {
        let machine = self.machine.get_or_insert_with(|| Fragile::new(Machine::new())).get_mut();
        let (mut tell, mut pauses) = (Tell::Begin(job), 0);
        loop {
            tell = match machine.tell(tell) {
                Ask::Done(done) => return done,
                Ask::Pause if pauses == LOAD_PAUSES_MAX => Tell::Stop("FUNCTION LOAD timeout"),
                Ask::Log { level, text } => {
                    note(&mut self.log, level, text);
                    Tell::GoOn
                }
                _ => {
                    pauses += 1;
                    Tell::GoOn
                }
            };
        }
    }

    /// Forgets all compiled scripts.
    pub fn forget(&mut self) {
        if !self.compiled.is_empty() {
            self.compiled.clear();
            self.compiled_bytes = 0;
            self.work(Job::Forget);
        }
    }

    /// The declared flags of a script that was sent with `EVAL` and is not in the replicated settings.
    pub fn own(&self, name: &str) -> Option<Declared> {
        self.compiled.get(name).filter(|script| script.is_own).map(|script| script.declared)
    }

    /// Compiles a script if necessary, and returns its declared flags.
    pub fn compile(&mut self, name: &str, code: &[u8], is_own: bool) -> Result<Declared, Fail> {
        if let Some(known) = self.compiled.get_mut(name) {
            known.is_own &= is_own;
            return Ok(known.declared);
        }
        let (declared, length) = declaration(code)?;
        if self.compiled.len() >= COMPILED_MAX || self.compiled_bytes > self.compiled_bytes_max {
            self.forget();
        }
        let job = Job::Compile { name: name.to_owned(), code: code[length..].into() };
        if let lua::Done::Refused(why) = self.work(job) {
            return Err(Fail::from(format!("ERR Error compiling script (new function): {why}")));
        }
        self.compiled_bytes += code.len() as u64;
        self.compiled.insert(name.to_owned(), Compiled { declared, is_own });
        Ok(declared)
    }
}

fn note(log: &mut Vec<(u8, String)>, level: u8, text: String) {
    if log.len() < LOG_LINES_MAX {
        log.push((level, text));
    }
}

/// Parses the first line of a script, such as `#!lua flags=no-writes`. Returns the flags and the line's
/// length.
pub(super) fn declaration(code: &[u8]) -> Result<(Declared, usize), Fail> {
    if !code.starts_with(b"#!") {
        return Ok((Declared::default(), 0));
    }
    let end = code.iter().position(|byte| *byte == b'\n').ok_or(Fail::new("ERR Invalid script shebang"))?;
    let words = words(&code[..end]).filter(|words| !words.is_empty());
    let words = words.ok_or(Fail::new("ERR Invalid engine in script shebang"))?;
    if words[0] != "#!lua" {
        return Err(Fail::from(format!("ERR Unexpected engine in script shebang: {}", words[0])));
    }
    let mut flags = Vec::new();
    for word in &words[1..] {
        let Some(list) = word.strip_prefix("flags=") else {
            return Err(Fail::from(format!("ERR Unknown lua shebang option: {word}")));
        };
        flags.extend(list.split(',').filter(|flag| !flag.is_empty()));
    }
    if let Some(unknown) = flags.iter().find(|flag| !lua::FLAGS.contains(flag)) {
        return Err(Fail::from(format!("ERR Unexpected flag in script shebang: {unknown}")));
    }
    Ok((Declared::new(flags), end))
}

/// Splits a line into words. Words may be quoted, as in an inline command.
pub(super) fn words(line: &[u8]) -> Option<Vec<String>> {
    let mut pipeline = Pipeline::of_lines(line)?;
    Some(pipeline.take_next()?.iter().map(|word| String::from_utf8_lossy(word).into_owned()).collect())
}

impl Server {
    /// Lines that scripts have written with `redis.log` since the last call, with their levels from 0 (debug) to 3 (warning).
    pub fn take_log(&mut self) -> Vec<(u8, String)> {
        std::mem::take(&mut self.scripts.log)
    }

    /// Number of scripts that `EVALSHA` knows.
    pub fn known_scripts(&self, cache: &Cache) -> usize {
        let own = self.scripts.compiled.values().filter(|script| script.is_own).count();
        own + cache.keyspace().settings(PREFIX).count()
    }

    /// The declared flags of the script with this SHA1 sum; `None` if the script is unknown.
    pub(super) fn declared_by_known(&self, cache: &Cache, sum: &[u8]) -> Option<Declared> {
        let sum = String::from_utf8_lossy(sum).to_ascii_lowercase();
        match cache.keyspace().setting(&[PREFIX, sum.as_bytes()].concat()) {
            Some(code) => declaration(code).ok().map(|(declared, _)| declared),
            None => self.scripts.own(&sum),
        }
    }

    /// Notes that the process did not run for some time. That time does not count towards `busy-reply-threshold`.
    pub fn was_frozen(&mut self, time: Duration) {
        if let Some((script, _)) = self.scripts.waiting.as_mut().and_then(|waiting| waiting.script.as_mut()) {
            script.since = script.since + time;
        }
    }

    /// Error that other clients get while a script takes too long.
    pub(super) fn busy(&self) -> Option<Fail> {
        let (script, _) = self.scripts.running()?;
        let limit = self.config.number("busy-reply-threshold") as u128;
        let is_late = limit > 0 && self.at.mono.since(script.since).as_millis() >= limit;
        is_late.then_some(if script.is_function { BUSY_FUNCTION } else { BUSY_SCRIPT })
    }

    /// Ends the script that takes too long.
    pub(crate) fn kill_script(&mut self, is_function: bool) -> Done {
        let (script, _) =
            self.scripts.waiting.as_mut().and_then(|waiting| waiting.script.as_mut()).ok_or(NOT_BUSY)?;
        match (script.is_function, is_function) {
            (true, false) => return Err(BUSY_FUNCTION),
            (false, true) => return Err(BUSY_SCRIPT),
            _ => script.stop = Some("Script killed by user with SCRIPT KILL..."),
        }
        Ok(())
    }

    /// The function that takes too long: its name, its command, and its running time in milliseconds.
    pub(crate) fn slow_function(&self) -> Result<Option<(&str, Pipeline, u64)>, Fail> {
        let Some((script, command)) = self.scripts.running() else { return Ok(None) };
        if !script.is_function {
            return Err(BUSY_SCRIPT);
        }
        Ok(Some((&script.name, command.clone(), self.at.mono.since(script.since).as_millis() as u64)))
    }

    /// Resumes the suspended script and then the enclosing transaction, using at most half of the budget.
    pub(super) fn go_on_with_script(&mut self, cache: &mut Cache, budget: &mut u32) {
        let Some(waiting) = self.scripts.waiting.take() else { return };
        let gone = self.scripts.gone.take();
        let is_gone = gone.is_some();
        let id = waiting.client;
        let mut client = gone.or_else(|| self.clients.remove(&id)).expect("it is kept until the script ends");
        if waiting.generation != cache.generation() {
            // The keys have changed during the suspension: either this node lost its role and undid the changes, or it
            // applied changes from the log.
            if waiting.script.is_some() {
                self.scripts.machine.as_mut().expect("it runs the script").get_mut().stop();
            }
            cache.hold_wave(false);
            if !is_gone {
                self.clients.insert(id, client);
                self.disconnect(cache, id);
            }
            return;
        }
        let share = budget.div_ceil(2);
        self.scripts.budget = share;
        let mut input = std::mem::take(&mut client.input);
        let args = input.take_next().expect("it was given back when the script paused");
        self.finish(cache, &mut client, *waiting, args);
        *budget -= share - self.scripts.budget;
        if self.scripts.of(id).is_some() {
            input.taken -= 1;
        }
        client.input = input;
        match is_gone {
            true => self.scripts.keep(client),
            false => self.put_back(cache, client),
        }
    }

    /// Resumes the suspended script and then the enclosing transaction. `args` is the client's whole command.
    fn finish(&mut self, cache: &mut Cache, client: &mut Client, waiting: Waiting, args: Args) {
        let Waiting { script, now, wrote, before, rest, mut measures, .. } = waiting;
        let (id, role, three) = (client.id, client.role(), client.out.three);
        let mut out = std::mem::replace(&mut client.out, Reply::new(three));
        let start = out.bytes.len();
        match start {
            0 => out.bytes = before,
            _ => out.bytes.extend(before),
        }
        cache.hold_wave(false);
        let mut cx = Cx { cache, server: self, client, role, now, wrote, may_block: false, flags: 0 };
        if let Some((script, mut command)) = script {
            cx.advance(script, command.take_next().expect("it is one command"), &mut out);
        }
        match cx.server.scripts.of(id) {
            Some(waiting) => waiting.rest = rest,
            None => {
                if let Err(fail) = Server::run_transaction(&mut cx, rest, &mut out) {
                    cx.server.fail(&fail, &mut out, start);
                }
            }
        }
        if let Some(waiting) = cx.server.scripts.of(id) {
            waiting.before =
                if start == 0 { std::mem::take(&mut out.bytes) } else { out.bytes.split_off(start) };
            measures.append(&mut waiting.measures);
            waiting.measures = measures;
            client.out = out;
            return;
        }
        for (row, mut command, begin) in measures {
            let args = command.take_next().expect("it was one command");
            Server::end_perform(&mut cx, row, args, begin, false);
        }
        if cx.wrote[0] > 0 {
            client.wrote_async(cache.wave());
        }
        client.is_paused = false;
        self.record_run(cache, client, now, args, &out.bytes[start..]);
        client.end_command(args, out, start);
        self.wake(cache, Some(client), now);
        self.invalidate(cache, Some(client));
    }
}

impl Cx<'_> {
    /// Removes all replicated settings whose names begin with `prefix`.
    pub(crate) fn remove_settings(&mut self, prefix: &[u8]) {
        let names: Vec<_> =
            self.cache.keyspace().settings(prefix).map(|(name, _)| [prefix, name].concat()).collect();
        names.iter().for_each(|name| self.write_setting(name, None));
    }

    /// Runs a script and writes its answer. `args` is the calling command. `reads_only` is true if that command
    /// is read-only.
    pub(crate) fn run_script(
        &mut self,
        run: Run,
        declared: Declared,
        reads_only: bool,
        args: Args,
        out: &mut Reply,
    ) -> Done {
        if declared.is_any && !declared.no_writes {
            self.server.check_writes(self.role)?;
            if reads_only {
                return Err(Fail::new("ERR Can not execute a script with write flag using *_ro command."));
            }
            if self.server.is_full && !declared.allow_oom {
                return Err(self.server.out_of_memory());
            }
        }
        let script = Running {
            name: run.name.clone(),
            is_function: run.library.is_some(),
            reads_only: reads_only || declared.no_writes,
            ignores_memory: declared.allow_oom,
            next: Tell::Begin(Job::Run(run)),
            stop: None,
            mark: self.cache.mark().filter(|_| self.role == Role::Primary),
            wrote: self.wrote,
            db: self.client.db,
            context: self.client.context,
            since: self.server.at.mono,
        };
        let may_block = std::mem::replace(&mut self.may_block, false);
        self.advance(script, args, out);
        self.may_block = may_block;
        Ok(())
    }

    /// Lets a script run until it ends or the budget is used up. `args`: the command that called it.
    fn advance(&mut self, mut script: Running, args: Args, out: &mut Reply) {
        let mut machine = self.server.scripts.machine.take().expect("it has compiled the script");
        let mut tell = std::mem::replace(&mut script.next, Tell::GoOn);
        self.client.context = Context::Script;
        let done = loop {
            if let Some(why) = script.stop {
                tell = Tell::Stop(why);
            }
            let mut cost = 1;
            tell = match machine.get_mut().tell(tell) {
                Ask::Done(done) => break Some(done),
                Ask::Command { mut words, three } => {
                    let mut answer = Reply::new(three);
                    answer.allow(self.client.spare_bytes);
                    let args = words.take_next().expect("it is one command");
                    self.call_from_script(&script, args, &mut answer);
                    if script.mark.is_some_and(|mark| self.cache.bytes_since(&mark) > CHANGES_BYTES_MAX) {
                        self.refuse_script(&mut script, "The script has changed too much.");
                    }
                    if let Some(Err(fail)) = script.mark.map(|mark| self.admit_since(&mark)) {
                        let why = "The script has changed more than the node's memory (host.memory_bytes_max) or disk allows.";
                        let why = if fail.0.ends_with(rare::REFUSAL) { rare::REFUSAL } else { why };
                        self.refuse_script(&mut script, why);
                    }
                    if answer.is_too_large() {
                        let why =
                            "The answer to a command of the script is too large (host.memory_bytes_max).";
                        self.refuse_script(&mut script, why);
                    }
                    Tell::Answer(answer.bytes)
                }
                Ask::MayRun(mut words) => {
                    let args = words.take_next().expect("it is one command");
                    let user = self.client.user.as_ref();
                    let may_run = |row| user.is_none_or(|user| user.check(row, args).is_ok());
                    Tell::Allowed(table::named(args).map(may_run))
                }
                Ask::Log { level, text } => {
                    note(&mut self.server.scripts.log, level, text);
                    Tell::GoOn
                }
                Ask::Pause => {
                    self.server.check_time();
                    cost = PAUSE_COST;
                    Tell::GoOn
                }
            };
            let budget = &mut self.server.scripts.budget;
            *budget = budget.saturating_sub(cost);
            if *budget == 0 {
                script.next = tell;
                break None;
            }
        };
        self.server.scripts.machine = Some(machine);
        let Some(done) = done else {
            return self.suspend(Some((script, args.to_pipeline())));
        };
        (self.client.db, self.client.context) = (script.db, script.context);
        match done {
            lua::Done::Answer { bytes, errors } => {
                out.bytes.extend(bytes);
                errors.iter().for_each(|code| self.server.count_error(code));
            }
            lua::Done::Failed { text, is_counted } => {
                if let Some(mark) = script.mark.filter(|_| !zoo::on(Bug::HalfScript)) {
                    self.cache.return_to(&mark);
                    self.wrote = script.wrote;
                }
                if text.contains(lua::RESULT_TOO_LARGE) {
                    self.refuse_script(&mut script, lua::RESULT_TOO_LARGE);
                }
                match is_counted {
                    true => out.error(text.as_bytes()),
                    false => self.server.fail(&Fail::from(text), out, out.bytes.len()),
                }
            }
            other => unreachable!("a script does not end with {other:?}"),
        }
    }

    /// Stops a script that takes too much, and with it the enclosing transaction.
    fn refuse_script(&mut self, script: &mut Running, why: &'static str) {
        script.stop = Some(why);
        self.note_failure(&Fail::from(format!("OOM {why}")));
    }

    /// Suspends the running script or transaction until a later round. Its wave of changes stays open meanwhile.
    pub(super) fn suspend(&mut self, script: Option<(Running, Pipeline)>) {
        rare::mark(Site::CacheSuspended);
        self.cache.hold_wave(true);
        self.server.scripts.waiting = Some(Box::new(Waiting {
            script,
            client: self.client.id,
            generation: self.cache.generation(),
            now: self.now,
            wrote: self.wrote,
            before: Vec::new(),
            rest: VecDeque::new(),
            measures: Vec::new(),
        }));
    }

    /// Runs a command for a script.
    fn call_from_script(&mut self, script: &Running, args: Args, out: &mut Reply) {
        let row = self.admit_from_script(script, args);
        if row.is_err()
            && let Some(row) = table::named(args)
        {
            self.server.measures.refused(row);
        }
        if let Err(fail) = row.and_then(|row| Server::perform(self, row, args, out)) {
            self.note_failure(&fail);
            self.server.fail(&fail, out, 0);
        }
    }

    fn admit_from_script(&mut self, script: &Running, args: Args) -> Result<&'static Row, Fail> {
        let row = table::find(args).map_err(|_| {
            // A command called without its required subcommand still counts as a known command.
            match table::named(args.take(2)).or_else(|| table::get(&args[0]).filter(|_| args.len() == 1)) {
                Some(_) => Fail::new("ERR Wrong number of args calling Redis command from script"),
                None => Fail::new("ERR Unknown Redis command called from script"),
            }
        })?;
        if row.has(flag::NO_SCRIPT) && self.server.config.text("scripts-may-all") != "yes" {
            return Err(Fail::new("ERR This Redis command is not allowed from script"));
        }
        self.server.permit(self.client, row, args)?;
        if script.reads_only && row.has(flag::WRITE | flag::MAY_WRITE) {
            return Err(Fail::new("ERR Write commands are not allowed from read-only scripts."));
        }
        if row.has(flag::WRITE) {
            self.server.check_writes(self.role)?;
        }
        // A script that has changed something may go on, even if the memory is full.
        let has_changed = self.wrote != script.wrote;
        if row.has(flag::GROWS) && self.server.is_full && !script.ignores_memory && !has_changed {
            return Err(self.server.out_of_memory());
        }
        Ok(row)
    }
}

/// The keys and the other arguments of a script. `args[2]` is the number of keys.
pub(crate) fn keys_and_args(args: Args, why: Fail) -> Result<(Vec<Blob>, Vec<Blob>), Fail> {
    let count = crate::args::int(&args[2]).map_err(|_| why)?;
    if count < 0 {
        return Err(Fail::new("ERR Number of keys can't be negative"));
    }
    let rest = args.skip(3);
    if count > rest.len() as i64 {
        return Err(Fail::new("ERR Number of keys can't be greater than number of args"));
    }
    let copied = |part: Args| part.iter().map(Blob::from).collect();
    Ok((copied(rest.take(count as usize)), copied(rest.skip(count as usize))))
}
