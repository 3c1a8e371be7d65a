//! Recognises when AppArmor forbids a mount. Ubuntu's profile for `fusermount3` allows only a few places.
//!
//! Only root can list the profiles that are loaded, so this reads the files from which they are loaded.

use std::io;
use std::path::Path;

const PROFILE: &str = "etc/apparmor.d/fusermount3";
const LOCAL_RULES: &str = "etc/apparmor.d/local/fusermount3";
const ALLOWED: [&str; 6] = ["/home", "/root", "/mnt", "/media", "/tmp", "/run/user"];

/// Returns whether the profile is in force on the system whose files are below `root`.
fn is_enforced(root: &Path) -> bool {
    let read = |file| std::fs::read_to_string(root.join(file));
    read("sys/module/apparmor/parameters/enabled").is_ok_and(|flag| flag.trim() == "Y")
        && read(PROFILE)
            .is_ok_and(|text| !text.lines().any(|it| it.contains("flags=") && it.contains("complain")))
        && root.join("etc/apparmor.d/disable/fusermount3").symlink_metadata().is_err()
}

fn forbids(root: &Path, directory: &Path) -> bool {
    let read = |file| std::fs::read_to_string(root.join(file)).unwrap_or_default();
    let rules = [read(PROFILE), read(LOCAL_RULES)].join("\n");
    // A rule ends with its place, as in `-> /srv/shop/**/,`. The part before the first pattern counts.
    let places = rules
        .lines()
        .filter(|line| line.trim_start().starts_with("mount"))
        .filter_map(|line| line.split_once("->")?.1.trim().split(['*', '{', '@', ',']).next())
        .filter(|place| place.len() > 1);
    is_enforced(root) && !places.chain(ALLOWED).any(|place| directory.starts_with(place))
}

fn advice() -> String {
    format!(
        "AppArmor lets fusermount3 mount only below {}. Name such a place in the setting `files.directory`, or allow this \
         one in /{LOCAL_RULES}",
        ALLOWED.join(", ")
    )
}

/// Says why AppArmor will refuse this process a mount in `directory`, which need not exist. `None` if it will not.
pub fn forbidden(directory: &Path) -> Option<String> {
    let real = directory
        .ancestors()
        .find_map(|above| Some(above.canonicalize().ok()?.join(directory.strip_prefix(above).ok()?)))?;
    (!crate::system::may_mount() && forbids(Path::new("/"), &real)).then(advice)
}

/// Adds AppArmor to the error of a mount, if it is the likely cause. `fusermount3` only says "Permission denied".
pub(crate) fn explain(error: io::Error, directory: &Path) -> io::Error {
    let said = error.to_string();
    match said.contains("Permission denied").then(|| forbidden(directory)).flatten() {
        Some(advice) => io::Error::new(error.kind(), format!("{}. {advice}", said.trim())),
        None => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_enforced_profile_forbids_and_only_outside_its_places() {
        let root = std::env::temp_dir().join(format!("plait-apparmor-{}", std::process::id()));
        let write = |file: &str, text: &str| {
            let path = root.join(file);
            std::fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
            std::fs::write(path, text).expect("a file");
        };
        let forbids = |directory: &str| forbids(&root, Path::new(directory));
        let profile = "profile fusermount3 /usr/bin/fusermount3 {\n  mount fstype=fuse -> @{HOME}/**/,\n}\n";
        write(PROFILE, profile);
        assert!(!forbids("/srv/shop/n1"), "the kernel has no AppArmor");
        write("sys/module/apparmor/parameters/enabled", "Y\n");
        assert!(["/srv/shop/n1", "/var/lib/plait/mnt/files", "/mnt2/n1"].into_iter().all(forbids));
        assert!(![concat!("/home", "/user/plait"), "/mnt/plait/files"].into_iter().any(forbids));
        write(LOCAL_RULES, "# mount -> /opt/**/,\nmount fstype=fuse.* -> /srv/shop/{,**/},\n");
        assert!(!forbids("/srv/shop/n1") && forbids("/opt/n1"));
        write(PROFILE, &profile.replace(" {", " flags=(complain) {"));
        assert!(!forbids("/opt/n1"));
        write(PROFILE, profile);
        write("etc/apparmor.d/disable/fusermount3", "");
        assert!(!forbids("/opt/n1"));
        std::fs::remove_dir_all(&root).expect("it is ours");
    }
}
