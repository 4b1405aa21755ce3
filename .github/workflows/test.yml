# The gate, for each change. The other workflows call it with other targets.
name: test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      target:
        description: The target of the Makefile
        type: string
        required: true
permissions:
  contents: read
jobs:
  make:
    name: make ${{ inputs.target || 'test' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    # The tests use Debian 12's ZooKeeper, Chromium and ClickHouse, and need an init process that reaps orphans.
    # One test of `test-all` hides /proc with unshare and mount, which Docker's default profiles deny.
    container:
      image: docker.io/library/rust:1.95-bookworm
      options: >-
        --init --shm-size 1g
        ${{ inputs.target == 'test-all' && '--cap-add SYS_ADMIN --security-opt apparmor=unconfined' || '' }}
    env:
      TARGET: ${{ inputs.target || 'test' }}
      CARGO_INCREMENTAL: "0"
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        if: inputs.target == 'test-all'
        with:
          init-shell: none
      - run: scripts/ci-prepare
      - run: make "$TARGET"
      - run: make test-rest
        if: env.TARGET == 'test'
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs-${{ env.TARGET }}
          path: target/*.log
  macos:
    name: macOS
    if: ${{ !inputs.target }}
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: scripts/ci-macos
