//! The program `plait-chaos`: simulated clusters, the judge of histories, and faults on real clusters.

/// Prints a line. Unlike the standard macro, it lets the program reach its verdict if the write fails.
macro_rules! println {
    ($($text:tt)*) => {{
        $crate::progress::erase();
        plait_cli::say::print_line(&format!($($text)*));
    }};
}

/// The same for standard error.
macro_rules! eprintln {
    ($($text:tt)*) => {
        plait_cli::say::tell(format_args!($($text)*))
    };
}

mod bank;
mod check;
mod cli;
mod explain;
mod hunt;
mod live;
mod orders;
mod play;
mod progress;
mod replay;
mod scenarios;
mod shrink;
mod test;
mod twin;
mod zoo_seeds;
mod zoo_table;

/// Runs the program, and returns its exit code.
pub fn main() -> std::process::ExitCode {
    plait_cli::say::exit_code(cli::main())
}
