//! Reads restic's complaints: what has happened, and what the user can do.
//!
//! Only restic 0.17 and later give some causes an exit code of their own, so the words decide.

use crate::program::Ended;

/// The exit code of restic 0.17 and later for a repository that another process has locked.
const LOCKED: i32 = 11;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    Locked,
    WrongKey,
    DiskFull,
    Outage,
    Forbidden,
    NoRepository,
    Damage,
    Unknown,
}

/// The first row with a phrase that occurs in the complaint decides. The phrases are in lower case.
const PHRASES: [(Cause, &[&str]); 7] = [
    (Cause::Locked, &["already locked"]),
    (Cause::WrongKey, &["wrong password", "empty password"]),
    (Cause::DiskFull, &["no space left", "disk quota exceeded"]),
    (
        Cause::Outage,
        &[
            "dial tcp",
            "connection",
            "was ended after",
            "timeout",
            "service unavailable",
            "bad gateway",
            "internal server error",
            "internal error",
            "reduce your request rate",
            "too many requests",
            "\": eof",
        ],
    ),
    (Cause::Forbidden, &["permission denied", "access denied", "read-only file system"]),
    (Cause::NoRepository, &["is there a repository"]),
    (
        Cause::Damage,
        &[
            "verification failed",
            "invalid data",
            "damaged",
            "does not match",
            "not found",
            "does not exist",
            "no such file",
            "too short",
            "truncated",
            "eof",
            "decrypt",
        ],
    ),
];

pub fn cause(ended: &Ended) -> Cause {
    let said = ended.said.to_lowercase();
    let found = PHRASES.iter().find(|(_, phrases)| phrases.iter().any(|phrase| said.contains(phrase)));
    match found {
        _ if ended.code == Some(LOCKED) || said.contains("`unlock` command") => Cause::Locked,
        Some((cause, _)) => *cause,
        None => Cause::Unknown,
    }
}

/// True for the line with which `restic restore` says that it has written a file, but that the disk refuses an attribute.
pub fn is_refused_attribute(line: &str) -> bool {
    let line = line.to_lowercase();
    let calls = [": lchown", ": chmod", ": utimesnano", ": xattr."];
    line.starts_with("ignoring error for ") && calls.iter().any(|call| line.contains(call))
}

/// The complaint as plain text. With `--json`, newer releases write each line as an object.
pub fn plain(said: &str) -> String {
    let line = |line: &str| {
        let object = serde_json::from_str::<serde_json::Value>(line).unwrap_or_default();
        object["message"].as_str().or(object["error"]["message"].as_str()).unwrap_or(line).to_owned()
    };
    said.lines().map(line).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_owner_is_told_from_a_file_that_is_not_written() {
        assert!(is_refused_attribute(
            "ignoring error for /sql: Lchown: lchown /w/sql: function not implemented"
        ));
        assert!(!is_refused_attribute(
            "ignoring error for /sql/chmod: write /w/sql/chmod: no space left on device"
        ));
    }

    #[test]
    fn only_damage_is_called_damage() {
        let json = r#"{"message_type":"exit_error","code":11,"message":"unable to create lock in backend"}"#;
        assert_eq!(plain(json), "unable to create lock in backend");
        for (code, said, expected) in [
            (11, json, Cause::Locked),
            (1, "the `unlock` command can be used to remove stale locks", Cause::Locked),
            (
                1,
                "Stat: 503 Service Unavailable\nIs there a repository at the following location?",
                Cause::Outage,
            ),
            (1, "Save(<lock/1>) returned error: open locks/1: permission denied", Cause::Forbidden),
            (1, "decrypting blob 12ab failed: ciphertext verification failed", Cause::Damage),
            (1, "Fatal: something new", Cause::Unknown),
        ] {
            assert_eq!(cause(&Ended { code: Some(code), said: said.into() }), expected, "{said}");
        }
    }
}
