// Package lockfile reads the lock files of npm, Cargo and Python, and downloads what they list, so
// that these tools work without a network. It resolves nothing and starts no program.
//
// [Read] refuses every entry that no digest fixes. A [Downloader] writes the files of one
// architecture into a directory, and [Set.Offline] tells a build how to use it. Mirrors are not
// trusted. Go's sums files are read by package gomodules.
//
// Rebuilders of all versions must get the same files from the same tree. So their choice is part of
// the built-in rules of the back-end git, and changes only with their version.
package lockfile
