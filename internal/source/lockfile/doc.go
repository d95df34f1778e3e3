// Package lockfile reads the lock files of npm, Cargo and Python, and downloads the
// packages in them, so that these tools work without a network. It resolves no dependencies
// and starts no program.
//
// [Read] rejects a package that must be downloaded but is not pinned by a digest. A
// [Downloader] writes the files for one architecture into a directory, and [Set.Offline]
// configures a build to use it. Mirrors are not trusted. Go's checksum files are read by
// package gomodules.
//
// Rebuilders must get the same files from the same tree, even if they run different
// versions of reprosign. So the selection of files belongs to the built-in rules, the
// versioned rules for building a Git tag, and may change only in a new version of these
// rules.
package lockfile
