name: Weekly

on:
  schedule:
    - cron: "43 5 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    # The tests use Debian's packages, and build network namespaces as root.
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
      - run: .ci/install-packages
      # The tests of the benchmark scripts compare tutti with etcd.
      - run: apt-get install -y -qq --no-install-recommends etcd-server
      - run: npm ci
      - run: node test/compat/build-release.mjs
      - run: npm run soak -- tests
