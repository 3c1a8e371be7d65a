//! Checks what a test needs from the machine, and sets how many rounds it runs. If a requirement is not met,
//! the test is skipped with a message. If `PLAIT_REQUIRE` lists that requirement or `all`, the test fails instead, so
//! that CI can't pass by skipping.

use std::io::Write;
use std::process::{Command, Stdio};

/// Returns whether the program is installed. Fails the test if the program is missing but required, as in
/// `PLAIT_REQUIRE=mariadb,python3`.
pub fn program(name: &str) -> bool {
    let probe = Command::new(name).arg("--version").stdout(Stdio::null()).stderr(Stdio::null()).status();
    met(name, probe.is_ok_and(|status| status.success()), "is not installed")
}

/// Like [`program`], for one that has no `--version`. It is only looked for.
pub fn on_path(name: &str) -> bool {
    let paths = std::env::var_os("PATH").unwrap_or_default();
    met(name, std::env::split_paths(&paths).any(|dir| dir.join(name).is_file()), "is not installed")
}

/// Like [`program`], for the servers of the site. They are not in an ordinary user's PATH.
pub fn site() -> bool {
    let has = |name| std::path::Path::new("/usr/sbin").join(name).exists();
    met("site", ["nginx", "haproxy", "varnishd"].into_iter().all(has), "lacks its programs")
}

/// Checks a requirement; `here` says whether it is met. `name` identifies it in `PLAIT_REQUIRE`, and
/// `why_not` is the message for an unmet requirement.
pub fn met(name: &str, here: bool, why_not: &str) -> bool {
    if here {
        return true;
    }
    let required = std::env::var("PLAIT_REQUIRE").unwrap_or_default();
    assert!(
        !required.split(',').any(|word| [name, "all"].contains(&word.trim())),
        "{name} {why_not}, and PLAIT_REQUIRE={required} asks for it; provide it, or take it out of PLAIT_REQUIRE"
    );

    // `tests/run` counts this line.
    println!("skipped: {name} {why_not}");

    // `cargo test` hides what a passing test prints, but not what it writes to standard error itself.
    let test = std::thread::current();
    let notice = format!("SKIPPED {}: {name} {why_not}\n", test.name().unwrap_or("a test"));
    std::io::stderr().write_all(notice.as_bytes()).expect("standard error is open");
    false
}

/// Number of rounds for a repeated test: `PLAIT_ROUNDS` if set, otherwise `default`.
pub fn rounds(default: u64) -> u64 {
    std::env::var("PLAIT_ROUNDS")
        .map_or(default, |text| text.parse().expect("PLAIT_ROUNDS is a whole number"))
}
