# This is not part of CI, because a new advisory can fail a commit that has not changed.
name: Vulnerabilities

on:
  schedule:
    - cron: "17 5 * * 1"
  push:
    branches: [main]
  pull_request:
    paths: [go.mod, go.sum]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27" # the same as in release.yml
          check-latest: true
      - run: make vulncheck
