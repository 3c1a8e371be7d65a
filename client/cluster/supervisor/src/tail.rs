//! Files that grow, such as logs and events: appends to them, and reads their ends.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;

/// Maximum number of bytes read from the end of a log to find its last lines.
const TAIL_BYTES_MAX: u64 = 1 << 20;

/// If a log exceeds this size when it is opened, the log is renamed to `.1` and a new log begins.
const LOG_BYTES_MAX: u64 = 16 << 20;

/// Opens a log file for appending.
pub(crate) fn open_log(path: &Path) -> std::io::Result<File> {
    if std::fs::metadata(path).is_ok_and(|meta| meta.len() > LOG_BYTES_MAX) {
        std::fs::rename(path, path.with_extension("log.1"))?;
    }
    File::options().create(true).append(true).open(path)
}

/// Moves the content of a log that is too long to `.1`, while a program appends to it. Lines of that moment may be lost.
pub(crate) fn shorten(path: &Path) -> std::io::Result<()> {
    if std::fs::metadata(path).is_ok_and(|meta| meta.len() > LOG_BYTES_MAX) {
        std::fs::copy(path, path.with_extension("log.1"))?;
        File::options().write(true).open(path)?.set_len(0)?;
    }
    Ok(())
}

/// The last `bytes_max` bytes of a file. The first line may be cut.
pub fn end_of(path: &Path, bytes_max: u64) -> std::io::Result<String> {
    let mut file = std::fs::File::open(path)?;
    let bytes = file.metadata()?.len();
    file.seek(SeekFrom::Start(bytes.saturating_sub(bytes_max)))?;
    let mut text = Vec::new();
    file.read_to_end(&mut text)?;
    Ok(String::from_utf8_lossy(&text).into_owned())
}

/// Returns the last lines of a file, or a placeholder message if the file has no lines.
pub fn tail(path: &Path, lines: usize) -> String {
    let text = match end_of(path, TAIL_BYTES_MAX) {
        Ok(text) => text,
        Err(e) => return format!("({}: {e})", path.display()),
    };
    let all: Vec<&str> = text.lines().collect();
    if all.is_empty() {
        "(its log is empty)".into()
    } else {
        all[all.len().saturating_sub(lines)..].join("\n")
    }
}

/// Returns the lines that were added after position `at`, and updates `at`. An incomplete line is returned next time. A
/// file that has become shorter is read from its beginning.
pub fn grown(path: &Path, at: &mut u64) -> Vec<String> {
    let Ok(mut file) = std::fs::File::open(path) else { return Vec::new() };
    let length = file.metadata().map_or(0, |meta| meta.len());
    if length < *at {
        *at = 0;
    }
    let mut bytes = Vec::new();
    if file.seek(SeekFrom::Start(*at)).is_err() || file.take(TAIL_BYTES_MAX).read_to_end(&mut bytes).is_err()
    {
        return Vec::new();
    }
    let whole = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    *at += whole as u64;
    String::from_utf8_lossy(&bytes[..whole]).lines().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_is_followed_by_whole_lines() {
        let scratch = tempfile::tempdir().unwrap();
        let path = scratch.path().join("tail");
        std::fs::write(&path, "a\nb\nc").expect("a temporary file");
        assert_eq!(tail(&path, 2), "b\nc");
        let mut at = 0;
        assert_eq!(grown(&path, &mut at), ["a", "b"]);
        std::fs::write(&path, "a\nb\ncd\n").expect("a temporary file");
        assert_eq!(grown(&path, &mut at), ["cd"]);
        std::fs::write(&path, "x\n").expect("a temporary file");
        assert_eq!(grown(&path, &mut at), ["x"], "a rotated log is read from its beginning");
    }
}
