// Package evidencelayout defines the files that a package repository serves beside its
// packages, so that users' machines can verify the packages without contacting another
// server. Publishers write these files, and reprosign-verify reads them.
// docs/spec/repository-evidence.md describes them.
//
// All paths have slashes, and are relative to the repository's base URL.
package evidencelayout

import (
	"path"

	"github.com/reprosign/reprosign/attest"
)

// Directory returns the directory for the files of suite. Each suite has its own, because
// two suites can share a package and have different evidence for it.
func Directory(suite string) string { return path.Join("reprosign", suite) }

// TrustPath returns the path of the newest trust file.
func TrustPath(suite string) string { return path.Join(Directory(suite), "trust.json") }

// NoticesPath returns the path of the [Notices].
func NoticesPath(suite string) string { return path.Join(Directory(suite), "notices.json") }

// EvidencePath returns the path of the evidence for the package or index whose SHA-256 is
// file. For an InRelease file, use the digest of the signed text.
func EvidencePath(suite string, file attest.Digest) string {
	name := file.String()
	return path.Join(Directory(suite), name[:2], name+".json")
}
