//! Stands in for the interpreter in WebAssembly, which has neither a C library nor a second stack. It refuses all code.

// Most of what the server could say or hear never occurs here.
#[allow(dead_code)]
mod job;

pub(crate) use job::*;

#[derive(Debug)]
pub(crate) struct Machine;

impl Machine {
    pub fn new() -> Machine {
        Machine
    }

    pub fn memory(&self) -> usize {
        0
    }

    pub fn tell(&mut self, _: Tell) -> Ask {
        Ask::Done(Done::Refused(
            "EVAL, SCRIPT LOAD and FUNCTION LOAD need Lua, which a browser lacks; `plait play` has it".into(),
        ))
    }

    pub fn stop(&mut self) {}
}
