package pkgstatus

import "github.com/reprosign/reprosign/attest"

// Index is a signed version of a repository index, identified by the decision to sign it.
// The packages that it lists determine which versions count as published.
type Index struct {
	Suite, Name string
	Decision    attest.Digest
}

// OfferedFile is a package that an [Index] lists, with the source and version that its entry names.
type OfferedFile struct {
	SHA256                        attest.Digest
	Source, Version, Architecture string
}
