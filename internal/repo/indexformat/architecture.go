package indexformat

import "github.com/reprosign/reprosign/attest/policy"

// ServesAllOf reports whether every client that can install a package for architecture b
// can also install a package for architecture a. For example, Debian's "all" serves every
// client of "amd64". In a format with one architecture per index, every package serves
// every client.
func (f *Format) ServesAllOf(a, b string) bool {
	return !f.ManyArchitectures || a == b || a == f.AnyArchitecture
}

// CanShareDirectory reports whether one directory can serve both an index of format a and
// an index of format b. The formats must differ, and each must support several
// architectures in one index.
func CanShareDirectory(a, b policy.IndexFormat) bool {
	first, errA := Lookup(a)
	second, errB := Lookup(b)
	return errA == nil && errB == nil && a != b && first.ManyArchitectures && second.ManyArchitectures
}

// ShareClients reports whether some client of an index can install packages of both
// architectures a and b, so that their versions compete.
func (f *Format) ShareClients(a, b string) bool {
	return f.ServesAllOf(a, b) || f.ServesAllOf(b, a)
}
