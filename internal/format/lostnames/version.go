package lostnames

import "github.com/reprosign/reprosign/attest"

// VersionKey returns the key under which a coordinator looks up the lost names of a
// source's version: the signed names whose log entries a restore has lost. If a file's
// decision is lost, these names are the only record of the values that were derived from
// the file, such as its rpm header.
func VersionKey(suite, source, version string) attest.Digest {
	return attest.SHA256([]byte("lost names\n" + suite + "\n" + source + "\n" + version))
}
