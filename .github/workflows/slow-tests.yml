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
  # GitHub ends a job after six hours, so each target and each part of the long tests has a job of its own.
  make:
    name: make ${{ matrix.target }} ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        target: [test-long]
        part: [programs, guides, projects, customers, packages, repositories, clients, histories, faults, hosts, runbook, upgrades, fuzz]
        include:
          - target: test-portable
          - target: test-future
          - target: test-image
          - target: test-e2e
            race: all
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false

      - run: sudo .ci/runner

      - run: sudo .ci/debian make "$TARGET" PARTS="$PART" RACE="$RACE" SHUFFLE=1
        env:
          TARGET: ${{ matrix.target }}
          PART: ${{ matrix.part }}
          RACE: ${{ matrix.race }}

  # This job does what a new user does. So it leaves AppArmor alone, and pins no version of Go.
  readme:
    name: README on the newest Ubuntu, as ${{ matrix.user }}
    runs-on: ubuntu-26.04
    timeout-minutes: 60
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        user: [root, runner]
    env:
      WHO: ${{ matrix.user }}
      SEARCH_PATH: /opt/go/bin:/usr/sbin:/usr/bin
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false

      - name: Install the newest Go
        shell: bash
        run: |
          version=$(curl --fail --silent --show-error --location 'https://go.dev/VERSION?m=text' | sed -n 1p)
          curl --fail --silent --show-error --location "https://go.dev/dl/$version.linux-amd64.tar.gz" | sudo tar -xz -C /opt

      - name: Install the packages that make would ask an ordinary user for
        if: matrix.user != 'root'
        run: sudo env PATH="$SEARCH_PATH" .ci/setup test

      - run: sudo chown -R "$WHO" .

      - run: sudo -u "$WHO" env PATH="$SEARCH_PATH" make demo

      - run: sudo -u "$WHO" env PATH="$SEARCH_PATH" make test SHUFFLE=1
