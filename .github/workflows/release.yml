# At a tag such as v0.1.0, builds the packages and the archives, and drafts a release with their checksums.
#
# Every archive contains the artifacts for the nodes, which are built once, on Linux. For another system, only `bin/ennead` differs.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  # What `cargo xtask release` demands. The lab needs the container of test.yml.
  gate:
    runs-on: ubuntu-24.04
    container:
      image: python:3.15-slim-trixie
      options: --privileged --cgroupns=host --volume /dev:/dev --volume /var/cache --volume /var/lib/containers --volume /var/tmp
    steps:
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD" && .ci/run && ./test --promises && ./test upgrade
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: passed
          path: target/test/passed

  linux:
    needs: gate
    # Its glibc is older than that of Debian 12.
    runs-on: ubuntu-22.04
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - name: Compare the tag with the version
        run: grep -qxF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: passed
          path: target/test/passed
      - name: Build
        run: rustup toolchain install && cargo xtask release
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: x86_64-linux
          path: target/release-packages/*

  others:
    needs: linux
    strategy:
      matrix:
        include:
          - { system: aarch64-linux, runner: ubuntu-22.04-arm }
          - { system: aarch64-macos, runner: macos-15 }
          - { system: x86_64-macos, runner: macos-15-intel }
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: x86_64-linux
          path: target/linux
      - name: Build
        run: rustup toolchain install && cargo build --release --locked --package ennead
      - name: Replace the binary in the archive
        env:
          SYSTEM: ${{ matrix.system }}
          COPYFILE_DISABLE: "1"
        run: |
          name=ennead-${GITHUB_REF_NAME#v}-$SYSTEM
          mkdir "$name"
          tar -xzf target/linux/*.tar.gz --strip-components=1 -C "$name"
          rm "$name/bin/ennead"
          cp target/release/ennead "$name/bin"
          # This fails unless the new binary runs, and finds the nodes' binary that belongs to it.
          "$name/bin/ennead" artifacts "$RUNNER_TEMP/artifacts"
          tar -czf "$name.tar.gz" "$name"
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: ${{ matrix.system }}
          path: ennead-*.tar.gz

  publish:
    needs: others
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          merge-multiple: true
      - name: Draft the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum -- ennead* > SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." ennead* SHA256SUMS
