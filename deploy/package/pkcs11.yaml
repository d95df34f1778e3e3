# The package of reprosign-pkcs11, the only program that is linked with libc. .ci/dist sets the
# variables, and builds the directory TREE.
name: reprosign-pkcs11
arch: ${GOARCH}
version: ${PACKAGE_VERSION}
version_schema: none
maintainer: The reprosign developers <reprosign@users.noreply.github.com>
homepage: https://github.com/reprosign/reprosign
license: Apache-2.0
section: admin
priority: optional
description: |-
  PKCS #11 devices for reprosign
  With this program, the signer of reprosign uses keys behind a PKCS #11 module,
  for example on a YubiHSM 2 or in a cloud key service.

contents:
  - src: ${TREE}/
    dst: /usr
    expand: true

overrides:
  deb:
    depends:
      - libc6 (>= ${LIBC_VERSION})
      - reprosign
  rpm:
    depends:
      - libc.so.6(GLIBC_${LIBC_VERSION})(64bit)
      - reprosign
  archlinux:
    depends:
      - glibc>=${LIBC_VERSION}
      - reprosign

archlinux:
  packager: The reprosign developers <reprosign@users.noreply.github.com>
rpm:
  buildhost: reprosign # the default, this machine's name, would change the package
