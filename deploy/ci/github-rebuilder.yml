# Runs a rebuilder every hour. Copy it to .github/workflows/rebuilder.yml in a repository of the
# operator, and set the values under env. docs/reference/scheduled-rebuilders.md explains them.
#
# Store the secrets ATTESTATION_KEY and NATS_SEED in the environment "rebuilder". Allow only the default
# branch to use that environment, because whoever can change this file can vote.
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
  NATS_URL: tls://nats.example.org:4222 # wss://nats.example.org uses port 443
  NATS_CA: .ci/reprosign/nats-ca.pem # empty for the system's certificate authorities
  POLICY: .ci/reprosign/policy.json
  REBUILDER: gamma
  EVERY: 1h # must match the schedule
  STATE: /var/lib/reprosign-once

jobs:
  rebuild:
    runs-on: ubuntu-24.04
    environment: rebuilder
    timeout-minutes: 330
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false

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

      # This is a step of its own, so that the keys are not in the environment of the rebuilder.
      - name: Write the keys to files
        env:
          ATTESTATION_KEY: ${{ secrets.ATTESTATION_KEY }}
          NATS_SEED: ${{ secrets.NATS_SEED }}
        run: |
          # A killed run leaves its keys behind, and Ubuntu's install cannot replace a file from a pipe.
          sudo rm -f "$STATE/attestation.pem" "$STATE/nats.seed"
          printenv ATTESTATION_KEY | sudo install -m 600 /dev/stdin "$STATE/attestation.pem"
          printenv NATS_SEED | sudo install -m 600 /dev/stdin "$STATE/nats.seed"

      # As root the rebuilder gives each build a user of its own, which cannot read the runner's files.
      - name: Build what is waiting
        run: |
          "$RUNNER_TEMP/as-root" "$STATE/bin/reprosign-rebuilder" once --once-every "$EVERY" --timeout 4h --drain 0s --debian-enabled \
            --name "$REBUILDER" --policy "$POLICY" --key "$STATE/attestation.pem" \
            --nats-url "$NATS_URL" --nats-ca "$NATS_CA" --nats-seed "$STATE/nats.seed" \
            --spool "$STATE/spool" --packages-dir "$STATE/packages" --sandbox-work-dir "$STATE/work" --sandbox-level bwrap

      - name: Remove the keys
        if: always()
        run: sudo rm -f "$STATE/attestation.pem" "$STATE/nats.seed"
