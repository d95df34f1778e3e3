package verify

import (
	"bytes"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Vote is a rebuilder's statement with a valid signature.
type Vote struct {
	Rebuilder string           `json:"rebuilder"`
	Operator  string           `json:"operator"`
	Outcome   attest.Outcome   `json:"outcome"`
	Set       attest.Digest    `json:"set,omitzero"` // digest of the set of built artifacts
	Artifacts attest.Artifacts `json:"artifacts,omitzero"`
}

// Votes verifies the file at path, which holds the votes of a release in the form that the
// dashboard serves. It returns the release id and the votes. It cannot prove that the file
// contains all votes.
func Votes(path string, trust evidence.Trust) (release attest.Digest, votes []Vote, err error) {
	data, err := userfile.ReadSaved(path, evidence.MaxBundle)
	if err != nil {
		return release, nil, err
	}
	if evidence.IsApproved(data) {
		return release, nil, errNoRelease(path)
	}
	file, err := evidence.ParseVotes(bytes.TrimSpace(data))
	if err != nil {
		return release, nil, invalid(path, err)
	}
	valid, err := file.Verify(trust)
	if err != nil {
		return release, nil, Explain(invalid("votes not verified", err))
	}
	for _, v := range valid {
		votes = append(votes, Vote{words.Plain(v.Rebuilder), words.Plain(v.Operator), v.Outcome, v.Set, v.Artifacts.Files()})
	}
	return file.Opening.Digest(), votes, nil
}
