// Package lockfile reads the lock files of npm, Cargo and Python, and downloads the
// packages in them, so that these tools work without a network. It resolves no dependencies
// and starts no program.
//
// [Read] rejects every entry that is not pinned by a digest. A [Downloader] writes the
// files for one architecture into a directory, and [Set.Offline] configures a build to use
// it. Mirrors are not trusted. Go's checksum files are read by package gomodules.
//
// Rebuilders of all versions must get the same files from the same tree. So the selection
// of files is part of the built-in rules of the back-end git, and changes only with their
// version.
package lockfile
