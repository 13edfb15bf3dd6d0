# Builds the QUIC addon for each platform, runs a cluster on it, and packs all of them into one tarball. It publishes nothing.
# actionlint checks this file (`.ci/run scripts`), but it has not run on GitHub yet.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  # With these, the cluster fails if the addon does not load.
  FLOTILLA_ENGINE: addon
  FLOTILLA_PROTOCOL: quic
  BUILD: npm ci && npm run build:engine && node dist/examples/typed-service/nested.js

jobs:
  # In containers, because a binary needs the C library that it was built with, or a newer one.
  linux:
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        libc: [glibc, musl]
        include:
          - libc: glibc
            image: rust:1.100-bookworm
            node: node:26-bookworm
            packages: apt-get update && apt-get install -y cmake libclang-dev
          - libc: musl
            image: rust:1.100-alpine
            node: node:26-alpine
            packages: apk add clang-dev cmake g++ git linux-headers make perl
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Make an image with Rust and Node.js
        run: |
          docker build --tag build - <<END
          FROM ${{ matrix.image }}
          RUN ${{ matrix.packages }}
          COPY --from=${{ matrix.node }} /usr/local /usr/local
          END
      - run: docker run --volume "$PWD:/src" --workdir /src --env FLOTILLA_ENGINE --env FLOTILLA_PROTOCOL build sh -c "$BUILD"
      - uses: actions/upload-artifact@v6
        with:
          name: engine-${{ matrix.runner }}-${{ matrix.libc }}
          path: src/engine/build

  others:
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      matrix:
        runner: [macos-15, macos-15-intel, windows-2025]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: dtolnay/rust-toolchain@1.100.1
      - name: Install the assembler for BoringSSL
        if: runner.os == 'Windows'
        run: choco install nasm --no-progress && echo 'C:\Program Files\NASM' >>"$GITHUB_PATH"
      - run: sh -c "$BUILD"
      - uses: actions/upload-artifact@v6
        with:
          name: engine-${{ matrix.runner }}
          path: src/engine/build

  full:
    uses: ./.github/workflows/gate.yml

  pack:
    needs: [full, linux, others]
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/download-artifact@v7
        with:
          pattern: engine-*
          path: src/engine/build
          merge-multiple: true
      - run: npm ci && npm pack
      # The build leaves out a binary whose source differs from this checkout's.
      - name: Check that the tarball has the addons of all 7 platforms
        run: test "$(tar -tzf flotilla-rpc-*.tgz | grep -c '[.]node$')" -eq 7
      - uses: actions/upload-artifact@v6
        with:
          name: package
          path: flotilla-rpc-*.tgz
