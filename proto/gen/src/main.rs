//! Writes `proto/src/gen` from `proto/proto`, and the same for the copy of `raft-proto` beside it. With `--check`,
//! only reports whether the code agrees with its source.
//!
//! This needs no `protoc`, because protox reads the files. The generated code is committed, so that a normal build
//! needs neither this program nor its dependencies. CI runs it with `--check`.

mod raft;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

const FILES: [&str; 5] = [
    "plait/admin/v1/admin.proto",
    "plait/cache/v1/cache.proto",
    "plait/client/v1/client.proto",
    "plait/files/v1/files.proto",
    "plait/peer/v1/peer.proto",
];

/// The files that reflection describes.
const FOR_CLIENTS: [&str; 3] =
    ["plait/cache/v1/cache.proto", "plait/client/v1/client.proto", "plait/files/v1/files.proto"];

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let check = match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] => false,
        ["--check"] => true,
        _ => {
            eprintln!("usage: plait-proto-gen [--check]; got {arguments:?}");
            return ExitCode::from(2);
        }
    };
    let proto =
        Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the generator lies inside proto/").to_owned();
    match run(&proto, check) {
        Ok(0) => ExitCode::SUCCESS,
        Ok(n) => {
            eprintln!(
                "{n} generated files differ from their source; run `cargo run --manifest-path proto/gen/Cargo.toml`"
            );
            ExitCode::from(1)
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(70)
        }
    }
}

/// Writes or checks all files. Returns the number of files that differed.
fn run(proto: &Path, check: bool) -> Result<usize, Box<dyn std::error::Error>> {
    let scratch = Scratch::new()?;
    let set = protox::compile(FILES, [proto.join("proto")])?;
    tonic_prost_build::configure().bytes(".").out_dir(&scratch.0).compile_fds(set)?;

    let mut for_clients = protox::Compiler::new([proto.join("proto")])?;
    for_clients.include_imports(true).include_source_info(true).open_files(FOR_CLIENTS)?;
    std::fs::write(scratch.0.join("descriptors.bin"), for_clients.encode_file_descriptor_set())?;

    let ours = update(&scratch.0, &proto.join("src/gen"), check)?;
    drop(scratch);

    let (scratch, vendored) = (Scratch::new()?, proto.join("raft-proto-0.7.0"));
    raft::generate(&vendored.join("proto"), &scratch.0)?;
    Ok(ours + update(&scratch.0, &vendored.join("src/gen"), check)?)
}

/// Makes `target` equal to `generated`. With `check`, returns the number of files that differ instead.
fn update(generated: &Path, target: &Path, check: bool) -> std::io::Result<usize> {
    let fresh = read(generated)?;
    let stale = read(target)?;
    let mut differing = 0;
    for (name, text) in &fresh {
        if stale.iter().any(|(old, was)| old == name && was == text) {
            continue;
        }
        differing += 1;
        if check {
            eprintln!("differs: {}", target.join(name).display());
        } else {
            std::fs::create_dir_all(target)?;
            std::fs::write(target.join(name), text)?;
        }
    }
    for (name, _) in stale.iter().filter(|(old, _)| !fresh.iter().any(|(name, _)| name == old)) {
        differing += 1;
        if check {
            eprintln!("has no proto file: {}", target.join(name).display());
        } else {
            std::fs::remove_file(target.join(name))?;
        }
    }
    Ok(if check { differing } else { 0 })
}

fn read(directory: &Path) -> std::io::Result<Vec<(String, Vec<u8>)>> {
    let mut files = Vec::new();
    if directory.exists() {
        for entry in std::fs::read_dir(directory)? {
            let entry = entry?;
            files.push((entry.file_name().to_string_lossy().into_owned(), std::fs::read(entry.path())?));
        }
    }
    files.sort();
    Ok(files)
}

/// A temporary directory, which is removed when this is dropped.
struct Scratch(PathBuf);

impl Scratch {
    fn new() -> std::io::Result<Scratch> {
        let path = std::env::temp_dir().join(format!("plait-proto-gen-{}", std::process::id()));
        std::fs::create_dir_all(&path)?;
        Ok(Scratch(path))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}
