// Package gomodules finds and downloads the build requirements of a Go module. It starts no
// program, so Go need not be installed.
//
// [Read] finds the programs, the toolchain and the dependencies in a source tree. A
// [Downloader] downloads the toolchain and verifies it with the checksum database, and
// downloads the dependencies and verifies them with go.sum. Proxies are not trusted.
//
// Publishers and rebuilders of all versions must get the same result for the same tree. So
// the rules of [Read] are part of the built-in rules of the back-end git, and change only
// with their version.
package gomodules
