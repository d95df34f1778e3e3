# Runs a rebuilder. Copy it to .gitlab-ci.yml in a project of the operator, set INSTALL_SHA256, and
# add a pipeline schedule. docs/reference/scheduled-rebuilders.md explains the job.
#
# Store the output of `reprosign ci-secret --config DIRECTORY/rebuilder.toml` as REBUILDER_SECRET, a protected variable
# of the type File, for the environment "rebuilder". Whoever can change this file on a protected branch can vote.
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
    EVERY: 1h # must match the schedule
    STATE: /var/lib/reprosign-once
  script:
    # Without this check, an error message would show the secret as the name of a file.
    - |
      if [[ ! -f $REBUILDER_SECRET ]]; then
        echo "REBUILDER_SECRET must be a variable of the type File, and the branch must be protected" >&2
        exit 1
      fi
    # Install reprosign.
    - apt-get -q update
    - apt-get -q -y install --no-install-recommends bubblewrap ca-certificates curl git uidmap xz-utils
    - install -d -m 711 "$STATE"
    - curl --fail --silent --show-error --location --retry 3 --output "$STATE/reprosign.tar.gz" "$INSTALL_URL"
    - echo "$INSTALL_SHA256  $STATE/reprosign.tar.gz" | sha256sum --check --strict
    - tar -xzf "$STATE/reprosign.tar.gz" -C "$STATE" --strip-components=1
    # Unpack the secret. tr drops the spaces and line ends that pasting adds.
    - install -d -m 700 "$STATE/secret"
    - tr -cd 'A-Za-z0-9+/=' <"$REBUILDER_SECRET" | base64 -d | tar -xz -C "$STATE/secret"
    # The runner lets every user read the files of variables, and puts tokens into the environment.
    - rm "$REBUILDER_SECRET"
    - clean() ( export -n $(compgen -e | grep -viEx 'PATH|(https?|no)_proxy'); exec env "$@" )
    # Build what is waiting.
    - |
      clean "$STATE/bin/reprosign-rebuilder" once --config "$STATE/secret/rebuilder.toml" \
        --once-every "$EVERY" --timeout 2h --drain 0s \
        --spool "$STATE/spool" --packages-dir "$STATE/packages" --sandbox-work-dir "$STATE/work" --sandbox-level bwrap
