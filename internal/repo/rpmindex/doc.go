// Package rpmindex writes and reads the index of a repository for dnf and zypper:
// repomd.xml with the lists primary, filelists and other. docs/spec/rpm-index.md describes
// the format.
//
// Clients interpret many XML constructs differently, and never compare a package with its
// entry. So the signer signs only an index in exactly the form that this package writes.
// [ParseRepomd] re-encodes what it has parsed, and requires the same bytes. A list has one
// line for each package, and [Repomd.Read] checks everything around these lines.
//
// Read extracts only the identity of a package from its lines. The signer then requires
// that the last signed index has the same lines, or that [Package.Lines] produces them from
// the package file. So no XML parser is involved, and every signed line was written by this
// package.
//
// The output of this package must never change, because the last signed index has to stay
// readable.
package rpmindex
