// Package rpmindex writes and reads the index of a repository for dnf and zypper: repomd.xml with the lists
// primary, filelists and other. docs/spec/rpm-index.md describes the form.
//
// Clients read much that XML allows in different ways, and never compare a package with its entry. So the
// signer signs only what this package writes. [ParseRepomd] writes its result again, and requires the same
// bytes. A list has one line for each package, and [Repomd.Read] checks everything around these lines.
//
// Read takes only the identity of a package from its lines. The signer then requires that the last signed
// index has the same lines, or that [Package.Lines] gives them for the package file. So no XML parser is
// involved, and no signed line was ever written in another way.
//
// What this package writes must never change, because the last signed index has to stay readable.
package rpmindex
