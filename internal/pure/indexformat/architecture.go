package indexformat

import "github.com/reprosign/reprosign/attest/policy"

// ServesAllOf reports whether every client of an index that can install a package for the architecture b
// can also install a package for the architecture a.
func (f *Format) ServesAllOf(a, b string) bool {
	return !f.ManyArchitectures || a == b || a == f.AnyArchitecture
}

// CanShareDirectory reports whether one directory can serve all machines with an index of each of two formats.
func CanShareDirectory(a, b policy.IndexFormat) bool {
	first, errA := Lookup(a)
	second, errB := Lookup(b)
	return errA == nil && errB == nil && a != b && first.ManyArchitectures && second.ManyArchitectures
}

// ShareClients reports whether some client of an index chooses between versions of a package that are for
// these two architectures.
func (f *Format) ShareClients(a, b string) bool {
	return f.ServesAllOf(a, b) || f.ServesAllOf(b, a)
}
