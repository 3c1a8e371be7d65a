//! Lua 5.1 for the cache's scripts: the sources of the crate `lua-src`, with the changes that Redis has made to its copy.
//!
//! Scripts for Redis depend on details of this interpreter, such as the format of numbers, the order of `pairs` and
//! the texts of errors. Its authors no longer change version 5.1, so the build applies the fixes of memory safety, a
//! hash of whole strings, and read-only tables (`build/fixes.rs`). `mlua` uses the result.
//! Not here: what scripts may call (`plait-cache`).
#![allow(unsafe_code)]

use mlua::{Function, Lua, Result};
use mlua_sys::lua_State;
use std::ffi::c_int;

unsafe extern "C-unwind" {
    fn plait_set_read_only(state: *mut lua_State) -> c_int;
}

/// Creates the Lua function `set_read_only(table, yes)`, which returns the table. Every change of a read-only table
/// raises an error, also with `rawset`, `setmetatable` and the library `table`.
pub fn set_read_only(lua: &Lua) -> Result<Function> {
    // SAFETY: it is an ordinary C function for Lua, and checks the type of its argument.
    unsafe { lua.create_c_function(plait_set_read_only) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The text that `code` returns, or its error.
    fn run(code: &str) -> String {
        let lua = Lua::new();
        let result = lua.load(code).call::<String>(set_read_only(&lua).expect("there is memory"));
        result.unwrap_or_else(|error| error.to_string())
    }

    #[test]
    fn the_name_of_a_chunk_outlives_a_collection_during_parsing() {
        // The default name `=(load)` has no other reference. New strings of its size would take its memory.
        let code = "local kept = {}
            local chunk = load(function()
              collectgarbage()
              for i = 1, 100 do kept[#kept + 1] = tostring(1000000 + #kept) end
              if #kept <= 300 then return ' ' elseif #kept == 400 then return 'error(\"here\")' end
            end)
            return select(2, pcall(chunk))";
        assert_eq!(run(code), "(load):1: here");
    }

    #[test]
    fn unpack_refuses_ranges_that_overflow() {
        for range in ["0, 2^31 - 1", "-2, 2^31 - 1", "-2^31, 2^31 - 1", "-2^31, 1", "1, 7998"] {
            let answer = run(&format!("return unpack({{1, 2, 3}}, {range})"));
            assert!(answer.contains("too many results to unpack"), "{range}: {answer}");
        }
        assert_eq!(run("return select('#', unpack({}, 1, 7997))"), "7997");
        assert_eq!(run("return select('#', unpack({}, 2^31 - 2, 2^31 - 1))"), "2");
        assert_eq!(run("return tostring((unpack({1}, -2^31, -2^31)))"), "nil");
    }

    #[test]
    fn compiled_chunks_are_not_loaded() {
        let answer = run("return select(2, loadstring(string.dump(function() end)))");
        assert!(answer.contains("unexpected symbol"), "{answer}");
    }

    #[test]
    fn every_byte_of_a_long_string_counts_for_its_hash() {
        // The order of `pairs` shows the hashes. Keys with one hash would have the same order in each round.
        let code = "local first
            for at = 1, 200 do
              local keys, order = {}, ''
              for n = 1, 16 do keys[('x'):rep(at - 1) .. string.char(n * 7) .. ('x'):rep(200 - at)] = n end
              for _, n in pairs(keys) do order = order .. n .. ' ' end
              if order == first then return 'byte ' .. at .. ' does not count' end
              first = first or order
            end
            return 'all count'";
        assert_eq!(run(code), "all count");
    }

    #[test]
    fn nothing_changes_a_read_only_table() {
        for change in [
            "t.new = 1",
            "t[1] = nil",
            "rawset(t, 1, 0)",
            "table.insert(t, 1)",
            "table.remove(t)",
            "table.sort(t)",
            "setmetatable(t, {})",
            "setmetatable({}, {__newindex = t}).new = 1",
            "setfenv(1, t) new = 1",
        ] {
            let answer = run(&format!("local t = (...)({{2, 1}}, true) {change} return 'changed'"));
            assert!(answer.contains("Attempt to modify a readonly table"), "{change}: {answer}");
        }
        assert_eq!(
            run("local set = ... local t = set(set({}, true), false) t[1] = 'new' return t[1]"),
            "new"
        );
    }
}
