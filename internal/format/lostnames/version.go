package lostnames

import "github.com/reprosign/reprosign/attest"

// VersionKey returns the digest under which a coordinator finds the lost names of a source's version.
// Only these names show which derived values belong to a file whose decision is lost.
func VersionKey(suite, source, version string) attest.Digest {
	return attest.SHA256([]byte("lost names\n" + suite + "\n" + source + "\n" + version))
}
