// Package packaging reads the name, version, architecture and source from a package file,
// and compares them with a publisher's request for a release. It knows .deb, pacman and rpm
// packages, wheels and source distributions of Python, and Debian's .dsc files.
//
// Call [KindOf], [Read] and then [Description.Check]:
//
//	found, err := packaging.Read(file, size, packaging.KindOf(file, size))
//	…
//	err = found.Check("hello_2.10-3_amd64.deb", request) // a *Contradiction if they differ
//
// A policy says which source names a publisher may request. Check detects a build that
// produced packages of a source other than the requested one.
//
// The build may have been hostile, so Read rejects ambiguities that two programs could
// resolve differently, such as a package name that is given twice. It streams archives and
// limits the size of metadata, so its memory use does not grow with the unpacked package.
package packaging
