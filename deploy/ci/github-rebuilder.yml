# Runs a rebuilder every hour. Copy it to .github/workflows/rebuilder.yml in a repository of the
# operator, and set INSTALL_SHA256. docs/reference/scheduled-rebuilders.md explains the job.
#
# Store the output of `reprosign ci-secret --config DIRECTORY/rebuilder.toml` as the secret REBUILDER_SECRET in the
# environment "rebuilder". Allow only the default branch to use that environment, because whoever can change
# this file can vote.
#
# Set runs-on to a runner of your own: GitHub's terms limit hosted runners to the repository's own
# project. On the free plan, a private repository has no environments, so the job would get no keys.
name: Rebuilder

on:
  schedule:
    - cron: "17 * * * *" # GitHub delays most runs at the full hour
  workflow_dispatch:

permissions: {}

concurrency:
  group: rebuilder
  queue: max # otherwise a third run would cancel the run that waits

defaults:
  run:
    shell: bash

env:
  INSTALL_URL: https://github.com/reprosign/reprosign/releases/download/v0.1.0/reprosign_0.1.0_linux_amd64.tar.gz
  INSTALL_SHA256: the archive's digest from SHA256SUMS
  EVERY: 1h # must match the schedule
  STATE: /var/lib/reprosign-once

jobs:
  rebuild:
    runs-on: ubuntu-24.04
    environment: rebuilder
    timeout-minutes: 330
    steps:
      # as-root is sudo with the runner's proxy. It sends the variables through a pipe, because Ubuntu's
      # sudo-rs ignores -E, and sudo would log the proxy's password if they were listed.
      - name: Keep the proxy for root
        run: |
          cat >"$RUNNER_TEMP/as-root" <<'END'
          #!/bin/bash
          declare -p {http,https,no}_proxy {HTTP,HTTPS,NO}_PROXY 2>/dev/null |
            sudo bash -c 'eval "$(cat)"; exec "$@"' as-root "$@"
          END
          chmod +x "$RUNNER_TEMP/as-root"

      - name: Install reprosign
        working-directory: ${{ runner.temp }}
        run: |
          "$RUNNER_TEMP/as-root" apt-get -q update
          "$RUNNER_TEMP/as-root" apt-get -q -y install bubblewrap ca-certificates curl git uidmap xz-utils
          curl --fail --silent --show-error --location --retry 3 --output reprosign.tar.gz "$INSTALL_URL"
          echo "$INSTALL_SHA256  reprosign.tar.gz" | sha256sum --check --strict
          sudo install -d -m 711 "$STATE"
          sudo tar -xzf reprosign.tar.gz -C "$STATE" --strip-components=1

      # This is a step of its own, so that the secret is not in the environment of the rebuilder.
      - name: Write the rebuilder's secret to files
        env:
          REBUILDER_SECRET: ${{ secrets.REBUILDER_SECRET }}
        run: |
          : "${REBUILDER_SECRET:?is not set in the environment rebuilder}"
          sudo rm -rf "$STATE/secret" # a killed run leaves it behind
          sudo install -d -m 700 "$STATE/secret"
          # tr drops the spaces and line ends that pasting adds.
          printenv REBUILDER_SECRET | tr -cd 'A-Za-z0-9+/=' | base64 -d | sudo tar -xz -C "$STATE/secret"

      # As root the rebuilder gives each build a user of its own, which cannot read the runner's files.
      - name: Build what is waiting
        run: |
          "$RUNNER_TEMP/as-root" "$STATE/bin/reprosign-rebuilder" once --config "$STATE/secret/rebuilder.toml" \
            --once-every "$EVERY" --timeout 4h --drain 0s \
            --spool "$STATE/spool" --packages-dir "$STATE/packages" --sandbox-work-dir "$STATE/work" --sandbox-level bwrap

      - name: Remove the secret
        if: always()
        run: sudo rm -rf "$STATE/secret"
