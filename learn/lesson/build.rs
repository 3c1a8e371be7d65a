//! Lists the files of the folder `labs` at the top of the project, so that the program contains them.

use std::fmt::Write;
use std::path::{Path, PathBuf};

fn entries(dir: &Path) -> Vec<PathBuf> {
    let listed = std::fs::read_dir(dir).unwrap_or_else(|e| panic!("{}: {e}", dir.display()));
    let mut paths: Vec<PathBuf> = listed.map(|entry| entry.expect("an entry").path()).collect();
    paths.sort();
    paths
}

fn main() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../labs");
    println!("cargo:rerun-if-changed={}", root.display());
    let name = |path: &Path| path.file_name().expect("it has a name").to_string_lossy().into_owned();
    let mut code = String::from("&[");
    for lab in entries(&root).iter().filter(|path| path.is_dir()) {
        write!(code, "({:?}, &[", name(lab)).expect("a string takes all");
        for file in entries(lab).into_iter().filter(|path| path.is_file()) {
            write!(code, "({:?}, include_bytes!({file:?})),", name(&file)).expect("a string takes all");
        }
        code += "]),";
    }
    let out = PathBuf::from(std::env::var_os("OUT_DIR").expect("cargo sets it"));
    std::fs::write(out.join("built_in.rs"), code + "]").expect("the build directory can be written");
}
