# Short names for common commands. Install `just` with `cargo install just`, or with apt, brew and so on. You can also
# type the commands below by hand.

# Recipes get their arguments as "$@", so the shell does not split or expand them.
set positional-arguments

target := env_var_or_default("CARGO_TARGET_DIR", "target")

# Show this list
default:
    @just --list --unsorted

# Build all four programs
build:
    cargo build --release

# Build only what a cluster needs; `plait chaos` and `plait bench` build their programs when they are first used
build-cluster:
    cargo build-cluster

# Run `plait` with these arguments: `just cluster up`, `just cluster status`, `just cluster kill n2`
cluster *words: build-cluster
    {{ quote(target / "release/plait") }} "$@"

# Build the playground as a static site and as the one file plait.html, in target/playground; installs Rust's target for WebAssembly
playground:
    ./learn/play/site

# Build the manual as web pages with a search, in target/playground/manual; installs mdBook below target/
manual:
    ./cli/programs/manual

# Pack the programs, the playground, the manual, the labs, completions and licences into an archive and a .deb in target/dist
dist: build playground manual
    ./cli/programs/optimise
    ./cli/programs/dist {{ quote(target / "packed") }} {{ quote(target / "dist") }}

# Check the simulator and real clusters; `just test nightly` runs the long tier, and `just test fmt real` runs only these steps
test *steps:
    ./tests/run "$@"

# Run the checks of CI: `test`, the linters and each feature; a skipped test is a failure
ci:
    ./.ci/run

# Try fresh seeds for at least this many minutes
soak minutes="60":
    ./tests/run soak "$1"

# Format the code, and run clippy as CI does
lint:
    cargo fmt --all
    ./tests/run clippy

# Run the simulator: `just chaos run --seed 7`, `just chaos hunt --seeds 1..1000`
chaos *words:
    cargo run --profile test --bin plait-chaos --features zoo -- "$@"

# Show for each planted bug how many seeds the simulator needs to find it (median)
zoo *words:
    cargo run --profile test --bin plait-chaos --features zoo -- zoo "$@"

# Fuzz the parsers: `just fuzz`, or `just fuzz 30 resp` for 30 seconds of one
fuzz *words:
    ./tests/fuzz/run "$@"

# Open the API documentation in a browser
doc:
    cargo doc --no-deps --workspace --open

# Generate the code of all .proto files again, in proto/
proto:
    cargo run --manifest-path proto/gen/Cargo.toml --target-dir target/proto-gen

# Write the expected output of all golden tests again; review the diff
golden:
    PLAIT_GOLDEN=write cargo test --workspace --lib --test sql -- scripts sql::tests format reference

# Run a benchmark on a running cluster: `just bench txn`, `just bench sql --quick`
bench *words: build-cluster
    {{ quote(target / "release/plait") }} bench "$@"

# Measure the console: time until the page is ready, cost of four viewers, memory of its history
bench-console: build
    npm ci --prefix tests/console --ignore-scripts --no-audit --no-fund
    PLAIT={{ quote(target / "release/plait") }} node tests/console/bench.js

# Measure the playground's site: size, start, speed, going back, and memory over a simulated hour
bench-playground: build playground
    npm ci --prefix tests/console --ignore-scripts --no-audit --no-fund
    PLAIT={{ quote(target / "release/plait") }} node tests/console/play-bench.js

# Measure the picture at 100 visits a second, in the console and the playground: time of a frame, and memory over ten minutes
bench-picture: build playground
    npm ci --prefix tests/console --ignore-scripts --no-audit --no-fund
    PLAIT={{ quote(target / "release/plait") }} node tests/console/picture-bench.js

# Record the kill that the playground's last lesson plays, on the real Galera and Redis and on Plait
record-kill: build
    npm ci --prefix tests/console --ignore-scripts --no-audit --no-fund
    PLAIT={{ quote(target / "release/plait") }} node tests/console/record-kill.js

# Make README's animation from a real run; needs Chromium and img2webp
animation: build
    npm ci --prefix tests/console --ignore-scripts --no-audit --no-fund
    PLAIT={{ quote(target / "release/plait") }} node tests/console/animate.js

# Check licences, banned crates and sources with cargo-deny (tests/tidy/main.rs checks the licences without it)
deny:
    cargo deny check licenses bans sources

# Check dependencies for known vulnerabilities; downloads the advisory database
advisories:
    cargo deny check advisories
