//! Standard output, and the effect of its failure on the exit code.
//!
//! Invariant: a failed write never hides a verdict. The command goes on without output, and ends with its own code.
//! A reader that has left (`plait … | head`) is no error. Any other failure, such as a full disk, turns code 0 into 5.

use super::line::{self, Shows};
use plait_control::fail::{Code, Fail};
use std::io::{self, ErrorKind, Write};
use std::process::ExitCode;
use std::sync::OnceLock;

/// The first failure. Nothing is written after it, so that the output has no gaps.
static FAILURE: OnceLock<io::Error> = OnceLock::new();

/// Prints a line, unless an earlier one has failed.
pub fn print_line(text: &str) {
    if is_output_open()
        && let Err(error) = line::print(Shows::Nothing, || writeln!(io::stdout(), "{text}"))
    {
        FAILURE.get_or_init(|| error);
    }
}

/// False after a failed write. A command that prints without end must stop then.
pub fn is_output_open() -> bool {
    FAILURE.get().is_none()
}

/// The exit code of a program whose command has ended with `code`. Reports lost output.
pub fn exit_code(code: ExitCode) -> ExitCode {
    let Some(error) = FAILURE.get().filter(|error| error.kind() != ErrorKind::BrokenPipe) else {
        return code;
    };

    let fail = Fail::unfit("the command has run, but its output is incomplete", error.to_string());
    super::tell(format_args!("error: {}", fail.next("make room for standard output, or send it elsewhere")));
    if code == ExitCode::SUCCESS { ExitCode::from(Code::Unfit as u8) } else { code }
}
