# Releases a tag: build it, have the build confirmed and signed, add the debs and rpms to a repository, and
# create a GitHub release. Copy it to .github/workflows/reprosign.yml, and set INSTALL_SHA256.
# docs/guides/ci.md explains the other values under env.
#
# Store the secret PUBLISHER_SECRET in the environment "release". Allow only the tags v* to use that
# environment, and let only maintainers push these tags.
name: Release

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
  # The package repository is the directory packages of the branch gh-pages. For an object store, write
  # store:BUCKET/PATH, and add the secret STORE_CONFIG. For no repository, write "".
  REMOTE: git+https://github.com/${{ github.repository }}#gh-pages:packages
  PUBLISH_PRERELEASES: "false"
  SUITE: stable
  KEYRING: keyring # the committed directory with trust.json and archives.keyring

jobs:
  # This job runs the project's code, so it gets no secrets and may write nothing.
  build:
    runs-on: ubuntu-24.04
    permissions:
      contents: read
    steps:
      # Versions before 6.0.2 replace a signed tag with an unsigned tag.
      - &checkout
        uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # builds see the history and the earlier tags
          persist-credentials: false
          submodules: recursive

      - &install
        name: Install reprosign
        working-directory: ${{ runner.temp }}
        run: |
          curl --fail --silent --show-error --location --retry 3 --output reprosign.tar.gz "$INSTALL_URL"
          echo "$INSTALL_SHA256  reprosign.tar.gz" | sha256sum --check --strict
          mkdir reprosign
          tar -xzf reprosign.tar.gz -C reprosign --strip-components=1
          printf '%s\n' "$PWD/reprosign/bin" "$PWD/reprosign/lib/reprosign" >>"$GITHUB_PATH"

      # The sandbox needs user namespaces, which Ubuntu denies to ordinary users. On a runner that
      # outlives the job, install reprosign's AppArmor profile instead of running sysctl.
      - name: Prepare the sandbox
        run: |
          sudo apt-get -q update
          sudo apt-get -q -y install bubblewrap uidmap
          sudo sysctl --ignore --write kernel.apparmor_restrict_unprivileged_userns=0

      # The trust file names the Debian release from which the suite's rebuilders take their tools.
      - name: Build
        run: reprosign build ".@$GITHUB_REF_NAME" --once --suite "$SUITE" --trust "$KEYRING/trust.json" --out "$RUNNER_TEMP/built"

      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: built
          path: ${{ runner.temp }}/built
          overwrite: true

  release:
    needs: build
    runs-on: ubuntu-24.04
    environment: release
    timeout-minutes: 330
    concurrency:
      group: packages # all tags update the same repository
      queue: max # otherwise a third job would cancel the job that waits
    permissions:
      contents: write # no step that runs reprosign gets the token
      pages: write # to have GitHub Pages serve the new commit
    steps:
      - *checkout
      - *install

      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: built
          path: ${{ runner.temp }}/built

      # This is a step of its own, so that the secrets are not in the environment of reprosign.
      - name: Write the secrets to files
        env:
          PUBLISHER_SECRET: ${{ secrets.PUBLISHER_SECRET }}
          STORE_CONFIG: ${{ secrets.STORE_CONFIG }}
        run: |
          : "${PUBLISHER_SECRET:?is not set in the environment release}"
          umask 077
          mkdir "$RUNNER_TEMP/ci"
          # tr drops the spaces and line ends that pasting adds.
          printenv PUBLISHER_SECRET | tr -cd 'A-Za-z0-9+/=' | base64 -d | tar -xz -C "$RUNNER_TEMP/ci"
          echo "$STORE_CONFIG" >"$RUNNER_TEMP/ci/rclone.conf"
          echo "REPROSIGN_CONFIG=$RUNNER_TEMP/ci/config.toml" >>"$GITHUB_ENV"
          echo "RCLONE_CONFIG=$RUNNER_TEMP/ci/rclone.conf" >>"$GITHUB_ENV"

      # Whoever can read the project can download the build job's files, so a rebuilder could copy them.
      - name: Submit and wait
        env:
          PUBLIC: ${{ github.event.repository.visibility != 'private' }}
        run: |
          reprosign submit ".@$GITHUB_REF_NAME" --commit "$GITHUB_SHA" --suite "$SUITE" \
            --claim "$RUNNER_TEMP/built" --claim-public="$PUBLIC" --archive-keyring "$KEYRING/archives.keyring" \
            --wait --timeout 4h --nats-patience 5m --out "$RUNNER_TEMP/dist" --output github

      - name: Attach the signatures of rpm packages and EFI programs, and verify
        run: |
          reprosign attach --dir "$RUNNER_TEMP/dist"
          reprosign verify --dir "$RUNNER_TEMP/dist" --suite "$SUITE" --version "$GITHUB_REF_NAME"

      - name: Decide where the files go
        run: |
          prerelease=false # such as v2.0.0-rc1 or v2.0b1
          if [[ ${GITHUB_REF_NAME%%+*} =~ [0-9](-[A-Za-z]|[._]?(alpha|beta|dev|pre|rc)|[ab][0-9]) ]]; then prerelease=true; fi
          echo "PRERELEASE=$prerelease" >>"$GITHUB_ENV"
          if [[ $prerelease == true && $PUBLISH_PRERELEASES != true ]]; then
            echo "A pre-release stays out of the package repository."
          elif [[ -n $REMOTE && -n $(find "$RUNNER_TEMP/dist" -name '*.deb' -o -name '*.rpm') ]]; then
            echo PUBLISH=true >>"$GITHUB_ENV"
          fi

      - name: Download the package repository
        if: env.PUBLISH
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          sudo apt-get -q update
          sudo apt-get -q -y install rclone
          gh auth setup-git
          object-store download "$REMOTE" "$RUNNER_TEMP/repo"

      # A repository remembers --keep, so only the first run sets it. In later runs, --restore completes
      # the work of a job that has died between the signature and the upload.
      - name: Add the packages
        if: env.PUBLISH
        working-directory: ${{ runner.temp }}
        run: |
          flag=--keep=all
          if [[ -d repo/dists || -d repo/repodata ]]; then flag=--restore; fi
          shopt -s nullglob # A project may have only debs, or only rpms.
          reprosign publish repo dist/*.deb dist/*.rpm --suite "$SUITE" "$flag"

      - name: Upload the package repository
        if: env.PUBLISH
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          object-store upload "$RUNNER_TEMP/repo" "$REMOTE"
          # A push with a workflow's token does not always update the site.
          if [[ $REMOTE == git+* ]] && ! gh api --silent --method POST "repos/$GITHUB_REPOSITORY/pages/builds"; then
            echo "::warning::GitHub Pages was not updated. Under Settings, Pages, choose the branch of $REMOTE."
          fi

      - name: Remove the secrets
        if: always()
        run: rm -rf "$RUNNER_TEMP/ci"

      - name: Upload the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          export GH_REPO=$GITHUB_REPOSITORY
          # The release exists if it was made on the web site, or by an earlier run. A draft stays a draft.
          if gh release view --json id -- "$GITHUB_REF_NAME" &>/dev/null; then
            gh release upload --clobber -- "$GITHUB_REF_NAME" "$RUNNER_TEMP"/dist/*
          else
            gh release create --verify-tag --generate-notes --prerelease="$PRERELEASE" -- "$GITHUB_REF_NAME" "$RUNNER_TEMP"/dist/*
          fi
