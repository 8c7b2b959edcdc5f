# Runs each stage of `.ci/run` as a job, also those that run only by name.
# The script installs the programs that a stage needs, except the toolchains.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  stage:
    name: ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        stage: [test, lint, docs, features, crates, deny, seeds, more-seeds, interop, console, library, connectors, clients, more-clients, cost, operator]
        options: [--init]
        # These create namespaces and mount file systems.
        include:
          - { stage: recipes, options: --init --privileged }
          - { stage: packages, options: --init --privileged }
          - { stage: chaos, options: --init --privileged }
    # The stages install Debian's packages, as root. The Rust version is `rust-version` of Cargo.toml.
    container:
      image: rust:1.100-bookworm
      options: ${{ matrix.options }}
    env:
      BARNABAS_CACHE: /var/cache/barnabas
      STAGE: ${{ matrix.stage }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false

      # The checkout belongs to the runner's user, and git refuses it for root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"

      - run: rustup component add clippy rustfmt

      - uses: ./.github/actions/toolchains

      - uses: actions/cache@v5
        with:
          path: |
            /usr/local/cargo/registry/index
            /usr/local/cargo/registry/cache
            ${{ env.BARNABAS_CACHE }}
          key: downloads-${{ matrix.stage }}-${{ hashFiles('Cargo.lock', 'compat/**', 'xtask/src/support/**') }}
          restore-keys: downloads-${{ matrix.stage }}-

      - run: .ci/run --stage "$STAGE"

  # The stages test a debug build. This job runs the README's install command, and real clients against its binary.
  install:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - run: sudo apt-get update && sudo apt-get install --yes kcat
      - run: rustup update stable && cargo xtask interop installed
