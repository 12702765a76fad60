# Builds the packages of a release on Linux, and runs the first programs on each real system.
# It publishes nothing.
#
# This workflow has not run yet. It has only been checked with actionlint.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  dist:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-java@v4
        with: {distribution: temurin, java-version: "25"}
      - uses: actions/setup-node@v4
        with: {node-version: "26"}
      - uses: mamba-org/setup-micromamba@v2
        with: {environment-name: dist, create-args: python=3.14 gcc=16 gxx=16 cmake maven}
      - run: make dist
        shell: bash -el {0}
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: target/packages
          if-no-files-found: error

  host:
    needs: dist
    strategy:
      fail-fast: false
      matrix:
        include:
          - {runner: ubuntu-24.04, target: x86_64-unknown-linux-gnu}
          - {runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-gnu}
          - {runner: macos-15, target: aarch64-apple-darwin}
          - {runner: macos-15-intel, target: x86_64-apple-darwin}
          - {runner: windows-2022, target: x86_64-pc-windows-gnu}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with: {name: dist, path: target/packages}
      - uses: actions/setup-python@v5
        with: {python-version: "3.14"}
      - uses: actions/setup-node@v4
        with: {node-version: "26"}
      - uses: actions/setup-java@v4
        with: {distribution: temurin, java-version: "25"}
      - run: python -m pip install 'cmake>=4.4'
      - if: runner.os == 'Windows'
        run: choco install --no-progress --yes pkgconfiglite
      - run: tests/packages/install/first-programs target/packages ${{ matrix.target }}
        env: {CC: gcc, PYTHON: python}
      - if: matrix.target == 'x86_64-unknown-linux-gnu'
        uses: actions/setup-python@v5
        with: {python-version: "3.14t"}
      - if: matrix.target == 'x86_64-unknown-linux-gnu'
        run: tests/packages/install/first-programs target/packages ${{ matrix.target }} python
        env: {PYTHON: python}

  # The actions themselves need a newer glibc, so only the last step runs in the container.
  container:
    needs: dist
    strategy:
      fail-fast: false
      matrix:
        include:
          - runner: ubuntu-24.04
            target: x86_64-unknown-linux-musl
            image: alpine:edge
          - runner: ubuntu-24.04-arm
            target: aarch64-unknown-linux-musl
            image: alpine:edge
          # CentOS 7, with conda. Node.js needs a newer glibc.
          - runner: ubuntu-24.04
            target: x86_64-unknown-linux-gnu
            image: condaforge/linux-anvil-cos7-x86_64
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with: {name: dist, path: target/packages}
      - name: Run the first programs in ${{ matrix.image }}
        run: |
          docker run --rm --interactive --volume "$PWD:/src:ro" --workdir /src \
              --env TARGET=${{ matrix.target }} ${{ matrix.image }} sh -e <<'END'
          case $TARGET in
            *-musl)
              apk add bash build-base cmake pkgconf python3 nodejs-current npm openjdk25-jdk </dev/null
              tests/packages/install/first-programs target/packages "$TARGET" </dev/null
              ;;
            *)
              test "$(getconf GNU_LIBC_VERSION)" = "glibc 2.17"
              conda create --yes --name first python=3.14 openjdk=25 \
                  c-compiler sysroot_linux-64=2.17 cmake make pkg-config </dev/null
              conda run --name first tests/packages/install/first-programs target/packages "$TARGET" c python java </dev/null
              ;;
          esac
          END
