// Package archive reads the package archives that a policy lets a suite build with. It finds
// out how to rebuild a source package: where its files are, which packages must be installed,
// and which files were published.
//
// Call [ParseTarget] for what a user names, [Open] for the archives of its format, and then
// [Catalog.Plan]. Each [Plan] is one build. Its recipe pins the files of the source and a list
// of packages, see package buildenv.
//
// [PackageEnvironment] makes such a list from the names of packages, for builds of other sources.
//
// A package is used only if one of the keys in the policy has signed it, or its index.
//
// The files apt*.go and pacman*.go each implement [Catalog] for one format. The table in
// format.go is the only place that lists them.
package archive
