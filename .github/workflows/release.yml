# Publishes the downloads and the site for a tag. docs/develop/releasing.md describes the workflows.
#
# The jobs that build can write nothing, and the jobs that publish run no code from the repository.
# No job uses a cache, because another run could have changed it.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions: {}

concurrency:
  group: release-${{ github.ref }}

defaults:
  run:
    shell: bash

jobs:
  build-downloads:
    name: Build the downloads
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false

      - run: .ci/notes "$GITHUB_REF_NAME" >notes.md

      - run: sudo .ci/debian make dist VERSION="$GITHUB_REF_NAME"

      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: downloads
          path: |
            notes.md
            dist/
          if-no-files-found: error
          retention-days: 7

  build-site:
    name: Build the site
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false

      - run: sudo .ci/runner

      - run: sudo .ci/debian make site VERSION="$GITHUB_REF_NAME"

      # GitHub Pages expects this tar file, in an artifact of this name.
      - run: tar --create --dereference --hard-dereference --file artifact.tar --directory site .

      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: github-pages
          path: artifact.tar
          if-no-files-found: error
          retention-days: 7

  publish-downloads:
    name: Publish the downloads
    needs: [build-downloads, build-site]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # creates the release
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: downloads

      # gh publishes the release only after it has uploaded all files.
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          cd dist
          sha256sum --check --strict SHA256SUMS
          mapfile -t files < <(awk '{ print $2 }' SHA256SUMS)
          prerelease=false
          if [[ $GITHUB_REF_NAME == *-* ]]; then prerelease=true; fi
          gh release create --verify-tag --title "$GITHUB_REF_NAME" --notes-file ../notes.md --prerelease="$prerelease" \
            -- "$GITHUB_REF_NAME" SHA256SUMS "${files[@]}"

  publish-site:
    name: Publish the site
    needs: publish-downloads
    # A candidate such as v0.3.0-rc.1 does not replace the manual of the latest release.
    if: ${{ !contains(github.ref_name, '-') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment:
      name: github-pages
      url: ${{ steps.pages.outputs.page_url }}
    permissions:
      pages: write # replaces the site
      id-token: write # proves to GitHub Pages which workflow and tag ask for that
    steps:
      - id: pages
        uses: actions/deploy-pages@cd2ce8fcbc39b97be8ca5fce6e763baed58fa128 # v5.0.0
