//! Reads the file of `LOAD DATA LOCAL`.
//!
//! Invariant: the statement decides which file is read, and never the node.

use plait_control::fail::{Code, Fail, Res};
use std::ffi::OsStr;
use std::io::Read;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

/// Largest file, in bytes. A request has at most 64 MiB with its other fields.
const FILE_BYTES_MAX: u64 = (64 << 20) - 64;

fn refuse<T>(why: String, next: &str) -> Res<T> {
    Err(Fail::new(Code::Invalid, "the file is not loaded", why).next(next))
}

/// The content to give to the node, if any. `named` is the file in the statement, and `wanted` the one in the answer.
pub(super) fn content(named: Option<Vec<u8>>, wanted: Option<&str>) -> Res<Option<Vec<u8>>> {
    let named = match (named, wanted) {
        (None, None) => return Ok(None),
        // Other bytes than ASCII depend on the character set.
        (Some(named), Some(wanted)) if named == wanted.as_bytes() || !named.is_ascii() => named,
        (_, Some(wanted)) => {
            let why = format!("the node asks for '{wanted}', and the statement does not name that file");
            return refuse(why, "write the file's name as one text behind LOCAL INFILE");
        }
        (Some(_), None) => {
            let why = "the node has not asked for the file".to_owned();
            return refuse(why, "use the mariadb client");
        }
    };
    read(&named).map(Some)
}

pub(super) fn read(named: &[u8]) -> Res<Vec<u8>> {
    let (path, mut content) = (Path::new(OsStr::from_bytes(named)), Vec::new());
    match std::fs::File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut content)) {
        Err(error) => refuse(
            format!("can't read '{}': {error}", path.display()),
            "correct the file's name; a relative one begins in the working directory",
        ),
        Ok(size) if size as u64 > FILE_BYTES_MAX => {
            refuse(format!("'{}' has 64 MiB or more", path.display()), "split it, and load each part")
        }
        Ok(_) => Ok(content),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_file_that_the_statement_names_is_read() {
        let own = concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml");
        assert_eq!(content(Some(own.into()), Some(own)).unwrap(), std::fs::read(own).ok());
        for named in [None, Some(b"a.csv".to_vec())] {
            assert!(content(named, Some(own)).unwrap_err().why.contains("does not name"));
        }
        assert!(content(Some(own.into()), None).is_err(), "a statement that was not run is no success");
    }
}
