package evidencedir

import (
	"path"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// Entries calls each for the entries of an index.
type Entries func(each func(repoindex.Entry) error) error

// namesOf returns the file names of a few packages, for a message. It asks their evidence first, because
// a large index takes long to read, and the other indexes of the suite are not at hand.
func (u *update) namesOf(files []attest.Digest, entries Entries) map[attest.Digest]string {
	names := map[attest.Digest]string{}
	unnamed := set{}
	for _, file := range files {
		names[file] = u.nameInEvidence(file)
		if names[file] == "" {
			names[file] = "the file with the SHA-256 " + file.String()
			unnamed[file] = true
		}
	}
	if len(unnamed) == 0 || entries == nil {
		return names
	}
	// If the index cannot be read, the digests must do.
	_ = entries(func(e repoindex.Entry) error {
		if unnamed[e.SHA256] {
			names[e.SHA256] = path.Base(e.File)
		}
		return nil
	})
	return names
}

// nameInEvidence returns the name under which a file was built, or "" if its evidence does not tell.
func (u *update) nameInEvidence(file attest.Digest) string {
	f, err := u.dir.read(file)
	if err != nil || f.Release == nil || f.Release.Decision.Envelope == nil {
		return ""
	}
	decision, err := attest.ParseDecision(f.Release.Decision.Envelope.Payload)
	if err != nil {
		return ""
	}
	built := decision.Files()
	i := slices.IndexFunc(built, func(a attest.Agreed) bool { return a.SHA256 == file })
	if i < 0 {
		return ""
	}
	return path.Base(built[i].Name)
}
