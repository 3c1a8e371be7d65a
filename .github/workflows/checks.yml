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
      - uses: actions/checkout@v6
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - run: cargo build-cluster && ./target/release/plait up && ./target/release/plait down
      - run: ./tests/run

  # README's two commands, with the bash and the tools of macOS.
  macos:
    if: github.event_name != 'schedule'
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - run: cargo build-cluster && ./target/release/plait up && ./target/release/plait down
      - run: /bin/bash ./tests/run

  # The tests of real services need Debian's packages, root, FUSE and network namespaces.
  all:
    strategy:
      fail-fast: false
      matrix:
        # A release needs both tiers.
        tier: ${{ fromJSON(github.ref_type == 'tag' && '["ci", "nightly"]' || github.event_name == 'schedule' && '["nightly"]' || '["ci"]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: rust:1.100-bookworm
      options: --privileged --init
    steps:
      # The nightly tier builds the last release from the history.
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - run: apt-get update -q && apt-get install -qy bzip2 fuse3 systemd
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # Firefox refuses to run as root in the runner's home, which belongs to another user.
      - name: CI
        if: matrix.tier == 'ci'
        run: HOME=/root ./.ci/run
      - name: Nightly tier
        if: matrix.tier == 'nightly'
        run: HOME=/root PLAIT_REQUIRE=all ./tests/run nightly
      - name: Fresh seeds
        if: github.event_name == 'schedule' && !cancelled()
        run: HOME=/root ./tests/run soak 120
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: logs-${{ matrix.tier }}
          path: |
            target/checks/*.log
            target/checks/nightly/
            target/checks/plans/

  packages:
    if: github.event_name != 'schedule'
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    # The programs need a C library that is as new as the builder's, so an older system builds them.
    container: ubuntu:22.04
    timeout-minutes: 120
    steps:
      - run: apt-get update -q && apt-get install -qy build-essential curl git
      - uses: actions/checkout@v6
      # The checkout belongs to another user, and the build asks Git for its commit.
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: dtolnay/rust-toolchain@master
        with:
          toolchain: "1.100"
          components: llvm-tools
      - run: cargo build --release --locked
      - name: The tag is the version
        if: github.ref_type == 'tag'
        run: test "$(./target/release/plait --version)" = "plait ${GITHUB_REF_NAME#v}"
      - run: ./cli/programs/optimise
      - run: ./learn/play/site
      - run: ./cli/programs/manual
      - run: ./cli/programs/dist target/packed target/dist
      - run: apt-get install -qy --no-install-recommends ./target/dist/*.deb && plait run -- plait sql -e 'SELECT 1'
      - if: runner.arch == 'X64'
        run: tar -C target -czf target/dist/playground.tar.gz playground
      - uses: actions/upload-artifact@v6
        with:
          name: packages-${{ runner.arch }}
          path: target/dist/

  # Each image is built and run on its own architecture.
  images:
    needs: packages
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v7
        with:
          name: packages-${{ runner.arch }}
          path: dist
      - run: docker build --file Containerfile --tag plait dist
      - name: The guide to Compose
        working-directory: tests/examples/compose
        env:
          PLAIT_PASSWORD: only-for-this-job
        run: docker compose up --wait && ./test.sh
      - run: docker save --output "$RUNNER_ARCH.tar" plait
      - uses: actions/upload-artifact@v6
        with:
          name: image-${{ runner.arch }}
          path: ${{ runner.arch }}.tar

  publish:
    if: github.ref_type == 'tag'
    needs: [newcomer, all, packages, images]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: github-pages
    permissions:
      contents: write
      packages: write
      pages: write
      id-token: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v7
        with:
          pattern: packages-*
          merge-multiple: true
          path: dist
      - uses: actions/download-artifact@v7
        with:
          pattern: image-*
          merge-multiple: true
          path: images
      - name: Container image
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}"
          sudo apt-get update -q && sudo apt-get install -qy buildah
          buildah manifest create plait
          for archive in images/*.tar; do buildah manifest add plait "docker-archive:$archive"; done
          buildah login --username "$GITHUB_ACTOR" --password-stdin "$image" <<<"$GH_TOKEN"
          buildah manifest push --all --format v2s2 plait "docker://$image:$GITHUB_REF_NAME"
          buildah manifest push --all --format v2s2 plait "docker://$image:latest"
          echo "The container image is \`$image:$GITHUB_REF_NAME\`. CHANGELOG.md lists the changes." >notes.md
      - name: Archives and Debian packages
        working-directory: dist
        run: |
          sha256sum -- *.tar.gz *.deb >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file ../notes.md ./*
      - name: Playground and manual
        run: tar -xzf dist/playground.tar.gz
      - uses: actions/upload-pages-artifact@v5
        with:
          path: playground
      - uses: actions/deploy-pages@v5
