//! Finds where a link of an application leads, also if its target does not exist yet. The target may lie in a writable
//! directory, which is filled only later.

use std::path::{Component, Path, PathBuf};

/// Linux follows as many links in one path.
const LINKS_MAX: u32 = 40;
/// The directory in which the cloud builds and runs a project.
const IN_THE_CLOUD: &str = "/app";

/// The absolute path of `link` with all links in it followed. `None` if they form a loop.
/// With `release`, a target below `/app` is taken to lie in that directory.
pub fn target(link: &Path, release: Option<&Path>) -> Option<PathBuf> {
    follow(PathBuf::new(), link, release, &mut 0)
}

fn follow(mut reached: PathBuf, rest: &Path, release: Option<&Path>, links: &mut u32) -> Option<PathBuf> {
    for part in rest.components() {
        match part {
            Component::CurDir => continue,
            Component::ParentDir => _ = reached.pop(),
            part => reached.push(part),
        }
        let Ok(to) = reached.read_link() else { continue };
        *links += 1;
        if *links > LINKS_MAX {
            return None;
        }
        reached.pop();
        let moved = release.filter(|top| !to.starts_with(top)).zip(to.strip_prefix(IN_THE_CLOUD).ok());
        reached =
            follow(reached, &moved.map_or(to.clone(), |(top, inside)| top.join(inside)), release, links)?;
    }
    Some(reached)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_followed_through_what_is_missing() {
        let top =
            std::env::temp_dir().canonicalize().unwrap().join(format!("plait-links-{}", std::process::id()));
        std::fs::create_dir_all(top.join("pub")).unwrap();
        for (link, to) in [
            ("pub/sitemap.xml", "media/sitemap.xml"),
            ("settings", "app/etc"),
            ("pub/secret", "../settings/./env.php"),
            ("pub/cloud", "/app/pub/media/x"),
            ("pub/out", "../../elsewhere"),
            ("pub/loop", "loop"),
        ] {
            std::os::unix::fs::symlink(to, top.join(link)).unwrap();
        }
        let leads = |link: &str| target(&top.join(link), Some(&top));
        assert_eq!(leads("pub/sitemap.xml"), Some(top.join("pub/media/sitemap.xml")));
        assert_eq!(leads("pub/secret"), Some(top.join("app/etc/env.php")));
        assert_eq!(leads("pub/cloud"), Some(top.join("pub/media/x")));
        assert_eq!(leads("pub/out"), Some(top.with_file_name("elsewhere")));
        assert_eq!(leads("pub/loop"), None);
        std::fs::remove_dir_all(top).unwrap();
    }
}
