//! The script interpreter: Lua 5.1, with the same libraries and limits as in Redis.
//!
//! The interpreter has its own stack, so a script can pause anywhere, even inside a callback, and resume
//! later. The interpreter knows neither keys nor clients: it asks the server for everything ([`Ask`]) and
//! receives the answer ([`Tell`]). Its results depend on nothing else.
//! Invariant: a script cannot leave state behind that another script could see.
//! Not here: which commands a script may call, and when it resumes (`server::scripts`).

mod answer;
mod bits;
mod call;
mod job;
mod json;
mod msgpack;
mod redis;
mod structs;

pub(crate) use job::*;

use crate::value::Blob;
use answer::{Names, Writer};
use call::add;
use corosensei::stack::DefaultStack;
use corosensei::{Coroutine, CoroutineResult, Yielder};
use mlua::debug::Debug;
use mlua::{
    Function, HookTriggers, Lua, LuaOptions, LuaString, Result, Scope, StdLib, Table, Value, VmState,
};
use plait_base::Mono;
use plait_wire::resp::Reply;
use std::cell::{Cell, RefCell};
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

/// Number of Lua instructions between two pauses of a script. They take about 50 µs.
const STEPS: u32 = 10_000;
/// A script also pauses after this time, because a library call or a concatenation can be slow. The time is
/// checked every `CHECK_STEPS` instructions.
const PAUSE_AFTER: Duration = Duration::from_millis(1);
const CHECK_STEPS: u32 = 500;
/// Address space reserved for the stack. Only the used part takes memory.
const STACK_BYTES: usize = 16 << 20;
/// Memory that all scripts together may use.
const MEMORY_BYTES_MAX: usize = 1 << 30;
/// A script may take so much however full the node is, because Lua collects its garbage late.
const SPARE_BYTES_MIN: usize = 4 << 20;
/// Above this memory use, garbage is collected as soon as a script ends. By itself, Lua would wait until the
/// memory use has doubled.
const GARBAGE_BYTES_MAX: usize = 64 << 20;

pub(crate) struct Machine {
    coroutine: Coroutine<Tell, Ask, ()>,
    /// True if a script has begun and not ended.
    is_busy: bool,
    memory: Rc<Cell<usize>>,
}

impl fmt::Debug for Machine {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Machine").field("is_busy", &self.is_busy).finish_non_exhaustive()
    }
}

impl Machine {
    pub fn new() -> Machine {
        let stack = DefaultStack::new(STACK_BYTES).expect("there is address space for a stack");
        let memory = Rc::default();
        let noted = Rc::clone(&memory);
        let coroutine = Coroutine::with_stack(stack, move |yielder: &_, first| live(yielder, first, &noted));
        Machine { coroutine, is_busy: false, memory }
    }

    /// Memory use of the interpreter after its last job, in bytes.
    pub fn memory(&self) -> usize {
        self.memory.get()
    }

    /// Runs the interpreter until its next request to the server.
    pub fn tell(&mut self, tell: Tell) -> Ask {
        match self.coroutine.resume(tell) {
            CoroutineResult::Yield(ask) => {
                self.is_busy = !matches!(ask, Ask::Done(_));
                ask
            }
            CoroutineResult::Return(()) => unreachable!("only `drop` ends it"),
        }
    }

    /// Stops the running script.
    pub fn stop(&mut self) {
        while self.is_busy {
            self.tell(Tell::Stop("stopped"));
        }
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        // The coroutine's stack still holds Lua values, so let the interpreter exit normally before dropping it.
        if !self.coroutine.done() {
            self.stop();
            self.coroutine.resume(Tell::End);
        }
    }
}

/// The server, as the interpreter sees it.
struct Host<'a> {
    yielder: &'a Yielder<Tell, Ask>,
    names: Names,
    /// If the server has stopped the script: the error, and the source location where the script stopped.
    stopped: RefCell<Option<(&'static str, Option<String>)>>,
}

impl Host<'_> {
    /// Waits for the server's answer.
    fn ask(&self, lua: &Lua, ask: Ask) -> Result<Tell> {
        match self.yielder.suspend(ask) {
            Tell::Stop(why) => {
                self.stopped.borrow_mut().get_or_insert_with(|| (why, place(lua)));
                // From now on, every instruction of this coroutine raises an error, so the script cannot continue by
                // catching errors.
                lua.set_global_hook(HookTriggers::new().every_nth_instruction(1), pause)?;
                Err(call::refuse(why))
            }
            other => Ok(other),
        }
    }
}

/// Lookup name of the pause function. That function asks the server whether the script may continue.
const PAUSE: &str = "pause";

fn pause(lua: &Lua, _: &Debug) -> Result<VmState> {
    lua.named_registry_value::<Function>(PAUSE)?.call::<()>(())?;
    Ok(VmState::Continue)
}

/// Main loop of the interpreter: sets up Lua, then runs one job after another.
fn live(yielder: &Yielder<Tell, Ask>, first: Tell, memory: &Cell<usize>) {
    let lua = Lua::new_with(StdLib::STRING | StdLib::TABLE | StdLib::MATH, LuaOptions::default())
        .expect("these libraries are safe");
    let host = Host {
        yielder,
        names: Names::new(&lua).expect("there is memory for a few names"),
        stopped: RefCell::default(),
    };
    let life = lua.scope(|scope| {
        let world = World::new(&lua, scope, &host)?;
        lua.set_memory_limit(MEMORY_BYTES_MAX)?;
        let mut tell = first;
        while let Tell::Begin(job) = tell {
            let done = world.work(job).unwrap_or_else(|why| Done::failed(why.to_string()));
            memory.set(lua.used_memory());
            tell = yielder.suspend(Ask::Done(done));
        }
        Ok(())
    });
    life.expect("the sandbox is correct");
}

/// Everything that scripts can reach.
struct World<'a> {
    lua: &'a Lua,
    host: &'a Host<'a>,
    /// The functions of `sandbox.lua`. The two most frequently used are also kept in `eval` and `call_function`.
    sandbox: Table,
    eval: Function,
    call_function: Function,
    json: Rc<RefCell<json::Settings>>,
    /// True if the script wants answers in RESP3.
    three: Rc<Cell<bool>>,
    random: Rc<Cell<u64>>,
}

impl<'a> World<'a> {
    fn new(lua: &'a Lua, scope: &'a Scope<'a, '_>, host: &'a Host<'a>) -> Result<World<'a>> {
        let (json, three, random) = (Rc::default(), Rc::default(), Rc::default());
        let sandbox = lua.create_table()?;
        sandbox.raw_set("redis", redis::library(lua, scope, host, &three)?)?;
        sandbox.raw_set("cjson", json::library(lua, Rc::clone(&json))?)?;
        sandbox.raw_set("cmsgpack", msgpack::library(lua)?)?;
        sandbox.raw_set("struct", structs::library(lua)?)?;
        sandbox.raw_set("bit", bits::library(lua)?)?;
        sandbox.raw_set("flags", lua.create_table_from(FLAGS.map(|flag| (flag, true)))?)?;
        sandbox
            .raw_set("is_name", lua.create_function(|_, name: LuaString| Ok(is_name(&name.as_bytes())))?)?;
        sandbox.raw_set("reveal", lua.create_function(redis::reveal)?)?;
        sandbox.raw_set("set_read_only", plait_lua::set_read_only(lua)?)?;
        sandbox.raw_set("place", lua.create_function(|lua, ()| Ok(place(lua)))?)?;
        add_random(lua, &random)?;
        let pause = scope.create_function(|lua, ()| host.ask(lua, Ask::Pause).map(drop))?;
        lua.set_named_registry_value(PAUSE, pause)?;
        lua.load(include_str!("lua/sandbox.lua")).set_name("=sandbox").call::<()>(&sandbox)?;
        let (eval, call_function) = (sandbox.raw_get("eval")?, sandbox.raw_get("call")?);
        Ok(World { lua, host, sandbox, eval, call_function, json, three, random })
    }

    /// Makes the next job pause regularly.
    fn set_hook(&self, stopwatch: fn() -> Mono) -> Result<()> {
        let (steps, resumed) = (Cell::new(0), Cell::new(stopwatch()));
        let triggers = HookTriggers::new().every_nth_instruction(CHECK_STEPS);
        self.lua.set_global_hook(triggers, move |lua, at| {
            steps.update(|steps| steps + CHECK_STEPS);
            if steps.get() >= STEPS || stopwatch().since(resumed.get()) >= PAUSE_AFTER {
                match pause(lua, at) {
                    // The stack is full, so no function can be called. Pause at the next check.
                    Err(mlua::Error::StackError) => return Ok(VmState::Continue),
                    paused => paused?,
                };
                steps.set(0);
                resumed.set(stopwatch());
            }
            Ok(VmState::Continue)
        })
    }

    fn work(&self, job: Job) -> Result<Done> {
        self.set_hook(if let Job::Run(run) = &job { run.stopwatch } else { || Mono(0) })?;
        let before = self.lua.used_memory();
        let spare = if let Job::Run(run) = &job { run.spare_bytes } else { u64::MAX };
        let spare = spare.clamp(SPARE_BYTES_MIN as u64, MEMORY_BYTES_MAX as u64) as usize;
        self.lua.set_app_data(call::Spare(spare));
        self.lua.set_memory_limit((before + spare).min(MEMORY_BYTES_MAX))?;
        let done = self.begin(&job);
        self.lua.set_memory_limit(MEMORY_BYTES_MAX)?;
        let used = self.lua.used_memory();
        if used > GARBAGE_BYTES_MAX || used > before + spare / 8 {
            self.lua.gc_collect()?;
        }
        // If the server has stopped the script, report the server's reason instead of the script's own error.
        let Some((why, place)) = self.host.stopped.take() else { return done };
        let script = if let Job::Run(run) = &job { &run.name } else { "" };
        Ok(Done::failed(located(why.to_owned(), script, place)))
    }

    fn begin(&self, job: &Job) -> Result<Done> {
        Ok(match job {
            Job::Compile { name, code } => {
                let why: Option<LuaString> =
                    self.call("compile", (name.as_str(), self.lua.create_string(code)?))?;
                why.map_or(Done::Nothing, |why| Done::Refused(why.to_string_lossy()))
            }
            Job::Forget => self.call("forget", ()).map(|()| Done::Nothing)?,
            Job::Load { library, code } => {
                let code = self.lua.create_string(code)?;
                let (found, why): (Option<Vec<Table>>, Option<LuaString>) =
                    self.call("load", (library.as_str(), code))?;
                match found {
                    Some(found) => Done::Loaded(found.iter().map(registered).collect::<Result<_>>()?),
                    None => Done::Refused(why.map_or(String::new(), |why| why.to_string_lossy())),
                }
            }
            Job::Unload { library } => self.call("unload", library.as_str()).map(|()| Done::Nothing)?,
            Job::Run(run) => self.run(run)?,
        })
    }

    fn call<R: mlua::FromLuaMulti>(&self, name: &str, args: impl mlua::IntoLuaMulti) -> Result<R> {
        self.sandbox.raw_get::<Function>(name)?.call(args)
    }

    fn run(&self, run: &Run) -> Result<Done> {
        self.three.set(false);
        self.random.set(run.seed & RANDOM_BITS);
        *self.json.borrow_mut() = json::Settings::default();
        let strings = |words: &[Blob]| self.lua.create_sequence_from(words.iter().map(LuaString::wrap));
        let (keys, args) = (strings(&run.keys)?, strings(&run.args)?);
        type Ended = (bool, Value, Option<bool>, Option<String>);
        let (ok, value, is_counted, place): Ended = match &run.library {
            None => self.eval.call((run.name.as_str(), keys, args))?,
            Some(library) => {
                self.call_function.call((library.as_str(), run.name.to_ascii_lowercase(), keys, args))?
            }
        };
        if ok {
            let mut out = Reply::new(run.three);
            out.allow(run.spare_bytes);
            let mut writer =
                Writer { names: &self.host.names, out, three: self.three.get(), errors: Vec::new() };
            writer.value(&value, 0)?;
            return Ok(Done::Answer { bytes: writer.out.bytes, errors: writer.errors });
        }
        let text = located(value.to_string()?, &run.name, place);
        Ok(Done::Failed { text, is_counted: is_counted.unwrap_or(false) })
    }
}

/// Adds the script's name and the source location to an error.
fn located(why: String, script: &str, place: Option<String>) -> String {
    match place {
        Some(place) if !script.is_empty() => format!("{why} script: {script}, on @{place}."),
        _ => why,
    }
}

fn registered(function: &Table) -> Result<Registered> {
    Ok(Registered {
        name: function.raw_get("function_name")?,
        description: function.raw_get("description")?,
        flags: function.raw_get("flags")?,
    })
}

/// The innermost source location of the running script, such as `user_script:1`.
fn place(lua: &Lua) -> Option<String> {
    let mut level = 1;
    while let Some(found) = lua.inspect_stack(level, |at| {
        (at.source().short_src.map(|source| source.into_owned()), at.current_line())
    }) {
        if let (Some(source), Some(line)) = found
            && source.starts_with("user_")
        {
            return Some(format!("{source}:{line}"));
        }
        level += 1;
    }
    None
}

/// Bit mask for the state of the random number generator.
const RANDOM_BITS: u64 = (1 << 48) - 1;

/// Replaces the random numbers of Lua by those of C's `lrand48`, which are the same on every machine.
fn add_random(lua: &Lua, state: &Rc<Cell<u64>>) -> Result<()> {
    let math: Table = lua.globals().raw_get("math")?;
    let own = state.clone();
    add(lua, &math, "random", move |lua, call| {
        own.set((own.get().wrapping_mul(0x5_deec_e66d) + 0xb) & RANDOM_BITS);
        let max = i32::MAX as u64;
        let share = ((own.get() >> 17) % max) as f64 / max as f64;
        let (from, to) = match call.len() {
            0 => return Ok(share),
            1 => (1, call.int(lua, 1)?),
            2 => (call.int(lua, 1)?, call.int(lua, 2)?),
            _ => return call::fail("wrong number of arguments"),
        };
        if from > to {
            return Err(call.bad(call.len(), "interval is empty"));
        }
        Ok((share * (to - from + 1) as f64).floor() + from as f64)
    })?;
    let own = state.clone();
    add(lua, &math, "randomseed", move |lua, call| {
        let seed = call.int(lua, 1)? as u32;
        own.set((u64::from(seed) << 16) + 0x330e);
        Ok(())
    })
}
