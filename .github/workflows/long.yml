name: Long test

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # The step vulncheck has a pinned database, so that a commit always gets the same result. This job finds what is new.
  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: .go-version
      - run: make vulncheck DATABASE=latest

  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "steps=$(make -s test-long-steps | jq -Rc 'split(" ")')" >>"$GITHUB_OUTPUT"

  step:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    env:
      STEP: ${{ matrix.step }}
      # The tests on Kubernetes need version 1 of control groups, which the runners lack.
      OTTLA_PEERS: ${{ matrix.step != 'interop-of-deploy' && 'required' || '' }}
    runs-on: ubuntu-24.04
    container:
      image: node:22-bookworm
      options: --privileged # the tests mount disks and make network namespaces
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # the tests of upgrades build the releases
      - uses: ./.github/actions/prepare
      - run: make test-long STEPS="$STEP"
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.step }}
          include-hidden-files: true
          path: |
            .test-long
            .sim
            **/testdata/fuzz
