// Package gomodules finds what a Go module requires to be built, and downloads it. It starts
// no program, so Go need not be installed.
//
// [Read] finds the programs, the toolchain and the dependencies in a source tree. A
// [Downloader] gets the toolchain, which the checksum database verifies, and the dependencies,
// which go.sum verifies. Proxies are not trusted.
//
// Publishers and rebuilders of all versions must find the same in the same tree. So the rules of
// [Read] are part of the built-in rules of the back-end git, and change only with their version.
package gomodules
