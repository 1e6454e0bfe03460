name: Nightly simulation

on:
  schedule:
    - cron: '17 2 * * *'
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
          - calls
          - streams
          - topics
          - transactions
          - shards
          - entries
          - machines
          - backpressure
          - byzantine
    runs-on: ubuntu-latest
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          # The mixed campaigns build earlier releases.
          fetch-depth: 0
      - uses: actions/setup-node@v4
        with:
          node-version: '24'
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
