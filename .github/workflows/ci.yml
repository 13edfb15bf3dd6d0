# Every job runs steps of .ci/run, so a failure can be reproduced locally with the same command.
# actionlint checks this file (`.ci/run scripts`), but it has not run on GitHub yet. Only Linux x64 is a tested platform: the
# steps of the other jobs were chosen by reading the code.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  linux-x64:
    uses: ./.github/workflows/linux.yml

  # `portable` builds the project and runs the simulations and the unit tests of the protocols, all in memory.
  # A green job here does not show that a cluster works on the platform.
  other-platforms:
    name: ${{ matrix.name }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        include:
          # @matrixai/quic has no build for Linux arm64. The release workflow runs a cluster there, on the addon.
          - { name: linux-arm64, runner: ubuntu-24.04-arm }
          # @matrixai/quic has builds for these two, but Flotilla has never run on them. The remaining tests rely on Linux in
          # places: /proc, UDP GSO and GRO, and on Windows also signals and shell scripts.
          - { name: macos-arm64, runner: macos-15 }
          - { name: windows-x64, runner: windows-2025 }
    steps:
      - name: Keep line endings, because tests compare files with their output
        run: git config --global core.autocrlf false
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26.15.1
      - run: bash .ci/run install types portable
