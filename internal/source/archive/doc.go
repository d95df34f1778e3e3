// Package archive defines the types that are common to all package archives, the
// distribution repositories from which a policy lets a suite build.
//
// A [Catalog] finds out how to rebuild a source package: where its files are, which
// packages must be installed, and which files were published. Each [Plan] is one build. An
// archive's package is trusted only if a key in the policy has signed the package or its
// index.
//
// Packages apt and pacman implement Catalog, and package formats chooses between them.
package archive
