# Releases a Debian package to an apt repository in an object store: build, submit, publish.
# Include it in .gitlab-ci.yml, and set the top-level variables there. docs/guides/ci.md explains them.
#
# PUBLISHER_SECRET and STORE_CONFIG are protected variables of the type File, for the environment
# "release". Protect the tags v*. In the project's CI/CD settings, turn off "Prevent outdated deployment
# jobs", or a release that is overtaken by a later release is never published.

# These are not variables of the jobs, which would override your values.
variables:
  INSTALL_URL: https://github.com/reprosign/reprosign/releases/download/v0.1.0/reprosign_0.1.0_linux_amd64.tar.gz
  INSTALL_SHA256: the archive's digest from SHA256SUMS
  SUITE: stable
  REMOTE: store:packages/apt # the remote in STORE_CONFIG, the bucket and the path

# This job runs the project's code, so it gets no secrets.
build-deb:
  stage: build
  image: debian:13 # the release for which the rebuilders build
  rules:
    - if: $CI_COMMIT_TAG =~ /^v[0-9]/
  variables:
    DEBIAN_FRONTEND: noninteractive
    GIT_SUBMODULE_STRATEGY: recursive
  script:
    # The rebuilders build with the newest packages, and the image may be older.
    - apt-get -q update
    - apt-get -q -y upgrade
    - apt-get -q -y build-dep --no-install-recommends ./
    # The runner makes the checkout writable for every user, and dpkg-source would pack these modes.
    - umask 022
    - chmod -R go-w .
    # Like the rebuilders, the job builds from the source package, and not in the checkout.
    - work=$(mktemp -d)
    - cd "$work"
    # For the source format 3.0 (quilt), put the orig tarball into this directory first.
    - dpkg-source --build "$CI_PROJECT_DIR"
    - dpkg-source --extract ./*.dsc source
    - (cd source && dpkg-buildpackage --build=binary --no-sign)
    - rm -r source
    - cp -rT "$work" "$CI_PROJECT_DIR/built"
  artifacts:
    paths: [built]

publish-deb:
  stage: deploy
  image: debian:13 # it has the keys of Debian's archives, which submit requires
  environment: release
  resource_group: apt
  timeout: 3h
  rules:
    - if: $CI_COMMIT_TAG =~ /^v[0-9]/
  script:
    # Install reprosign.
    - apt-get -q update
    - apt-get -q -y install --no-install-recommends ca-certificates curl rclone xz-utils
    # The request names the path of the .dsc. With a fixed path, a second run continues with the same release.
    - work=/srv/reprosign-job
    - mkdir "$work"
    - cp -r built "$work"
    - cd "$work"
    - curl --fail --silent --show-error --location --retry 3 --output reprosign.tar.gz "$INSTALL_URL"
    - echo "$INSTALL_SHA256  reprosign.tar.gz" | sha256sum --check --strict
    - tar -xzf reprosign.tar.gz --strip-components=1
    # The runner lets every user read the files of variables, and puts tokens into the environment.
    - |
      if [[ ! -f $PUBLISHER_SECRET || ! -f $STORE_CONFIG ]]; then
        echo "PUBLISHER_SECRET and STORE_CONFIG must be variables of the type File, and the tag must be protected" >&2
        exit 1
      fi
    - install -d -m 700 ci
    - trap 'rm -rf "$work/ci"' EXIT
    # tr drops the spaces and line ends that pasting adds.
    - tr -cd 'A-Za-z0-9+/=' <"$PUBLISHER_SECRET" | base64 -d | tar -xz -C ci
    - clean() ( export -n $(compgen -e | grep -viEx 'PATH|(https?|no)_proxy'); exec env HOME="$work" "$@" )
    - reprosign() { clean RCLONE_CONFIG="$work/ci/rclone.conf" bin/reprosign --config ci/config.toml "$@"; }
    # Submit and wait. If other people can download the artifacts of this project, add --claim-public.
    - reprosign submit built/*.dsc --suite "$SUITE" --claim 'built/*deb' --wait --timeout 2h --out dist
    # Publish. A file that has left the index stays for a week, because clients with an older index still ask for it.
    - install -m 600 "$STORE_CONFIG" ci/rclone.conf
    - reprosign publish --remote "$REMOTE" dist/*deb --suite "$SUITE" --prune 7d
