name: scheduled
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  seeds:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      # Each run takes 500 seeds that no earlier run has tried.
      - run: ./dev simulate --seeds "$((500 + GITHUB_RUN_NUMBER * 500))..$((1000 + GITHUB_RUN_NUMBER * 500))"
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: ./dev check advisories
