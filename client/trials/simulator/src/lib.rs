//! The program `plait-chaos`: simulated clusters, the judge of histories, and faults on real clusters.

/// Prints a line. If the reader has closed the pipe (`plait chaos hunt … | head`), the program ends without an error.
macro_rules! println {
    ($($text:tt)*) => {{
        $crate::progress::erase();
        if std::io::Write::write_fmt(&mut std::io::stdout(), format_args!("{}\n", format_args!($($text)*))).is_err() {
            std::process::exit(0);
        }
    }};
}

mod bank;
mod check;
mod cli;
mod explain;
mod hunt;
mod live;
mod play;
mod progress;
mod replay;
mod shrink;
mod twin;
mod zoo_seeds;
mod zoo_table;

/// Runs the program, and returns its exit code.
pub fn main() -> std::process::ExitCode {
    cli::main()
}
