# Releases a tag: submit, wait, verify, upload to the project's package registry. Include it in
# .gitlab-ci.yml, and set the variables. docs/guides/ci.md explains them.
#
# PUBLISHER_KEY and NATS_SEED are protected variables of the type File, for the environment
# "release". Protect the tags v*. In the project's CI/CD settings, turn off "Prevent outdated deployment
# jobs", or a release that is overtaken by a later release is never published.
release:
  stage: deploy
  image: debian:13
  environment: release
  resource_group: release-$CI_COMMIT_REF_SLUG
  timeout: 3h
  rules:
    # The tag becomes part of a URL.
    - if: $CI_COMMIT_TAG =~ /^v[0-9][0-9A-Za-z._+-]*$/
  variables:
    INSTALL_URL: https://github.com/reprosign/reprosign/releases/download/v0.1.0/reprosign_0.1.0_linux_amd64.tar.gz
    INSTALL_SHA256: the archive's digest from SHA256SUMS
    NATS_URL: tls://nats.example.org:4222 # wss://nats.example.org uses port 443
    NATS_CA: .ci/reprosign/nats-ca.pem # empty for the system's certificate authorities
    POLICY: .ci/reprosign/trust.json # with archives.keyring beside it
    PUBLISHER: publisher # "name" in config.toml
    SUITE: releases
    # If the rebuilders should confirm your own build, name the directory that an earlier job keeps as
    # artifacts.
    CLAIM: ""
    GIT_DEPTH: "0" # builds see the history and the earlier tags
    GIT_SUBMODULE_STRATEGY: recursive
  script:
    # Install reprosign.
    - apt-get -q update
    - apt-get -q -y install --no-install-recommends ca-certificates curl git xz-utils
    - work=$(mktemp -d)
    - curl --fail --silent --show-error --location --retry 3 --output "$work/reprosign.tar.gz" "$INSTALL_URL"
    - echo "$INSTALL_SHA256  $work/reprosign.tar.gz" | sha256sum --check --strict
    - tar -xzf "$work/reprosign.tar.gz" -C "$work" --strip-components=1
    # The runner lets every user read the files of variables, and puts tokens into the environment.
    - install -m 600 "$PUBLISHER_KEY" "$work/publisher.pem"
    - install -m 600 "$NATS_SEED" "$work/nats.seed"
    - clean() ( export -n $(compgen -e | grep -viEx 'PATH|(https?|no)_proxy'); exec env "$@" )
    - reprosign() { clean HOME="$work" "$work/bin/reprosign" "$@"; }
    # The checkout may belong to another user.
    - git config --file "$work/.gitconfig" safe.directory '*'
    # Submit and wait.
    - |
      reprosign submit ".@$CI_COMMIT_TAG" --commit "$CI_COMMIT_SHA" --suite "$SUITE" ${CLAIM:+--claim "$CLAIM"} \
        --wait --timeout 170m --out "$work/dist" \
        --name "$PUBLISHER" --trust "$POLICY" --key "$work/publisher.pem" \
        --nats-url "$NATS_URL" --nats-ca "$NATS_CA" --nats-seed "$work/nats.seed" --nats-patience 5m
    # Attach the signatures of rpm packages and EFI programs, and verify.
    - reprosign attach --dir "$work/dist" --trust "$POLICY"
    - reprosign verify --dir "$work/dist" --trust "$POLICY" --suite "$SUITE" --version "$CI_COMMIT_TAG"
    # Upload. The token goes through standard input, so that it does not appear in the process list.
    - |
      for file in "$work"/dist/*; do
        printf 'JOB-TOKEN: %s\n' "$CI_JOB_TOKEN" |
          curl --fail --silent --show-error --retry 3 --globoff --header @- --upload-file "$file" \
            "$CI_API_V4_URL/projects/$CI_PROJECT_ID/packages/generic/$CI_PROJECT_NAME/$CI_COMMIT_TAG/" || exit
      done
