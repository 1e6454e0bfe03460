name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The first seed. By default it is random
        required: false

permissions:
  contents: read

jobs:
  seeds:
    strategy:
      fail-fast: false
      matrix:
        workload:
          - messages
          - state
          - recovery
          - outages
          - pods
          - replicas
          - calls
          - streams
          - topics
          - feed
          - requests
          - transactions
          - shards
          - entries
          - machines
          - lineages
          - backpressure
          - steady
          - byzantine
    runs-on: ubuntu-latest
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          # The mixed campaigns build the previous release.
          fetch-depth: 0
      - uses: actions/setup-node@v4
        with:
          node-version: "26"
          cache: npm
      - run: npm ci
      # A failed seed prints the command that repeats it.
      - name: Run new seeds in every variant
        env:
          WORKLOAD: ${{ matrix.workload }}
          SEED: ${{ inputs.seed }}
        run: |
          seed=${SEED:-$(node -p 'crypto.randomInt(2 ** 32)')}
          echo "$WORKLOAD at $GITHUB_SHA, from seed $seed" >> "$GITHUB_STEP_SUMMARY"
          npm run soak -- --workload "$WORKLOAD" --seed "$seed" --seeds 50

  drill:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: "26"
          cache: npm
      - run: npm ci
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq nftables iproute2 ethtool
      - name: Run new schedules of real faults
        env:
          SEED: ${{ inputs.seed }}
        run: |
          seed=${SEED:-$(node -p 'crypto.randomInt(2 ** 32)')}
          echo "drill at $GITHUB_SHA, from seed $seed" >> "$GITHUB_STEP_SUMMARY"
          mkdir "$RUNNER_TEMP/drill"
          sudo env "PATH=$PATH" npm run drill -- --seed "$seed" --seeds 30 --out "$RUNNER_TEMP/drill"
      # A seed does not fix the timing, so the files may be the only record of a failure.
      - if: failure()
        run: sudo tar -czf drill.tar.gz -C "$RUNNER_TEMP" drill
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: drill
          path: drill.tar.gz

  full:
    runs-on: ubuntu-latest
    timeout-minutes: 240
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
      - run: .ci/run
      # Some mutants are caught only by tests with the servers that .ci/run has installed.
      - name: Run tonight's sample of the mutants
        if: ${{ !cancelled() }}
        run: npm run mutants -- --every 5 --offset "$GITHUB_RUN_NUMBER"
