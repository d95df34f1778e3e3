# Runs a rebuilder. Copy it to .gitlab-ci.yml in a project of the operator, set the variables, and
# add a pipeline schedule. docs/reference/scheduled-rebuilders.md explains them.
#
# ATTESTATION_KEY and NATS_SEED are protected variables of the type File, for the environment
# "rebuilder". Whoever can change this file on a protected branch can vote.
#
# The sandbox requires a privileged container, as the hosted runners of GitLab.com provide.
# The 400 minutes a month of the free plan are too few for an hourly schedule. Use a runner of your
# own, or a daily schedule with EVERY set to 24h.
rebuild:
  image: debian:13
  environment: rebuilder
  resource_group: rebuilder
  timeout: 3h
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  variables:
    INSTALL_URL: https://github.com/reprosign/reprosign/releases/download/v0.1.0/reprosign_0.1.0_linux_amd64.tar.gz
    INSTALL_SHA256: the archive's digest from SHA256SUMS
    NATS_URL: tls://nats.example.org:4222 # wss://nats.example.org uses port 443
    NATS_CA: .ci/reprosign/nats-ca.pem # empty for the system's certificate authorities
    POLICY: .ci/reprosign/policy.json
    REBUILDER: gamma
    EVERY: 1h # must match the schedule
    STATE: /var/lib/reprosign-once
  script:
    # Install reprosign.
    - apt-get -q update
    - apt-get -q -y install --no-install-recommends bubblewrap ca-certificates curl git uidmap xz-utils
    - install -d -m 711 "$STATE"
    - curl --fail --silent --show-error --location --retry 3 --output "$STATE/reprosign.tar.gz" "$INSTALL_URL"
    - echo "$INSTALL_SHA256  $STATE/reprosign.tar.gz" | sha256sum --check --strict
    - tar -xzf "$STATE/reprosign.tar.gz" -C "$STATE" --strip-components=1
    # The runner lets every user read the files of variables, and puts tokens into the environment.
    - install -m 600 "$ATTESTATION_KEY" "$STATE/attestation.pem"
    - install -m 600 "$NATS_SEED" "$STATE/nats.seed"
    - rm "$ATTESTATION_KEY" "$NATS_SEED"
    - clean() ( export -n $(compgen -e | grep -viEx 'PATH|(https?|no)_proxy'); exec env "$@" )
    # Build what is waiting.
    - |
      clean "$STATE/bin/reprosign-rebuilder" once --once-every "$EVERY" --timeout 2h --drain 0s --debian-enabled \
        --name "$REBUILDER" --policy "$POLICY" --key "$STATE/attestation.pem" \
        --nats-url "$NATS_URL" --nats-ca "$NATS_CA" --nats-seed "$STATE/nats.seed" \
        --spool "$STATE/spool" --packages-dir "$STATE/packages" --sandbox-work-dir "$STATE/work" --sandbox-level bwrap
