name: scheduled
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  stages:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        run: |
          names=$(./dev check full --list | jq --raw-input --null-input --compact-output '[inputs]')
          echo "names=$names" >>"$GITHUB_OUTPUT"
        shell: bash
  full:
    needs: stages
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.stages.outputs.names) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          # The stage `git` lets cargo fetch from this clone.
          fetch-depth: 0
      - uses: ./.github/actions/setup
      # The lab and the kubelet need root.
      - run: sudo --preserve-env env "PATH=$PATH" ./dev check full ${{ matrix.stage }}
  # Shows that each test case of the lab still notices its fault.
  faults:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
      - run: sudo --preserve-env env "PATH=$PATH" ./dev lab faults
  seeds:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
      # Each run takes 500 seeds that no earlier run has tried.
      - run: ./dev simulate --seeds "$((500 + GITHUB_RUN_NUMBER * 500))..$((1000 + GITHUB_RUN_NUMBER * 500))"
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
      - run: ./dev check advisories
