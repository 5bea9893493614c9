name: checks
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
env:
  CARGO_INCREMENTAL: "0"
jobs:
  linux:
    strategy:
      fail-fast: false
      matrix:
        command: [check, check platforms]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
      # The lab needs root.
      - run: sudo --preserve-env env "PATH=$PATH" ./dev ${{ matrix.command }}
  native:
    strategy:
      fail-fast: false
      matrix:
        system: [macos-latest, windows-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: ./dev check native
        shell: bash
