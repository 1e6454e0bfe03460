name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  stage:
    strategy:
      fail-fast: false
      matrix:
        stage: [static, simulated, real]
    name: ${{ matrix.stage }}
    runs-on: ubuntu-latest
    timeout-minutes: 120
    # .ci/run installs Debian's packages, and builds network namespaces as root.
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          # The compatibility tests build the previous release.
          fetch-depth: 0
      # The checkout belongs to the runner's user.
      - run: git config --global --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: .ci/run ${{ matrix.stage }}

  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
        node: ["26", latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          # The compatibility tests build the previous release.
          fetch-depth: 0
      - uses: actions/setup-node@v4
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - run: npm ci
      - run: npm run smoke
      - if: runner.os == 'Linux'
        run: npm test
      # Other folders use Unix signals, shells and servers.
      - if: runner.os != 'Linux'
        run: npm test -- test/node test/group test/wire
