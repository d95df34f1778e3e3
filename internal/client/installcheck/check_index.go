package installcheck

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// index is one that the package manager has stored.
type index struct {
	name     string
	stored   []byte
	evidence *download
	claims   []*claim
}

// readIndexes returns the indexes of some claims, and what must be downloaded to verify them. It
// rejects the claims of an index that it cannot read.
func (r *repository) readIndexes(claims []*claim) (indexes []*index, downloads []*download) {
	byIndex := map[string][]*claim{}
	for _, c := range claims {
		byIndex[c.Index] = append(byIndex[c.Index], c)
	}
	for path, listed := range byIndex {
		x, err := r.readIndex(path, listed)
		if err != nil {
			r.reject(listed, err)
			continue
		}
		indexes = append(indexes, x)
		downloads = append(downloads, x.evidence)
	}
	return indexes, downloads
}

func (r *repository) readIndex(path string, claims []*claim) (*index, error) {
	format, err := indexformat.Lookup(r.Manager)
	if err != nil {
		return nil, err
	}
	stored, err := userfile.ReadFile(path, attest.MaxIndex)
	if err != nil {
		return nil, err
	}
	content, _, err := format.Unwrap(stored)
	if err != nil {
		return nil, adviseOnIndex(fmt.Errorf("the index that lists it is not as reprosign signs one: %w", err))
	}
	served := &download{what: "the evidence of the index that lists it", path: repoevidence.EvidencePath(r.Suite, attest.SHA256(content))}
	return &index{name: filepath.Base(path), stored: stored, evidence: served, claims: claims}, nil
}

// verifyIndex verifies the downloaded evidence of an index, and returns what the newest policy says
// about that index.
func (r *repository) verifyIndex(x *index) (*policy.Index, error) {
	served := x.evidence
	if errors.Is(served.err, ErrMissing) {
		return nil, adviseOnIndex(served.err)
	}
	if served.err != nil {
		return nil, served.err
	}
	rules, err := r.openIndex(served.data, x.name, x.stored)
	if err != nil {
		return nil, adviseOnIndex(fmt.Errorf("the index that lists it: %w", err))
	}
	return rules, nil
}

func adviseOnIndex(err error) error {
	return failure.Advise(err, "update the package lists and retry; if that does not help, tell the repository's admins: "+
		"the index is of a suite that is not enabled here, or somebody has misused their key")
}

func (r *repository) openIndex(data []byte, name string, stored []byte) (*policy.Index, error) {
	bundle, err := evidence.ParseIndex(data)
	if err != nil {
		return nil, err
	}
	report, err := evidence.VerifyIndex(bundle, r.trust)
	if err != nil {
		return nil, err
	}
	if _, err := report.CheckFile(name, bytes.NewReader(stored)); err != nil {
		return nil, err
	}
	if err := (verify.Expected{Suite: r.Suite, Witnessed: r.Witnessed}).CheckIndex(report); err != nil {
		return nil, err
	}
	newest := report.Pinned
	if report.Policy.Serial > newest.Serial {
		newest = report.Policy
	}
	suite, err := newest.Suite(r.Suite)
	if err != nil {
		return nil, err
	}
	return suite.Index(report.Decision.Index)
}
