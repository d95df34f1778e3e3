# Runs the slow tests once a week, and on request. docs/develop/releasing.md describes the workflows.
name: Slow tests

on:
  schedule:
    - cron: "23 2 * * 1"
  workflow_dispatch:

permissions: {}

concurrency:
  group: slow-tests-${{ github.ref }}

jobs:
  # GitHub ends a job after six hours, so each target has a job of its own.
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        target: [test-long, test-portable, test-future, test-image]
        include:
          - target: test-e2e
            race: all
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false

      - run: sudo .ci/runner

      - run: sudo .ci/debian make "$TARGET" RACE="$RACE"
        env:
          TARGET: ${{ matrix.target }}
          RACE: ${{ matrix.race }}
