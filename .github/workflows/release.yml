# Builds the downloads for all systems. A tag also gets a draft release with them.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, parts: linux python }
          - { runner: ubuntu-24.04, parts: arm }
          - { runner: ubuntu-24.04, parts: windows }
          - { runner: macos-15, parts: macos python }
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v7
      - name: The tag is the version
        if: github.ref_type == 'tag'
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: rustup toolchain install 1.100 --profile minimal --component rust-src --target aarch64-apple-darwin && rustup default 1.100
      - if: matrix.parts == 'arm'
        run: sudo apt-get update && sudo apt-get install -y qemu-user
      - if: matrix.parts == 'windows'
        run: sudo apt-get update && sudo apt-get install -y gcc-mingw-w64-x86-64-win32
      - run: node/deploy/release downloads ${{ matrix.parts }}
      - if: runner.os == 'macOS'
        run: target/cross/aarch64-apple-darwin/release/hamlet demo --peers 8 --seconds 5
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.parts }}
          path: downloads/hamlet*

  advisories:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/advisories

  linux:
    needs: build
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: linux python
      - run: tar -xf hamlet-[0-9]*-linux-*.tar.gz --strip-components 1 -C "$RUNNER_TEMP"
      - run: .ci/demo "$RUNNER_TEMP/hamlet"

  arm:
    needs: build
    runs-on: ubuntu-24.04-arm
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: arm
      - run: tar -xf hamlet-[0-9]*-linux-*.tar.gz --strip-components 1 -C "$RUNNER_TEMP"
      - run: .ci/demo "$RUNNER_TEMP/hamlet"
      - run: sudo apt-get install -y --no-install-recommends ./hamlet_*_arm64.deb
      - run: .ci/demo hamlet

  windows:
    needs: build
    runs-on: windows-2025
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: windows
      - run: pip install --no-index --find-links . hamlet-cli
      - run: hamlet demo --peers 8 --seconds 5

  draft:
    if: github.ref_type == 'tag'
    needs: [advisories, linux, arm, windows]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      - run: |
          sha256sum hamlet* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --repo "$GITHUB_REPOSITORY" ./*
        env:
          GH_TOKEN: ${{ github.token }}
