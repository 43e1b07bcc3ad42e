# Runs ./test with all its parts for each change. Once a week it runs all scenarios, the property tests with new seeds, and the checks for advisories.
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
    strategy:
      fail-fast: false
      matrix:
        # All scenarios, with those that install a machine, take longer than one job may, so three jobs share them.
        share: ${{ fromJSON((github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && '[0, 1, 2]' || '[0]') }}
    # The lab is tested only on Debian. Its servers need namespaces, loop devices, and a disk that is no overlay.
    container:
      # Debian 13 with the Python that the CRM needs.
      image: python:3.15-slim-trixie
      options: --privileged --cgroupns=host --volume /dev:/dev --volume /var/cache --volume /var/lib/containers --volume /var/tmp
    steps:
      # Without git, the next step would download only the files.
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git openjdk-25-jdk-headless
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
          # The scenario `upgrade` builds the previous release.
          fetch-depth: 0
      - name: Test
        if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: ./test --strict rust core programs simulation lints licenses site
      - name: Test everything, with a new seed
        if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: |
          echo "To repeat the property tests: PROPTEST_RNG_SEED=$GITHUB_RUN_ID ./test rust"
          ./test --list | awk '!/^#/ && NR % 3 == ${{ matrix.share }} { print $1 }' | PROPTEST_RNG_SEED="$GITHUB_RUN_ID" xargs ./test
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: failure()
        with:
          name: logs-${{ matrix.share }}
          path: |
            target/test/*.log
            target/test/junit.xml

  # These need the internet, and can fail without a change, so they are not part of ./test.
  advisories:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with:
          go-version: "1.27"
          cache: false
      - name: Crates
        run: rustup toolchain install && scripts/tool cargo-deny 0.19.0 --locked check advisories
      - name: Kubernetes, the log store and their compiler
        if: ${{ !cancelled() }}
        env:
          CGO_ENABLED: "0"
        run: |
          eval "$(grep '^export GOTOOLCHAIN=' third-party/kubernetes/make)"
          go install golang.org/x/vuln/cmd/govulncheck@v1.11.0
          govulncheck -C third-party/kubernetes ./... || failed=1
          govulncheck -C third-party/logs "$(sed -n 's/^tool //p' third-party/logs/go.mod)" || failed=1
          exit "${failed:-0}"

  # ./test runs the same targets with a few fixed inputs.
  fuzz:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: PROPTEST_RNG_SEED=${{ github.run_id }} FUZZ_CASES=300000 cargo test --locked -p ennead-supabase fuzz_
