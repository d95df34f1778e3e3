# The packages for Debian, Fedora, Arch Linux and their relatives. .ci/dist sets the variables,
# and builds the directory TREE.
name: reprosign
arch: ${GOARCH}
version: ${PACKAGE_VERSION}
version_schema: none
maintainer: The reprosign developers <reprosign@users.noreply.github.com>
homepage: https://github.com/reprosign/reprosign
license: Apache-2.0
section: admin
priority: optional
description: |-
  quorum-gated signing for reproducible builds
  Independent rebuilders build the same source and publish signed hashes of the
  result. When enough of them agree, and only then, a hardware security module
  signs the files. Everybody can check the evidence offline.

contents:
  - src: ${TREE}/
    dst: /usr
    expand: true

scripts:
  postinstall: deploy/package/postinstall.sh
  preremove: deploy/package/preremove.sh
  postremove: deploy/package/postremove.sh

overrides:
  deb:
    depends:
      - bubblewrap
      - uidmap
      - util-linux (>= 2.38) # unshare --map-auto
      - xz-utils
      - systemd | systemd-standalone-sysusers
      - systemd | systemd-standalone-tmpfiles
    recommends:
      - binutils # diffoscope needs it to compare executables
      - ca-certificates
      - git # for Git tags, and for Arch packages with a Git source
      - reprosign-verify
    suggests: # apt would install these if they were recommended
      - diffoscope-minimal # it recommends several gigabytes of other packages
      - postgresql (>= 15) # it starts a service, and only the server needs it
      - python3-botocore # for the key program aws-kms
      - python3-cryptography # for importing a key with a key program
      - reprosign-pkcs11
  rpm: # files, because the names of packages differ between distributions
    depends:
      - /usr/bin/bwrap
      - /usr/bin/newuidmap
      - /usr/bin/unshare
      - /usr/bin/xz
      - systemd
    recommends:
      - /usr/bin/git
      - ca-certificates
      - postgresql-server
      - reprosign-verify
  archlinux:
    depends:
      - bubblewrap
      - shadow
      - systemd
      - util-linux
      - xz

archlinux:
  packager: The reprosign developers <reprosign@users.noreply.github.com>
  scripts:
    postupgrade: deploy/package/postinstall.sh
rpm:
  buildhost: reprosign # the default, this machine's name, would change the package
