//! Reads a script line by line as bytes. A script in UTF-16, as PowerShell saves it, is converted to UTF-8.

use plait_control::fail::{Code, Fail, Res};
use plait_wire::mysql::split::STATEMENT_BYTES_MAX;
use std::io::{self, BufRead, Read};

#[derive(Clone, Copy)]
enum Encoding {
    Bytes,
    /// With the function that reads one unit.
    Utf16(fn([u8; 2]) -> u16),
}

pub(crate) struct Lines<R> {
    input: R,
    /// `None` until the first bytes have arrived.
    encoding: Option<Encoding>,
    line: Vec<u8>,
}

impl<R: BufRead> Lines<R> {
    pub fn new(input: R) -> Lines<R> {
        Lines { input, encoding: None, line: Vec::new() }
    }

    /// True if the lines were converted to UTF-8, so that `SET NAMES` no longer says what their bytes mean.
    pub fn is_decoded(&self) -> bool {
        matches!(self.encoding, Some(Encoding::Utf16(_)))
    }

    /// The next line with its line feed; `None` at the end. A line that is too long is cut just beyond the limit.
    pub fn next(&mut self) -> Res<Option<&[u8]>> {
        self.line.clear();
        match self.read() {
            Ok(()) => Ok(Some(&self.line[..]).filter(|line| !line.is_empty())),
            Err(error)
                if self.is_decoded()
                    && matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof) =>
            {
                let why = "it begins as UTF-16, but a later part is not valid UTF-16";
                Err(Fail::new(Code::Invalid, "the rest of the script is not run", why)
                    .next("save the file as UTF-8"))
            }
            Err(error) => {
                Err(Fail::unfit("can't read the script", error.to_string())
                    .next("check that its file is whole"))
            }
        }
    }

    fn read(&mut self) -> io::Result<()> {
        let encoding = match self.encoding {
            Some(known) => known,
            None => match self.input.fill_buf()? {
                [] => return Ok(()),
                [0xff, 0xfe, ..] => Encoding::Utf16(u16::from_le_bytes),
                [0xfe, 0xff, ..] => Encoding::Utf16(u16::from_be_bytes),
                _ => Encoding::Bytes,
            },
        };
        let Encoding::Utf16(unit) = *self.encoding.insert(encoding) else {
            let mut limited = self.input.by_ref().take(STATEMENT_BYTES_MAX as u64 + 1);
            return limited.read_until(b'\n', &mut self.line).map(drop);
        };
        let mut units = Vec::new();
        while units.last() != Some(&b'\n'.into())
            && units.len() <= STATEMENT_BYTES_MAX
            && !self.input.fill_buf()?.is_empty()
        {
            let mut bytes = [0; 2];
            self.input.read_exact(&mut bytes)?;
            units.push(unit(bytes));
        }
        self.line = String::from_utf16(&units).map_err(|_| io::ErrorKind::InvalidData)?.into_bytes();
        Ok(())
    }
}
