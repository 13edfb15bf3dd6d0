# Runs .ci/run for the other workflows, as root on Debian 12, where no test may skip.
name: Linux x64

on:
  workflow_call:
    inputs:
      steps:
        description: The arguments of .ci/run
        type: string
        default: ""
      seed:
        description: The seed of the steps that try new inputs
        type: string
        default: ""
      matrix:
        description: With "whole", steps run all of their variants, and not only those that the seed picks
        type: string
        default: ""

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: node:26.15.1-bookworm
      # Tests mount small file systems and create network namespaces. The init process reaps the processes that they kill.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Give the checkout to root, because git rejects a repository of another user
        run: chown -R root:root .
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.5
          cache: false
      - uses: dtolnay/rust-toolchain@1.100.1
        with:
          components: clippy, rustfmt
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: mamba-org/setup-micromamba@v3
      - uses: actions/cache@v5
        with:
          path: ~/.cache/flotilla
          # Each step installs only its own tools, and a cache entry cannot be extended.
          key: tools-${{ inputs.steps }}-${{ hashFiles('.ci/tool', 'test/process/etcd/go/recipes.go', 'test/compat/releases.ts', 'src/engine/Cargo.lock') }}
      - run: xargs .ci/run <<<"$STEPS"
        env:
          STEPS: ${{ inputs.steps }}
          SEED: ${{ inputs.seed }}
          MATRIX: ${{ inputs.matrix }}
