# Checks each pull request, and each push to main. docs/develop/releasing.md describes the workflows.
name: Checks

on:
  pull_request:
  push:
    branches: [main]

permissions: {}

concurrency:
  group: checks-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        target: [check, test, site, check-workflows]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false

      - run: sudo .ci/runner

      - run: sudo .ci/debian make "$TARGET" RACE=1 SHUFFLE=1
        env:
          TARGET: ${{ matrix.target }}
