name: Soak
on:
  schedule:
    - cron: '17 3 * * 0'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  soak:
    strategy:
      fail-fast: false
      matrix:
        what: [matrix, seeds]
    runs-on: ubuntu-latest
    timeout-minutes: 300
    container:
      image: rust:1.100.1-bookworm
      options: --init --shm-size 2g
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/debian
      - run: cargo xtask soak ${{ matrix.what }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ matrix.what }}
          path: target/xtask/logs
