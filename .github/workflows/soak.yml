name: soak
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  soak:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # earlier releases and the version come from git history
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: make soak
