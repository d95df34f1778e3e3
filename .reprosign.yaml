# How rebuilders build a release; see docs/develop/releasing.md.
packages: [make, gcc, libc6-dev, gcc-aarch64-linux-gnu, libc6-dev-arm64-cross]
go:
  toolchain: go1.26.8
locks: [tools/dist.sum]
# The programs do not fit into /tmp, which is in memory.
command: TMPDIR=$GOTMPDIR make dist VERSION="$REPROSIGN_TAG"
outputs: [dist/*.deb, dist/*.rpm, dist/*.pkg.tar.zst, dist/*.tar.gz, dist/*.tar]
checksums: SHA256SUMS
