//! The program `plait-bench`. `plait bench` starts it.

fn main() -> std::process::ExitCode {
    plait_bench::main()
}
