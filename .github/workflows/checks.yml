# Calls the scripts that a developer runs. `actionlint` checks this file; it has not run on GitHub yet.
name: checks

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  newcomer:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install 1.95 --profile minimal && rustup default 1.95
      - run: cargo build-cluster && ./target/release/plait up && ./target/release/plait down
      - run: ./tests/run

  # The tests of real services need Debian's packages, root, FUSE and network namespaces.
  all:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
      - run: rustup component add clippy rustfmt
      - run: apt-get update -q && apt-get install -qy bzip2 fuse3 systemd
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - name: All checks
        if: github.event_name != 'schedule'
        run: PLAIT_CI_DIR='' ./.ci/run
      - name: Fresh seeds
        if: github.event_name == 'schedule'
        run: ./tests/run soak 120
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: |
            target/checks/*.log
            target/checks/plans/

  packages:
    if: github.event_name != 'schedule'
    # The programs need a C library that is as new as the builder's, so an older system builds them.
    runs-on: ubuntu-22.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install 1.95 --profile minimal && rustup default 1.95
      - run: cargo build --release --locked
      - run: ./client/learn/play/site
      - run: ./client/programs/manual
      - run: ./client/programs/dist target/release target/dist
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: target/dist/
      - uses: actions/upload-artifact@v4
        with:
          name: playground
          path: target/playground/
