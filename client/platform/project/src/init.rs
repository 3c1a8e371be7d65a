//! `plait project init` writes the demonstration shop as a project.

use crate::git::Git;
use crate::rules::{INTEGRATION, TIERS};
use plait_control::fail::{Fail, Res};
use plait_site::description::Kind;
use std::path::Path;

const FILES: [(&str, &str); 4] = [
    (".magento.app.yaml", include_str!("../shop/app.yaml")),
    (".magento.env.yaml", include_str!("../shop/env.yaml")),
    (".magento/routes.yaml", include_str!("../shop/routes.yaml")),
    (".magento/services.yaml", include_str!("../shop/services.yaml")),
];

/// Makes a repository with one commit and the four branches, in a directory that is new or empty.
pub fn init(dir: &Path) -> Res<()> {
    if dir.symlink_metadata().is_ok() && !dir.read_dir().is_ok_and(|mut entries| entries.next().is_none()) {
        return Err(Fail::usage(
            format!("no project is made in {}", dir.display()),
            "it exists, and is no empty directory",
        )
        .next("name a new directory"));
    }
    for (path, text) in FILES.iter().chain(plait_site::preset::files(Kind::Shop)) {
        let path = dir.join(path);
        let written =
            path.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| std::fs::write(&path, text));
        written.map_err(|e| {
            Fail::unfit(format!("can't write {}", path.display()), e.to_string())
                .next("name another directory")
        })?;
    }
    let git = Git::init(dir, INTEGRATION.branch, "The demonstration shop")?;
    let commit = git.checked_out()?;
    TIERS.iter().try_for_each(|tier| git.advance(tier.branch, INTEGRATION.branch, &commit))
}
