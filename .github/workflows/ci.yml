name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        targets: # the same as in .ci/run
          - test test-internal test-modules
          - test-integration
          - test-race test-browser test-container
          - check-generated lint test-frameworks
    env:
      CONSUMER_REQUIRE_BROKERS: redis,amqp,kafka,postgres,baseline
      CONSUMER_TEST_CHROMIUM: google-chrome # AppArmor denies the runner's Chromium its sandbox
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the tests read the last release's docs
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
          cache-dependency-path: "**/go.sum"
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/cache@v6
        with:
          path: ~/.cache/consumer
          key: tools-${{ strategy.job-index }}-${{ hashFiles('scripts/**') }}
      - name: Install servers and linters # the scripts install packages only as root
        run: >-
          sudo apt-get update && sudo apt-get install -y --no-install-recommends
          redis-server rabbitmq-server postgresql nginx php-cli php-codesniffer phpunit php-pgsql php-redis php-zip python3-pip rubocop shellcheck lua-check
      - run: make --keep-going ${{ matrix.targets }}
