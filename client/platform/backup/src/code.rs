//! The site in a backup: its description, and the code that is deployed.

use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Place};
use plait_site::description::{Site, Source};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

/// The description, and the list of the files that were copied to the mount.
const FILES: [&str; 2] = ["site.toml", "seeded.json"];

/// Longest wait for a command that changes the site. An installation takes minutes.
const BUSY_MAX: Duration = Duration::from_secs(600);

/// Links the files of a tree into another place. Links to the mount are left out, because a site makes them again.
fn link(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::create_dir(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let (from, to, kind) = (entry.path(), to.join(entry.file_name()), entry.file_type()?);
        let linked = match () {
            _ if kind.is_dir() => link(&from, &to),
            _ if kind.is_symlink() && from.read_link()?.is_absolute() => Ok(()),
            _ => std::fs::hard_link(&from, &to).or_else(|_| std::fs::copy(&from, &to).map(drop)),
        };
        // An application may remove its generated code at any time.
        linked.or_else(|e| if e.kind() == ErrorKind::NotFound { Ok(()) } else { Err(e) })?;
    }
    Ok(())
}

pub async fn save(ctx: &Context, contents: &Path) -> Res<()> {
    let (place, site) = (&ctx.place, ctx.place.site());
    if !Site::path(place).exists() {
        return Ok(());
    }

    let _only = ctx.lock(&site.join("lock"), ctx.patience(BUSY_MAX)).await?.ok_or_else(|| {
        Fail::timeout("the code was not backed up", "another command changes the site").next("try again")
    })?;

    let Some(code) =
        Site::load(place)?.map(|site| site.copies(place).join("n1")).filter(|code| code.exists())
    else {
        return Ok(());
    };
    link(&code, &contents.join("code")).map_err(|e| Fail::file("back up", &code, &e))?;
    for file in FILES.into_iter().filter(|file| site.join(file).exists()) {
        std::fs::copy(site.join(file), contents.join(file))
            .map_err(|e| Fail::file("back up", &site.join(file), &e))?;
    }
    Ok(())
}

/// Gives the site to the cluster in `scratch`, which will be moved to `place`. Returns false if the backup has none.
/// An application of the user's then comes from the backup's code, and no longer from the user's directory.
pub fn restore(contents: &Path, scratch: &Place, place: &Place) -> Res<bool> {
    if !contents.join(FILES[0]).exists() {
        return Ok(false);
    }
    home::make_dir(&scratch.site())?;
    let take = |from: &str, to: &str| {
        std::fs::rename(contents.join(from), scratch.site().join(to))
            .map_err(|e| Fail::file("move", &contents.join(from), &e))
    };
    FILES.into_iter().filter(|file| contents.join(file).exists()).try_for_each(|file| take(file, file))?;
    let Some(mut site) = Site::load(scratch)? else { return Ok(false) };
    if let Source::Directory(dir) = &mut site.application.source {
        take("code", "restored")?;
        *dir = place.site().join("restored");
    }
    site.save(scratch).map(|()| true)
}
