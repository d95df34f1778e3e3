# Releases a tag: submit, wait, verify, upload. Copy it to .github/workflows/release.yml, and set
# the values under env. docs/guides/ci.md explains them.
#
# Store the secrets PUBLISHER_KEY and NATS_SEED in the environment "release". Allow only the tags v* to
# use that environment, and let only maintainers push these tags.
name: Release

on:
  push:
    tags: ["v*"]

permissions: {}

concurrency:
  group: release-${{ github.ref }}
  queue: max # otherwise a third run would cancel the run that waits

defaults:
  run:
    shell: bash

env:
  INSTALL_URL: https://github.com/reprosign/reprosign/releases/download/v0.1.0/reprosign_0.1.0_linux_amd64.tar.gz
  INSTALL_SHA256: the archive's digest from SHA256SUMS
  NATS_URL: tls://nats.example.org:4222 # wss://nats.example.org uses port 443
  NATS_CA: .ci/reprosign/nats-ca.pem # empty for the system's certificate authorities
  POLICY: .ci/reprosign/trust.json # with archives.keyring beside it
  PUBLISHER: publisher # "name" in config.toml
  SUITE: releases
  # If the rebuilders should confirm your own build, name its artifact here, and add its job to "needs".
  CLAIM: ""

jobs:
  release:
    runs-on: ubuntu-24.04
    environment: release
    timeout-minutes: 330
    permissions:
      contents: write # only the last step gets the token
    steps:
      # Versions before 6.0.2 replace a signed tag with an unsigned tag.
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # builds see the history and the earlier tags
          persist-credentials: false
          submodules: recursive

      - if: env.CLAIM != ''
        uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: ${{ env.CLAIM }}
          path: ${{ runner.temp }}/claim

      - name: Install reprosign
        working-directory: ${{ runner.temp }}
        run: |
          curl --fail --silent --show-error --location --retry 3 --output reprosign.tar.gz "$INSTALL_URL"
          echo "$INSTALL_SHA256  reprosign.tar.gz" | sha256sum --check --strict
          mkdir reprosign
          tar -xzf reprosign.tar.gz -C reprosign --strip-components=1
          echo "$PWD/reprosign/bin" >>"$GITHUB_PATH"

      # This is a step of its own, so that the keys are not in the environment of reprosign.
      - name: Write the keys to files
        env:
          PUBLISHER_KEY: ${{ secrets.PUBLISHER_KEY }}
          NATS_SEED: ${{ secrets.NATS_SEED }}
        run: |
          umask 077
          mkdir "$RUNNER_TEMP/keys"
          printenv PUBLISHER_KEY >"$RUNNER_TEMP/keys/publisher.pem"
          printenv NATS_SEED >"$RUNNER_TEMP/keys/nats.seed"

      - name: Submit and wait
        run: |
          reprosign submit ".@$GITHUB_REF_NAME" --commit "$GITHUB_SHA" --suite "$SUITE" ${CLAIM:+--claim "$RUNNER_TEMP/claim"} \
            --wait --timeout 5h --out "$RUNNER_TEMP/dist" --output github \
            --name "$PUBLISHER" --trust "$POLICY" --key "$RUNNER_TEMP/keys/publisher.pem" \
            --nats-url "$NATS_URL" --nats-ca "$NATS_CA" --nats-seed "$RUNNER_TEMP/keys/nats.seed" --nats-patience 5m

      - name: Remove the keys
        if: always()
        run: rm -rf "$RUNNER_TEMP/keys"

      - name: Attach the signatures of rpm packages and EFI programs
        run: reprosign attach --dir "$RUNNER_TEMP/dist" --trust "$POLICY"

      - name: Verify
        run: reprosign verify --dir "$RUNNER_TEMP/dist" --trust "$POLICY" --suite "$SUITE" --version "$GITHUB_REF_NAME"

      - name: Upload
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          export GH_REPO=$GITHUB_REPOSITORY
          # The release exists if it was made on the web site, or by an earlier run. A draft stays a draft.
          if gh release view --json id -- "$GITHUB_REF_NAME" >/dev/null; then
            gh release upload --clobber -- "$GITHUB_REF_NAME" "$RUNNER_TEMP"/dist/*
          else
            # GitHub would otherwise offer a tag such as v2.0.0-rc1 or v2.0b1 as the latest release.
            prerelease=false
            if [[ ${GITHUB_REF_NAME%%+*} =~ [0-9](-[A-Za-z]|[._]?(alpha|beta|dev|pre|rc)|[ab][0-9]) ]]; then prerelease=true; fi
            gh release create --verify-tag --generate-notes --prerelease="$prerelease" -- "$GITHUB_REF_NAME" "$RUNNER_TEMP"/dist/*
          fi
