// Package packaging reads name, version, architecture and source from a package file, and
// compares them with a request. It knows .deb, pacman and rpm packages, wheels and source
// distributions of Python, and Debian's .dsc files.
//
// Call [KindOf], [Read] and then [Description.Check]:
//
//	found, err := packaging.Read(file, size, packaging.KindOf(file, size))
//	…
//	err = found.Check("hello_2.10-3_amd64.deb", request) // a *Contradiction if they differ
//
// A policy says which source names a publisher may request. This check ensures that a
// build gave packages of that source, and not of another one.
//
// The build may have been hostile. If two programs could read a package in different ways,
// for example because a field is given twice, reading it is an error. The memory that is
// used has a fixed limit, however large the unpacked package is.
package packaging
