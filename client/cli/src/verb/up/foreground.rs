//! The options of `plait up` for a container or a service manager: `--init-dir` and `--foreground`.

use crate::cli::Ctx;
use crate::verb::sql;
use flate2::read::MultiGzDecoder;
use plait_control::fail::{Fail, Res};
use plait_control::ops::owner::{self, Removal};
use plait_control::ops::{init, up};
use plait_control::process::Process;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

const LOADED: [&str; 2] = [".sql", ".sql.gz"];
/// MariaDB's image also runs these, so it would be wrong to pass over them.
const REFUSED: [&str; 3] = [".sh", ".sql.xz", ".sql.zst"];

fn has_ending(path: &Path, endings: &[&str]) -> bool {
    let name = path.to_string_lossy().to_lowercase();
    endings.iter().any(|ending| name.ends_with(ending))
}

/// The SQL files of a directory, in the order of their names.
fn sql_files(ctx: &Ctx, dir: &Path) -> Res<Vec<PathBuf>> {
    let paths: io::Result<Vec<PathBuf>> =
        dir.read_dir().and_then(|all| all.map(|it| Ok(it?.path())).collect());
    let mut paths = paths.map_err(|error| {
        Fail::usage(format!("can't read the directory {}", dir.display()), error.to_string())
            .next("give --init-dir a directory that this user may read")
    })?;
    paths.retain(|path| !path.file_name().unwrap_or_default().as_encoded_bytes().starts_with(b"."));
    paths.sort();

    if let Some(path) = paths.iter().find(|path| has_ending(path, &REFUSED)) {
        return Err(Fail::usage(
            format!("can't load {}", path.display()),
            "--init-dir takes .sql and .sql.gz",
        )
        .next("convert the file, or move it away"));
    }
    for other in paths.extract_if(.., |path| !has_ending(path, &LOADED)) {
        ctx.say.note(&format!("{} is no SQL file, and is not loaded", other.display()));
    }
    Ok(paths)
}

async fn load(ctx: &Ctx, path: &Path) -> Res<()> {
    let file = File::open(path).map_err(|error| {
        Fail::usage(format!("can't read {}", path.display()), error.to_string())
            .next("mount it too, and let this user read it")
    })?;
    let input: Box<dyn Read> =
        if has_ending(path, &[".gz"]) { Box::new(MultiGzDecoder::new(file)) } else { Box::new(file) };

    let control = ctx.control();
    let step = control.step("init", format!("loading {}", path.display()));
    sql::load(ctx, input)
        .await
        .map_err(|fail| Fail { what: format!("{}: {}", path.display(), fail.what), ..fail })?;
    step.done("");
    Ok(())
}

/// Makes the cluster from the files of `dir`, unless it exists.
pub(super) async fn initialise(ctx: &Ctx, options: &up::Options, dir: &Path) -> Res<()> {
    let files = if ctx.place.exists() { Vec::new() } else { sql_files(ctx, dir)? };
    if files.is_empty() {
        return Ok(());
    }

    init::if_new(&ctx.control(), options, async |place| {
        for path in &files {
            load(&ctx.at(place.clone()), path).await?;
        }
        Ok(())
    })
    .await
}

/// Starts the cluster, and keeps it until a signal comes or it is stopped.
pub(super) async fn in_foreground(ctx: &Ctx, options: &up::Options) -> Res<()> {
    let control = ctx.control();
    let serve = async {
        let up = Box::pin(up::up(&control, options, None)).await?;
        // `PLAIT_FOREGROUND` also reaches the commands that a user runs in the service's container.
        if owner::has_other(&ctx.place) {
            return super::show(ctx, up);
        }

        owner::appoint(&ctx.place, Process::myself(), Removal::Nothing)?;
        super::show(ctx, up).unwrap_or_else(|fail| ctx.say.note(&fail.to_string()));
        match control.unless_cancelled(owner::await_down(&ctx.place)).await {
            Ok(()) => Ok(()),
            Err(_) => owner::end(&control.after_cancellation(), Removal::Nothing).await,
        }
    };
    control.cancelled_by_signals(serve).await
}
