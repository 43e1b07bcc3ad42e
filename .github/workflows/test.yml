# Runs ./test for each change. Once a week it runs all scenarios, and the property tests with new seeds.
name: test
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
          # The scenario `upgrade` builds the previous release.
          fetch-depth: 0
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with:
          go-version: "1.26"
          check-latest: true
          cache: false
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: 22
      - name: Install the Rust of rust-toolchain.toml
        run: rustup toolchain install
      - name: Test
        if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: ./test
      - name: Test everything, with a new seed
        if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: |
          echo "To repeat the property tests: PROPTEST_RNG_SEED=$GITHUB_RUN_ID ./test"
          # Without the record of results, everything runs.
          rm -f crates/ennead/tests/scenarios/results.txt
          PROPTEST_RNG_SEED="$GITHUB_RUN_ID" ./test --all
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: failure()
        with:
          name: logs
          path: target/test/*.log
