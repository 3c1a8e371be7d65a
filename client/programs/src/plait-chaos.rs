//! The program `plait-chaos`. `plait chaos` starts it.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    plait_chaos::main()
}
