package evidencedir

import (
	"path"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// Entries iterates over an index, and calls the function each for every entry.
type Entries func(each func(repoindex.Entry) error) error

// namesOf returns a name for each of files, for use in a message. It looks in the evidence
// first, because reading a large index is slow and the suite's other indexes are not
// available. It then tries entries, which may be nil, and falls back to the digest.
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
	// If the index cannot be read, the digests remain as names.
	_ = entries(func(e repoindex.Entry) error {
		if unnamed[e.SHA256] {
			names[e.SHA256] = path.Base(e.File)
		}
		return nil
	})
	return names
}

// nameInEvidence returns the base name that file has in the decision of its stored
// evidence, or "" if there is none.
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
