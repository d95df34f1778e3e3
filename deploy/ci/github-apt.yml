# Releases a Debian package to an apt repository in an object store: build, submit, publish.
# Copy it to .github/workflows/apt.yml, and set the values under env. docs/guides/ci.md explains them.
#
# Store the secrets PUBLISHER_SECRET and STORE_CONFIG in the environment "release". Allow only the tags
# v* to use that environment, and let only maintainers push these tags. GitHub's runners reach your
# server only over IPv4.
name: Release to apt

on:
  push:
    tags: ["v*"]

permissions: {}

defaults:
  run:
    shell: bash

env:
  INSTALL_URL: https://github.com/reprosign/reprosign/releases/download/v0.1.0/reprosign_0.1.0_linux_amd64.tar.gz
  INSTALL_SHA256: the archive's digest from SHA256SUMS
  SUITE: stable
  REMOTE: store:packages/apt # the remote in STORE_CONFIG, the bucket and the path
  DEBIAN_FRONTEND: noninteractive

jobs:
  # This job runs the project's code, so it gets no secrets.
  build:
    runs-on: ubuntu-24.04
    container: debian:13 # the release for which the rebuilders build
    permissions:
      contents: read
    steps:
      # The rebuilders build with the newest packages, and the image may be older.
      - name: Install the tools
        run: |
          apt-get -q update
          apt-get -q -y upgrade
          apt-get -q -y install --no-install-recommends build-essential ca-certificates git

      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          submodules: recursive

      # Like the rebuilders, the job builds from the source package, and not in the checkout.
      - name: Build
        run: |
          apt-get -q -y build-dep --no-install-recommends ./
          mkdir "$RUNNER_TEMP/built"
          cd "$RUNNER_TEMP/built"
          # For the source format 3.0 (quilt), put the orig tarball into this directory first.
          dpkg-source --build "$GITHUB_WORKSPACE"
          dpkg-source --extract ./*.dsc source
          (cd source && dpkg-buildpackage --build=binary --no-sign)
          rm -r source

      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: built
          path: ${{ runner.temp }}/built
          overwrite: true

  publish:
    needs: build
    runs-on: ubuntu-24.04
    container: debian:13 # it has the keys of Debian's archives, which submit requires
    environment: release
    timeout-minutes: 330
    concurrency:
      group: apt
      queue: max # otherwise a third job would cancel the job that waits
    steps:
      - name: Install reprosign
        run: |
          apt-get -q update
          apt-get -q -y install --no-install-recommends ca-certificates curl rclone xz-utils
          cd "$RUNNER_TEMP"
          curl --fail --silent --show-error --location --retry 3 --output reprosign.tar.gz "$INSTALL_URL"
          echo "$INSTALL_SHA256  reprosign.tar.gz" | sha256sum --check --strict
          tar -xzf reprosign.tar.gz --strip-components=1

      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: built
          path: ${{ runner.temp }}/built

      # This is a step of its own, so that the secret is not in the environment of reprosign.
      - name: Write the publisher's secret to files
        env:
          PUBLISHER_SECRET: ${{ secrets.PUBLISHER_SECRET }}
          STORE_CONFIG: ${{ secrets.STORE_CONFIG }} # only to fail early if it is missing
        run: |
          : "${PUBLISHER_SECRET:?is not set in the environment release}" "${STORE_CONFIG:?is not set in the environment release}"
          umask 077
          mkdir "$RUNNER_TEMP/ci"
          # tr drops the spaces and line ends that pasting adds.
          printenv PUBLISHER_SECRET | tr -cd 'A-Za-z0-9+/=' | base64 -d | tar -xz -C "$RUNNER_TEMP/ci"

      # If other people can download the artifacts of this repository, add --claim-public.
      - name: Submit and wait
        run: |
          cd "$RUNNER_TEMP"
          bin/reprosign submit built/*.dsc --config ci/config.toml --suite "$SUITE" --claim 'built/*deb' \
            --wait --timeout 4h --out dist

      # This file exists only for the next step, in which rclone reads it.
      - name: Write the store's credentials to a file
        env:
          STORE_CONFIG: ${{ secrets.STORE_CONFIG }}
        run: |
          umask 077
          printenv STORE_CONFIG >"$RUNNER_TEMP/ci/rclone.conf"

      # A file that has left the index stays for a week, because clients with an older index still ask for it.
      - name: Publish the packages
        run: |
          cd "$RUNNER_TEMP"
          export RCLONE_CONFIG=$PWD/ci/rclone.conf
          bin/reprosign publish --remote "$REMOTE" dist/*deb --config ci/config.toml --suite "$SUITE" --prune 7d

      - name: Remove the secrets
        if: always()
        run: rm -rf "$RUNNER_TEMP/ci"
