// Package repoindex reads the index of a package repository: apt's Release file with its
// Packages lists, or a pacman database. For each package it returns name, version,
// architecture and digests, so that a signer can compare them with the log.
//
// For apt call [ParseRelease] and then [Release.Read], for pacman [ReadPacman]:
//
//	release, err := repoindex.ParseRelease(text)
//	…
//	err = release.Read(open, nil, func(e repoindex.Entry) error {
//		return covered(e.Name, e.Version, e.Architecture, e.SHA256)
//	})
//
// The text in an InRelease file is returned by openpgp.DecodeCleartext.
//
// # What is refused
//
// If apt or pacman reads an index without a warning and it has one meaning, this package reads
// it too. An entry that no decision can cover is returned with [Entry.Irregular] set.
//
// Programs read some indexes in different ways. If a field is given twice, for example, apt
// takes the last one and other programs the first one. An attacker could then show the signer
// one package and a client another one. Such an index is an error, which names the line.
// docs/spec/repository-index.md lists these cases and the limits.
//
// This package does not use package deb822, which reads as dpkg does and not as apt does. In
// deb822, a line of blanks ends a paragraph, and a signature may surround the text.
package repoindex
