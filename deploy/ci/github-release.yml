# Releases a tag: build it, have the build confirmed and signed, add the debs and rpms to a repository, and
# create a GitHub release. Copy it to .github/workflows/reprosign.yml, and set INSTALL_SHA256.
# docs/guides/ci.md explains the other values under env.
#
# Store the secret PUBLISHER_SECRET in the environment "release". Allow only the tags v* to use that
# environment, and let only maintainers push these tags. GitHub's runners reach your server only over IPv4.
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
  # The package repository is the directory packages of the branch gh-pages, which no other tool may rewrite.
  # For another Git repository, change the URL, and add the secret GIT_CREDENTIALS. For an object store, write
  # store:BUCKET/PATH, and add the secret STORE_CONFIG. For no repository, write "".
  REMOTE: git+https://github.com/${{ github.repository }}#gh-pages:packages
  PUBLISH_PRERELEASES: "false"
  FINAL_VERSIONS: "" # only if final versions have more than digits and dots, such as '[0-9.]+[a-z]' for v1.1.1w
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
          filter: blob:none # skips the packages on gh-pages; remove it if your build file says history: full
          persist-credentials: false
          submodules: recursive

      # Only for GitHub Pages does an address tell where the files must go, so any other host passes.
      - name: Compare REMOTE with the address that customers use
        run: |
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
          echo "::warning::REMOTE is not served at $address, the address in $KEYRING/, so customers will not get this release." \
            "Set REMOTE to git+https://github.com/$owner/$project#$branch${below:+:$below}, commit, and tag a new version; see docs/guides/ci.md#a-second-product."

      - &install
        name: Install reprosign
        working-directory: ${{ runner.temp }}
        run: |
          curl --fail --silent --show-error --location --retry 3 --output reprosign.tar.gz "$INSTALL_URL"
          echo "$INSTALL_SHA256  reprosign.tar.gz" | sha256sum --check --strict
          mkdir reprosign
          tar -xzf reprosign.tar.gz -C reprosign --strip-components=1
          echo "$PWD/reprosign/bin" >>"$GITHUB_PATH"

      # The sandbox needs user namespaces, which Ubuntu denies to ordinary users. On a runner that
      # outlives the job, install reprosign's AppArmor profile instead of running sysctl.
      - name: Prepare the sandbox
        run: |
          sudo apt-get -q update
          sudo apt-get -q -y install bubblewrap uidmap
          sudo sysctl --ignore --write kernel.apparmor_restrict_unprivileged_userns=0

      # The trust file names the Debian release from which the suite's rebuilders take their tools.
      # Standard output has only the digests, which the release's page shows too.
      - name: Build
        run: reprosign build ".@$GITHUB_REF_NAME" --once --suite "$SUITE" --trust "$KEYRING/trust.json" --out "$RUNNER_TEMP/built" >/dev/null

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
      contents: write # for the push and the release; of reprosign's commands, only publish can use the token
      pages: write # to have GitHub Pages serve the new commit
    steps:
      - *checkout
      - *install

      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: built
          path: ${{ runner.temp }}/built

      # This is a step of its own, so that the secret is not in the environment of reprosign.
      - name: Write the publisher's secret to files
        env:
          PUBLISHER_SECRET: ${{ secrets.PUBLISHER_SECRET }}
        run: |
          : "${PUBLISHER_SECRET:?is not set in the environment release}"
          umask 077
          mkdir "$RUNNER_TEMP/ci"
          # tr drops the spaces and line ends that pasting adds.
          printenv PUBLISHER_SECRET | tr -cd 'A-Za-z0-9+/=' | base64 -d | tar -xz -C "$RUNNER_TEMP/ci"
          echo "REPROSIGN_CONFIG=$RUNNER_TEMP/ci/config.toml" >>"$GITHUB_ENV"

      # Whoever can read the project can download the build job's files, so a rebuilder could copy them.
      - name: Submit and wait
        id: submit
        env:
          PUBLIC: ${{ github.event.repository.visibility != 'private' }}
        run: |
          reprosign submit ".@$GITHUB_REF_NAME" --commit "$GITHUB_SHA" --suite "$SUITE" --final-versions="$FINAL_VERSIONS" \
            --claim "$RUNNER_TEMP/built" --claim-public="$PUBLIC" --archive-keyring "$KEYRING/archives.keyring" \
            --wait --timeout 4h --nats-patience 5m --out "$RUNNER_TEMP/dist" --output github

      # submit has printed the verdict and its caveats, so the log needs only warnings and errors.
      - name: Attach the signatures of rpm packages and EFI programs, and verify
        run: |
          reprosign attach --dir "$RUNNER_TEMP/dist" >/dev/null
          reprosign verify --dir "$RUNNER_TEMP/dist" --suite "$SUITE" --version "$GITHUB_REF_NAME" >/dev/null

      - name: Decide where the files go
        env:
          PRERELEASE: ${{ steps.submit.outputs.prerelease }}
        run: |
          if [[ $PRERELEASE != false && $PUBLISH_PRERELEASES != true ]]; then
            echo "A pre-release stays out of the package repository."
          elif [[ -n $REMOTE && -n $(find "$RUNNER_TEMP/dist" -name '*.deb' -o -name '*.rpm') ]]; then
            echo PUBLISH=true >>"$GITHUB_ENV"
          fi

      - name: Install rclone for an object store
        if: env.PUBLISH
        run: |
          if [[ $REMOTE != git+* ]]; then
            sudo apt-get -q update
            sudo apt-get -q -y install rclone
          fi

      # These files exist only for the next step, in which git or rclone reads them.
      - name: Write the host's credentials to files
        if: env.PUBLISH
        env:
          GIT_CREDENTIALS: ${{ secrets.GIT_CREDENTIALS }}
          STORE_CONFIG: ${{ secrets.STORE_CONFIG }}
          JOB_TOKEN: ${{ github.token }}
        run: |
          umask 077
          echo "${GIT_CREDENTIALS:-https://x-access-token:$JOB_TOKEN@github.com}" | tr -d ' \r' >"$RUNNER_TEMP/ci/git-credentials"
          echo "$STORE_CONFIG" >"$RUNNER_TEMP/ci/rclone.conf"

      # A file that has left the index stays for a week, because clients with an older index still ask for it.
      - name: Publish the packages
        if: env.PUBLISH
        working-directory: ${{ runner.temp }}
        env:
          GIT_CONFIG_COUNT: "1"
          GIT_CONFIG_KEY_0: credential.helper
          GIT_CONFIG_VALUE_0: store --file '${{ runner.temp }}/ci/git-credentials'
          RCLONE_CONFIG: ${{ runner.temp }}/ci/rclone.conf
        run: |
          shopt -s nullglob # A project may have only debs, or only rpms.
          reprosign publish --remote "$REMOTE" dist/*.deb dist/*.rpm --suite "$SUITE" --prune 7d

      - name: Remove the secrets
        if: always()
        run: rm -rf "$RUNNER_TEMP/ci"

      # Customers get the packages only when GitHub Pages has deployed the branch.
      - name: Wait for GitHub Pages
        if: env.PUBLISH
        timeout-minutes: 25 # a deployment may take ten minutes, and may have to wait for another deployment
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          # The job's token cannot see the site of another Git repository.
          [[ $REMOTE =~ ^git\+https://github\.com/"$GITHUB_REPOSITORY"(\.git)?#([^:]+) ]] || exit 0
          branch=${BASH_REMATCH[2]}
          api() { gh api "repos/$GITHUB_REPOSITORY/$1" "${@:2}"; }
          if [[ $(api pages --jq 'select(.build_type != "workflow") | .source.branch') != "$branch" ]]; then
            echo "::warning::GitHub Pages does not serve the branch $branch. Choose that branch under Settings, Pages."
            exit 0
          fi
          earlier_build=$(api pages/builds --jq '.[0].url')
          # A push with a workflow's token does not always start a build.
          api pages/builds --method POST --silent
          while sleep 10; do
            head=$(api "git/ref/heads/$branch" --jq .object.sha) || continue
            newest=$(api pages/builds --jq '.[0] | "\(.url) \(.commit) \(.status) \(.error.message)"') || continue
            read -r build commit status message <<<"$newest"
            if [[ $commit == "$head" && $status == built ]]; then
              exit 0
            elif [[ $commit == "$head" && $status == errored && $build != "$earlier_build" ]]; then
              echo "::error::GitHub Pages has not deployed the packages. Fix the cause, and run this job again: $message"
              exit 1
            fi
          done

      - name: Upload the release
        env:
          PRERELEASE: ${{ steps.submit.outputs.prerelease }}
          GH_TOKEN: ${{ github.token }}
        run: |
          export GH_REPO=$GITHUB_REPOSITORY
          # The release exists if it was made on the web site, or by an earlier run. A draft stays a draft.
          if gh release view --json id -- "$GITHUB_REF_NAME" &>/dev/null; then
            gh release upload --clobber -- "$GITHUB_REF_NAME" "$RUNNER_TEMP"/dist/*
            exit 0
          fi
          # GitHub would mark every new release as the latest, even a fix for an older version.
          released=$(gh api --paginate "repos/$GH_REPO/releases" \
            --jq '.[] | select(.draft or .prerelease | not) | .tag_name | select(test("^v[0-9]"))')
          highest=$(printf '%s\n' "$released" "$GITHUB_REF_NAME" | sort --version-sort | tail -n 1)
          latest=false
          if [[ $PRERELEASE == false && $highest == "$GITHUB_REF_NAME" ]]; then latest=true; fi
          gh release create --verify-tag --generate-notes --prerelease="$PRERELEASE" --latest="$latest" \
            -- "$GITHUB_REF_NAME" "$RUNNER_TEMP"/dist/*
