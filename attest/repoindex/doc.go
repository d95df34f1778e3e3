// Package repoindex reads the index of a package repository: apt's Release file with its
// Packages lists, or a pacman database. For each package it returns the name, version,
// architecture and digests, so that a signer can compare them with the log.
//
// For apt call [ParseRelease] and then [Release.Read]; for pacman call [ReadPacman]:
//
//	release, err := repoindex.ParseRelease(text)
//	…
//	err = release.Read(open, nil, func(e repoindex.Entry) error {
//		return covered(e.Name, e.Version, e.Architecture, e.SHA256)
//	})
//
// To extract the text of an InRelease file, use openpgp.DecodeCleartext.
//
// # What is refused
//
// This package aims to accept the indexes that apt or pacman reads without a warning,
// unless they are ambiguous or exceed its limits. An entry that cannot match any file in
// the log, for example because its name is invalid, is returned with [Entry.Irregular] set.
//
// Some indexes are parsed differently by different programs. If a field occurs twice, for
// example, apt uses the last value and other programs use the first. An attacker could then
// show one package to the signer and another to a client. Such an index is rejected.
// docs/spec/repository-index.md lists these cases and the limits.
//
// This package does not use package deb822, which follows dpkg's parser rather than apt's.
// In deb822, a whitespace-only line ends a paragraph, and the text may be wrapped in a
// signature.
package repoindex
