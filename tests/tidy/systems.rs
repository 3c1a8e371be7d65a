//! Keeps Linux's own files and calls in `node/system`, so that the rest works on macOS.
//!
//! `tests/macos` finds the calls that don't compile there. This also finds those that compile, and then fail or lose data.

use plait_tests::tree::sources;

/// The crate for the system, and the parts that refuse to run without Linux.
const MAY_USE_LINUX: [&str; 10] = [
    "node/system/",
    "node/mount/",
    "client/cluster/real/",
    // A site needs the mount.
    "client/platform/site/src/level/",
    "tests/it/",
    "tests/turmoil/",
    "tests/tidy/",
    "tests/fuzz/",
    "tests/examples/",
    "proto/raft-proto",
];

const OF_LINUX: [&str; 20] = [
    "\"/proc",
    "\"/sys/",
    "\"/dev/full",
    "\"/dev/shm",
    "os::linux",
    "target_os = \"linux\"",
    "CLOCK_BOOTTIME",
    "O_DIRECT",
    "SI_KERNEL",
    "fadvise(",
    "fallocate(",
    "libc::getrandom",
    "libc::syscall",
    "mallopt",
    "pidfd",
    "prctl",
    "preadv2",
    "sched_setaffinity",
    // On macOS these two don't reach the disk. The syncs of `File` do.
    "::fsync",
    "::fdatasync",
];

#[test]
fn only_the_crate_for_the_system_uses_linux() {
    let mut found = Vec::new();
    for source in sources()
        .iter()
        .filter(|it| it.is_rust() && !MAY_USE_LINUX.iter().any(|top| it.path.starts_with(top)))
    {
        for (number, line) in source.lines().filter(|(_, line)| !line.trim_start().starts_with("//")) {
            let words = OF_LINUX.iter().filter(|word| line.contains(**word));
            found.extend(words.map(|word| format!("{}:{number}: {word}", source.path)));
        }
    }
    super::none("give it a function in node/system, with a portable form", found);
}
