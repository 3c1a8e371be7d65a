//! Reads a script line by line. Its bytes stay as they are, unless a byte order mark says that it is UTF-16.

use encoding_rs::{Encoding, UTF_8};
use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};
use plait_control::fail::{Code, Fail, Res};
use plait_wire::mysql::split::STATEMENT_BYTES_MAX;
use std::io::{self, BufRead, BufReader, Read};

pub(crate) struct Lines<R> {
    input: BufReader<DecodeReaderBytes<R, Vec<u8>>>,
    is_decoded: bool,
    line: Vec<u8>,
}

fn unreadable(error: io::Error) -> Fail {
    Fail::unfit("can't read the script", error.to_string()).next("check that its file is whole")
}

impl<R: BufRead> Lines<R> {
    pub fn new(mut input: R) -> Res<Lines<R>> {
        let start = input.fill_buf().map_err(unreadable)?;
        if matches!(start, [0, 1..=255, ..] | [1..=255, 0, ..]) {
            let why = "it is not UTF-8, and has no byte order mark";
            return Err(Fail::new(Code::Invalid, "the script is not run", why).next("save the file as UTF-8"));
        }

        let marked = Encoding::for_bom(start);
        let is_decoded = marked.is_some_and(|(encoding, _)| encoding != UTF_8);
        let input = DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input);
        Ok(Lines { input: BufReader::new(input), is_decoded, line: Vec::new() })
    }

    /// True if the lines were converted to UTF-8, so that `SET NAMES` no longer says what their bytes mean.
    pub fn is_decoded(&self) -> bool {
        self.is_decoded
    }

    /// The next line with its line feed; `None` at the end. A line that is too long is cut just beyond the limit.
    pub fn next(&mut self) -> Res<Option<&[u8]>> {
        self.line.clear();
        let mut limited = self.input.by_ref().take(STATEMENT_BYTES_MAX as u64 + 1);
        limited.read_until(b'\n', &mut self.line).map_err(unreadable)?;

        // The decoder writes this character for what is damaged.
        if self.is_decoded
            && self.line.utf8_chunks().any(|chunk| chunk.valid().contains(char::REPLACEMENT_CHARACTER))
        {
            let why = "it begins as UTF-16, but a later part is not valid UTF-16, or has U+FFFD";
            return Err(Fail::new(Code::Invalid, "the rest of the script is not run", why)
                .next("save the file as UTF-8"));
        }
        Ok(Some(&self.line[..]).filter(|line| !line.is_empty()))
    }
}
