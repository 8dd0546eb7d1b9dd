name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 3 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  quick:
    if: github.event_name != 'schedule'
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest]
        node: [20, 24]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - run: ./cluster.sh up
      - run: npm test
      - run: ./cluster.sh wipe
      - run: npm run lint

  # Every change runs .ci/run, and every night searches for bugs with fresh seeds. Both install Debian 12's packages as root.
  full:
    name: ${{ github.event_name == 'schedule' && 'hunt' || 'ci' }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: node:20-bookworm
      # Tests create namespaces and mounts, and need an init process that reaps orphans.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # The release tests compile earlier releases from the history.
          fetch-depth: 0
      # The workspace belongs to the runner's user, and git does not let root use it by default.
      - run: git config --system --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # It also keeps Go's build cache, without which the go suite first compiles the standard library.
      - uses: actions/setup-go@v6
        with:
          go-version: '1.26'
          cache-dependency-path: '**/go.mod'
      - if: github.event_name != 'schedule'
        run: .ci/run
      - if: github.event_name == 'schedule'
        run: npm test -- hunt --minutes 60
