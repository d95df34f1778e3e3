# The package for users' machines, which depends on nothing. .ci/dist sets the variables, and builds
# the directory TREE.
name: reprosign-verify
arch: ${GOARCH}
version: ${PACKAGE_VERSION}
version_schema: none
maintainer: The reprosign developers <reprosign@users.noreply.github.com>
homepage: https://github.com/reprosign/reprosign
license: Apache-2.0
section: admin
priority: optional
description: |-
  check that independent operators rebuilt a file
  Verifies a file against its evidence from reprosign, offline. It can also make
  apt and pacman verify each package of a repository before they install it.

contents:
  - src: ${TREE}/
    dst: /usr
    expand: true

overrides:
  deb:
    scripts:
      postremove: deploy/package/verify-postremove.sh

archlinux:
  packager: The reprosign developers <reprosign@users.noreply.github.com>
rpm:
  buildhost: reprosign # the default, this machine's name, would change the package
