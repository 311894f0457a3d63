name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  # As a newcomer runs it: an ordinary user, and no peers.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: .go-version
      - run: make test

  # The steps of .ci/run, side by side.
  check:
    strategy:
      fail-fast: false
      matrix:
        tasks: [lint, peers-short unit, peers-short race, sim-short, operations-short, interop-short]
    env:
      OTTLA_PEERS: required
    runs-on: ubuntu-24.04
    # scripts/peers.sh installs Debian's packages, as root. This is Debian 12 with git, gcc and npm.
    container: node:22-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: make ${{ matrix.tasks }}
