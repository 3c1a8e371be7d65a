//! Compiles the Lua 5.1 of the crate `lua-src`, with the changes in `fixes.rs`.

mod fixes;

use std::error::Error;
use std::path::{Path, PathBuf};
use std::{env, fs};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

fn main() -> Result<()> {
    println!("cargo:rerun-if-changed=build");
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let (stock, fixed) = (find_sources(&out.join("stock"))?, out.join("fixed"));
    fs::create_dir_all(&fixed)?;
    let mut build = cc::Build::new();
    for path in files(&stock)? {
        let copy = fixed.join(path.file_name().ok_or("a file has a name")?);
        // `fs::copy` would also copy the permissions, and the original may be read-only.
        fs::write(&copy, fs::read(&path)?)?;
        if copy.extension().is_some_and(|extension| extension == "c") {
            build.file(copy);
        }
    }
    for fixes::Fix { file, old, new } in fixes::ALL {
        let text = fs::read_to_string(fixed.join(file))?;
        if text.matches(old).count() != 1 {
            return Err(format!("{file} of lua-src must contain `{old}` once; update build/fixes.rs").into());
        }
        fs::write(fixed.join(file), text.replace(old, new))?;
    }
    // Lua 5.1 relies on signed integers that wrap.
    build.define("LUA_USE_POSIX", None).flag("-fwrapv").opt_level(2).warnings(false);

    // The linker sees this library before mlua, which needs all of it. Only Apple's linker searches a library again.
    if env::var("CARGO_CFG_TARGET_VENDOR")? != "apple" {
        build.link_lib_modifier("+whole-archive");
    }
    Ok(build.try_compile("plait_lua")?)
}

fn files(directory: &Path) -> Result<Vec<PathBuf>> {
    let mut files = fs::read_dir(directory)?.map(|file| Ok(file?.path())).collect::<Result<Vec<_>>>()?;
    files.sort();
    Ok(files)
}

/// Returns the directory of Lua's sources. `lua-src` has no function for that. So it compiles them into `out`
/// without optimisation, and the compiler lists the files that it reads (`-MD`).
fn find_sources(out: &Path) -> Result<PathBuf> {
    let flags = format!("{} -MD", env::var("CFLAGS").unwrap_or_default());
    #[allow(unsafe_code)]
    // SAFETY: this program has no other thread.
    unsafe {
        env::set_var("CFLAGS", flags);
    }
    let built = lua_src::Build::new().out_dir(out).opt_level("0").debug(false).try_build(lua_src::Lua51)?;
    let list = files(built.lib_dir())?.into_iter().find(|path| path.to_string_lossy().ends_with("lapi.d"));
    // The list is a rule for `make`, such as `lapi.o: DIRECTORY/lapi.c DIRECTORY/lua.h`.
    let rule = fs::read_to_string(list.ok_or("the C compiler did not list its inputs (-MD)")?)?;
    let directory = rule.split_once("lapi.o:").and_then(|(_, inputs)| inputs.split_once("lapi.c"));
    let (directory, _) = directory.ok_or("the C compiler's list of inputs does not name lapi.c")?;
    let escapes = [("\\\n", ""), ("\\ ", " "), ("\\#", "#"), ("$$", "$")];
    let directory = escapes.iter().fold(directory.to_owned(), |text, (from, to)| text.replace(from, to));
    Ok(directory.trim().into())
}
