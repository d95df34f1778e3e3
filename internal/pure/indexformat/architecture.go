package indexformat

// ServesAllOf reports whether every client of an index that can install a package for the architecture b
// can also install a package for the architecture a.
func (f *Format) ServesAllOf(a, b string) bool {
	return !f.ManyArchitectures || a == b || a == f.AnyArchitecture
}

// ShareClients reports whether some client of an index chooses between versions of a package that are for
// these two architectures.
func (f *Format) ShareClients(a, b string) bool {
	return f.ServesAllOf(a, b) || f.ServesAllOf(b, a)
}
