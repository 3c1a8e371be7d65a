//! Lists the labs for `it/labs.rs`, which makes a test of each.

use std::path::Path;

fn main() -> std::io::Result<()> {
    println!("cargo::rerun-if-changed=../learn/labs");

    let mut lines = Vec::new();
    for entry in std::fs::read_dir("../learn/labs")? {
        let folder = entry?.path();
        let Ok(plan) = std::fs::read_to_string(folder.join("lab.toml")) else { continue };
        // The playground's own tests run the labs that need its commands.
        if !plan.contains("\nplay = ") {
            let id = folder.file_name().unwrap_or_default().to_string_lossy();
            lines.push(format!("lab!(lab_{}, {id:?});\n", id.replace('-', "_")));
        }
    }
    lines.sort();

    let out = std::env::var_os("OUT_DIR").expect("cargo sets it");
    std::fs::write(Path::new(&out).join("labs.rs"), lines.concat())
}
