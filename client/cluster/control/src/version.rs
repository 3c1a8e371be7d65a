//! Reads and compares the versions of programs that are not Plait's own.

use std::fmt;
use std::path::Path;
use std::process::{Command, Stdio};

/// The first three numbers of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(pub u32, pub u32, pub u32);

impl Version {
    /// Finds the first version that directly follows `marker`. It has at least two numbers.
    pub fn after(marker: &str, text: &str) -> Option<Version> {
        text.match_indices(marker).find_map(|(at, _)| {
            let digits = text[at + marker.len()..].split(|c: char| !c.is_ascii_digit() && c != '.').next()?;
            let mut numbers = digits.split('.').map_while(|number| number.parse().ok());
            Some(Version(numbers.next()?, numbers.next()?, numbers.next().unwrap_or(0)))
        })
    }

    /// Runs a program, and finds the version after `marker` in its output. `None` if it can't be run, or names none.
    pub fn ask(program: &Path, arguments: &[&str], marker: &str) -> Option<Version> {
        let ran = Command::new(program).args(arguments).stdin(Stdio::null()).output().ok()?;
        Version::after(marker, &String::from_utf8_lossy(&[ran.stdout, ran.stderr].join(&b'\n')))
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Version(major, minor, 0) => write!(f, "{major}.{minor}"),
            Version(major, minor, patch) => write!(f, "{major}.{minor}.{patch}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_found_among_other_words_and_numbers() {
        for (marker, text, wanted) in [
            ("nginx/", "nginx version: nginx/1.18.0 (Ubuntu)", Some(Version(1, 18, 0))),
            ("version ", "HA-Proxy version 2.2.9-2+deb11u6 2023/12/23", Some(Version(2, 2, 9))),
            ("version ", "HAProxy version 3.1-dev4", Some(Version(3, 1, 0))),
            ("PHP ", "PHP Warning: libx.so.1.2 is missing\nPHP 8.1.2-1ubuntu2 (fpm)", Some(Version(8, 1, 2))),
            ("varnish-", "varnishd (varnish-trunk revision 7.1)", None),
            ("restic ", "restic 99999999999.1", None),
        ] {
            assert_eq!(Version::after(marker, text), wanted, "{text}");
        }
        assert!(Version(1, 9, 15) < Version(1, 15, 8));
    }
}
