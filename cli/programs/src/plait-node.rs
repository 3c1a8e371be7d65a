//! `plait-node` runs one node as one process. Users rarely start it: `plait up` starts three.

/// A node allocates and frees many small objects on a few threads. With the C library's allocator, this took
/// a fifth of the node's time.
#[global_allocator]
static ALLOCATOR: plait_host::alloc::Allocator = plait_host::alloc::Allocator;

fn main() {
    if std::env::args_os().nth(1).is_some_and(|word| word == "backup") {
        std::process::exit(plait_dump::main());
    }
    std::process::exit(plait_host::cli::main(plait_upgrade::run));
}
