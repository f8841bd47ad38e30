name: Release
on:
  push:
    tags: ['v*']
permissions: {}
jobs:
  publish:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # Debian 12, so that the server needs no newer glibc than the documented version.
    container: rust:1.100.1-bookworm
    environment: release
    permissions:
      contents: read
      id-token: write # npm trusts this file and environment by name, and needs no token
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/debian
      - name: Install the compilers of the server's other platforms
        run: |
          apt-get install --yes --no-install-recommends gcc-aarch64-linux-gnu libc6-dev-arm64-cross musl-tools
          rustup target add aarch64-unknown-linux-gnu x86_64-unknown-linux-musl
      - run: cargo xtask node-packages
      - run: cargo xtask release
      - name: Run the commands that it has printed
        env:
          CARGO_REGISTRY_TOKEN: ${{ secrets.CARGO_REGISTRY_TOKEN }}
        run: sh -ex target/package/publish.sh
  announce:
    needs: publish
    runs-on: ubuntu-latest
    permissions:
      contents: write # to create the GitHub release
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          package="packaging/releases/tidecache-${GITHUB_REF_NAME#v}.tgz"
          gh release create "$GITHUB_REF_NAME" "$package" --verify-tag --notes 'CHANGELOG.md has the changes.'
