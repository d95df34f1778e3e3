// Package gomodules finds and downloads the build requirements of a Go module. It starts no
// program, so Go need not be installed.
//
// [Read] finds the programs, the toolchain and the dependencies in a source tree. A
// [Downloader] downloads the toolchain and verifies it with the checksum database, and
// downloads the dependencies and verifies them with go.sum. Proxies are not trusted.
//
// Publishers and rebuilders must get the same result for the same tree, even if they run
// different versions of reprosign. So the behavior of [Read] belongs to the built-in rules,
// the versioned rules for building a Git tag, and may change only in a new version of these
// rules.
package gomodules
