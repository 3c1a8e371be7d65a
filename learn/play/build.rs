//! Cuts the lines that the playground quotes out of the sources, so that it always shows the code that runs.

// A build script may read files, although its crate may not.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

use std::fmt::Write;
use std::path::{Path, PathBuf};

/// Number of lines that are shown before the marked one, and after it.
const AROUND: usize = 5;

fn main() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let read = |path: &str| {
        println!("cargo:rerun-if-changed={}", root.join(path).display());
        std::fs::read_to_string(root.join(path)).unwrap_or_else(|why| panic!("{path}: {why}"))
    };
    let mut code = String::from("&[");
    for quote in read("learn/play/challenges.toml").lines().filter_map(|line| line.strip_prefix("quote = ")) {
        let quote = quote.trim().trim_matches('"');
        let (path, wanted) = quote.split_once(": ").expect("a quote is `PATH: TEXT`");
        let text = read(path);
        let lines: Vec<&str> = text.lines().collect();
        let at = lines
            .iter()
            .position(|line| line.trim() == wanted)
            .or_else(|| lines.iter().position(|line| line.contains(wanted)));
        let at =
            at.unwrap_or_else(|| panic!("challenges.toml quotes `{wanted}`, which {path} no longer has"));
        let first = at.saturating_sub(AROUND);
        let lines = &lines[first..lines.len().min(at + AROUND + 1)];
        write!(
            code,
            "({quote:?}, Quote {{ path: {path:?}, first: {}, marked: {}, lines: &{lines:?} }}),",
            first + 1,
            at + 1
        )
        .expect("a string takes all");
    }
    let out = PathBuf::from(std::env::var_os("OUT_DIR").expect("cargo sets it"));
    std::fs::write(out.join("quotes.rs"), code + "]").expect("the build directory can be written");
}
