# Releases a tag: build it, have the build confirmed and signed, add the debs and rpms to a repository, and
# upload all files to the project's package registry. Include it in .gitlab-ci.yml, and set
# INSTALL_SHA256 and REMOTE in the top-level variables there. docs/guides/ci.md explains them.
#
# PUBLISHER_SECRET and STORE_CONFIG are protected variables of the type File, for the environment
# "release". Protect the tags v*. In the project's CI/CD settings, turn off "Prevent outdated deployment
# jobs", or a release that is overtaken by a later release is never published.

# These are not variables of the jobs, which would override your values.
variables:
  INSTALL_URL: https://github.com/reprosign/reprosign/releases/download/v0.1.0/reprosign_0.1.0_linux_amd64.tar.gz
  INSTALL_SHA256: the archive's digest from SHA256SUMS
  # The package repository: the remote in STORE_CONFIG, the bucket and the path. For a branch of another Git
  # repository, write git+URL#BRANCH:PATH, and set GIT_CREDENTIALS instead of STORE_CONFIG. For no repository, write "".
  REMOTE: store:packages/apt
  PUBLISH_PRERELEASES: "false"
  FINAL_VERSIONS: "" # only if final versions have more than digits and dots, such as '[0-9.]+[a-z]' for v1.1.1w
  SUITE: stable
  KEYRING: keyring # the committed directory with trust.json and archives.keyring

.reprosign: &reprosign
  image: debian:13
  timeout: 3h
  rules:
    # The tag becomes part of a URL.
    - if: $CI_COMMIT_TAG =~ /^v[0-9][0-9A-Za-z._+-]*$/
  variables:
    GIT_DEPTH: "0" # builds see the history and the earlier tags
    GIT_SUBMODULE_STRATEGY: recursive
  before_script:
    # Install reprosign.
    - apt-get -q update
    - apt-get -q -y install --no-install-recommends ca-certificates curl git xz-utils
    - umask 022
    - work=$(mktemp -d)
    - trap 'rm -rf "$work"' EXIT
    - curl --fail --silent --show-error --location --retry 3 --output "$work/reprosign.tar.gz" "$INSTALL_URL"
    - echo "$INSTALL_SHA256  $work/reprosign.tar.gz" | sha256sum --check --strict
    - tar -xzf "$work/reprosign.tar.gz" -C "$work" --strip-components=1
    # The runner puts tokens into the environment.
    - clean() ( export -n $(compgen -e | grep -viEx 'PATH|(https?|no)_proxy'); exec env HOME="$work" "$@" )
    # The checkout may belong to another user.
    - git config --file "$work/.gitconfig" safe.directory '*'

# This job runs the project's code, so it gets no secrets. The sandbox requires a privileged container,
# as the hosted runners of GitLab.com provide.
build-tag:
  <<: *reprosign
  stage: build
  script:
    - |
      if [[ -n $PUBLISHER_SECRET$STORE_CONFIG$GIT_CREDENTIALS ]]; then
        echo "the build job must have no secrets; limit PUBLISHER_SECRET, STORE_CONFIG and GIT_CREDENTIALS to the environment release" >&2
        exit 1
      fi
    # Compare REMOTE with the address that customers use.
    # Only for GitHub Pages does an address tell where the files must go, so any other host passes.
    - |
      (
        shopt -s nullglob nocasematch
        address=$(sed -En 's/^(URIs: |baseurl=)//p' /dev/null "$KEYRING"/*.{sources,repo} | sort -u)
        [[ $address =~ ^https?://([a-z0-9-]+)\.github\.io(/[[:graph:]]*)?$ ]] || exit 0
        owner=${BASH_REMATCH[1]}
        path=${BASH_REMATCH[2]}
        [[ $REMOTE =~ ^git\+https://github\.com/([^/]+)/([^/#]+)/?#([^:]+):?(.*) ]] || exit 0
        site=${BASH_REMATCH[1]}.github.io
        project=${BASH_REMATCH[2]%.git}
        branch=${BASH_REMATCH[3]}
        directory=${BASH_REMATCH[4]%/}
        if [[ $project != "$site" ]]; then site+=/$project; fi
        # Pages serves the top of a branch, or its directory docs.
        for served in "$site/$directory" "$site${directory#docs}"; do
          if [[ ${served%/} == "$owner.github.io$path" ]]; then exit 0; fi
        done
        IFS=/ read -r project below <<<"${path#/}"
        if [[ -z $project || $path == "/$directory" ]]; then project=$owner.github.io below=${path#/}; fi
        echo "warning: REMOTE is not served at $address, the address in $KEYRING/, so customers will not get this release." \
          "Set REMOTE to git+https://github.com/$owner/$project#$branch${below:+:$below}, commit, and tag a new version; see docs/guides/ci.md#a-second-product."
      )
    - apt-get -q -y install --no-install-recommends bubblewrap uidmap
    # The trust file names the Debian release from which the suite's rebuilders take their tools.
    # Standard output has only the digests, which the release's page shows too.
    - clean "$work/bin/reprosign" build ".@$CI_COMMIT_TAG" --once --suite "$SUITE" --trust "$KEYRING/trust.json" --out reprosign-built >/dev/null
  artifacts:
    paths: [reprosign-built]

release:
  <<: *reprosign
  stage: deploy
  dependencies: [build-tag]
  environment: release
  resource_group: packages # all tags update the same repository
  script:
    - |
      if [[ ! -f $PUBLISHER_SECRET ]]; then
        echo "PUBLISHER_SECRET must be a variable of the type File, and the tag must be protected" >&2
        exit 1
      fi
    - mv reprosign-built "$work/built" # submit would warn of files that are not committed
    - mkdir "$work/ci"
    # tr drops the spaces and line ends that pasting adds.
    - tr -cd 'A-Za-z0-9+/=' <"$PUBLISHER_SECRET" | base64 -d | tar -xz -C "$work/ci"
    # With --output github, submit writes its results to that file as lines of NAME=VALUE.
    - reprosign() { clean GITHUB_OUTPUT="$work/results" "$work/bin/reprosign" "$@" --config "$work/ci/config.toml"; }
    # Whoever can read the project can download the build job's files, so a rebuilder could copy them.
    - public=true
    - if [[ $CI_PROJECT_VISIBILITY == private ]]; then public=false; fi
    - |
      reprosign submit ".@$CI_COMMIT_TAG" --commit "$CI_COMMIT_SHA" --suite "$SUITE" --final-versions="$FINAL_VERSIONS" \
        --claim "$work/built" --claim-public="$public" --archive-keyring "$KEYRING/archives.keyring" \
        --wait --timeout 2h --nats-patience 5m --out "$work/dist" --output github
    # Attach the signatures of rpm packages and EFI programs, and verify.
    # submit has printed the verdict and its caveats, so the log needs only warnings and errors.
    - reprosign attach --dir "$work/dist" >/dev/null
    - reprosign verify --dir "$work/dist" --suite "$SUITE" --version "$CI_COMMIT_TAG" >/dev/null
    # Update the package repository. A file that has left the index stays for a week, because
    # clients with an older index still ask for it.
    - |
      shopt -s nullglob # A project may have only debs, or only rpms.
      packages=("$work"/dist/*.deb "$work"/dist/*.rpm)
      if [[ $PUBLISH_PRERELEASES != true ]] && ! grep -qx prerelease=false "$work/results"; then
        echo "A pre-release stays out of the package repository."
      elif [[ -n $REMOTE && ${#packages[@]} -gt 0 ]]; then
        if [[ $REMOTE != git+* ]]; then apt-get -q -y install --no-install-recommends rclone || exit; fi
        if [[ -f $STORE_CONFIG ]]; then cp "$STORE_CONFIG" "$work/.rclone.conf"; fi
        if [[ -f $GIT_CREDENTIALS ]]; then tr -d ' \r' <"$GIT_CREDENTIALS" >"$work/.git-credentials"; fi
        git config --file "$work/.gitconfig" credential.helper store
        reprosign publish --remote "$REMOTE" "${packages[@]}" --suite "$SUITE" --prune 7d || exit
        rm -f "$work/.rclone.conf" "$work/.git-credentials"
      fi
    # Upload the release. The token goes through standard input, so that it does not appear in the process list.
    - |
      for file in "$work"/dist/*; do
        printf 'JOB-TOKEN: %s\n' "$CI_JOB_TOKEN" |
          curl --fail --silent --show-error --retry 3 --globoff --header @- --upload-file "$file" \
            "$CI_API_V4_URL/projects/$CI_PROJECT_ID/packages/generic/$CI_PROJECT_NAME/$CI_COMMIT_TAG/" || exit
      done
