//! Fuzzes the target that `PLAIT_FUZZ` names. Its examples are first written to the directory `PLAIT_FUZZ_CORPUS`.
#![no_main]

use plait_parsers::{TARGETS, Target};
use std::path::Path;
use std::sync::LazyLock;

static TARGET: LazyLock<&Target> = LazyLock::new(|| {
    let name = std::env::var("PLAIT_FUZZ").unwrap_or_default();
    TARGETS.iter().find(|target| target.name == name).unwrap_or_else(|| {
        eprintln!("there is no target '{name}'; there are {}", TARGETS.map(|target| target.name).join(", "));
        std::process::exit(2)
    })
});

fn write_examples() {
    let corpus = std::env::var_os("PLAIT_FUZZ_CORPUS").expect("the script names a directory");
    for (n, example) in (TARGET.examples)().iter().enumerate() {
        std::fs::write(Path::new(&corpus).join(format!("example-{n}")), example)
            .expect("the script has made it");
    }
}

libfuzzer_sys::fuzz_target!(init: write_examples(), |bytes: &[u8]| (TARGET.check)(bytes));
