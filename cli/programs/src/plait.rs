//! The program `plait`. All its code is in the library, so that tests and other programs can use it.

fn main() -> std::process::ExitCode {
    plait_cli::cli::main()
}
