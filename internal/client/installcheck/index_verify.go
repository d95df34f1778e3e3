package installcheck

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// errOtherSigner is reported if an index is not in the exact form that reprosign signs. It
// replaces the parser's error, which would hide what has happened.
var errOtherSigner = errors.New("it was signed by a program other than reprosign")

// signedIndex is the signed file of a package source: apt's InRelease or Release file, or
// pacman's database.
type signedIndex struct {
	name   string
	stored []byte
	digest attest.Digest // of the signed text, under which the repository has the evidence
}

// verifyIndex verifies the evidence of an index that the package manager has downloaded,
// and records the result in x. reprosign-verify keeps its own copy of each verified index.
// If the index differs from that copy, verifyIndex also checks its package lists and
// replaces the copy. It uses the network only if the machine has no valid stored evidence
// for the index.
func (s *survey) verifyIndex(ctx context.Context, x *source) error {
	signed, err := x.readSigned()
	if err != nil {
		return err
	}
	owner, rules, err := x.findOwner(ctx, signed)
	if err != nil {
		return err
	}
	x.signed = signed
	x.owner = owner
	x.pinned = owner.chain.Newest().Digest
	x.rules = rules
	ownCopy := owner.storedCopy(x.Index)
	if !sameFiles(x.Index, ownCopy) {
		// The hook checks the copy, because the package manager may replace the original at any time.
		checkCopy := func(copied *Index) error { return s.checkLists(copied, signed) }
		if err := owner.storeCopy(x.Index, checkCopy); err != nil {
			return err
		}
		x.isNew = true
	}
	ownCopy.Checked = true
	x.verified = ownCopy
	return nil
}

// verifyAgain verifies the evidence of an index again if the machine has received a newer policy since the
// first check. That policy may have other rules, or declare that the key which decided the index is stolen.
func (x *source) verifyAgain(ctx context.Context) error {
	pinned := x.owner.chain.Newest().Digest
	if pinned == x.pinned {
		return nil
	}
	rules, err := x.owner.verifyStoredIndexEvidence(x.signed)
	if err != nil {
		rules, err = x.owner.downloadIndexEvidence(ctx, x.Index, x.signed)
	}
	if err != nil {
		return err
	}
	x.pinned = pinned
	x.rules = rules
	return nil
}

// readSigned reads the signed file of an index, and computes the digest by which its evidence is found.
func (x *source) readSigned() (*signedIndex, error) {
	if x.unreadable != nil {
		return nil, fmt.Errorf("it is unknown which key has signed it: %w", x.unreadable)
	}
	if x.Main == "" {
		return nil, errors.New("it has no Release file")
	}
	format, err := indexformat.Lookup(x.candidates[0].Manager)
	if err != nil {
		return nil, err
	}
	stored, err := userfile.ReadFile(filepath.Join(x.Dir, x.Main), attest.MaxIndex)
	if err != nil {
		return nil, err
	}
	content, _, err := format.Unwrap(stored)
	if err != nil {
		return nil, errOtherSigner
	}
	return &signedIndex{name: x.Main, stored: stored, digest: attest.SHA256(content)}, nil
}

// findOwner returns the enabled repository among x.candidates under which the index has
// valid evidence, and the policy's rules for the index. It tries stored evidence first.
func (x *source) findOwner(ctx context.Context, signed *signedIndex) (*repository, *policy.Index, error) {
	for _, r := range x.candidates {
		rules, err := r.verifyStoredIndexEvidence(signed)
		if err == nil {
			return r, rules, nil
		}
	}
	var reason error
	for _, r := range x.candidates {
		rules, err := r.downloadIndexEvidence(ctx, x.Index, signed)
		if err == nil {
			return r, rules, nil
		}
		// Any other error is more useful than missing evidence, because a suite never has evidence for the
		// indexes of another suite.
		if reason == nil || errors.Is(reason, ErrMissing) {
			reason = err
		}
	}
	if !errors.Is(reason, ErrMissing) {
		return nil, nil, reason
	}
	// No candidate has evidence for the index. It may belong to a suite that is not
	// enabled.
	otherSuiteErr := x.candidates[0].checkOtherSuites(ctx, x.Index, signed)
	if otherSuiteErr != nil {
		return nil, nil, otherSuiteErr
	}
	return nil, nil, reason
}

func (r *repository) verifyStoredIndexEvidence(signed *signedIndex) (*policy.Index, error) {
	data, err := r.readEvidence(signed.digest)
	if err != nil {
		return nil, err
	}
	return r.verifyIndexEvidence(data, signed, r.Suite)
}

func (r *repository) downloadIndexEvidence(ctx context.Context, x *Index, signed *signedIndex) (*policy.Index, error) {
	// A new index may have been decided under a new policy.
	updateErr := r.update(ctx, x.Location, x.Mirror)
	var rules *policy.Index
	failures := r.downloadEvidence(ctx, x, []attest.Digest{signed.digest}, func(_ attest.Digest, data []byte) (err error) {
		rules, err = r.verifyIndexEvidence(data, signed, r.Suite)
		return err
	})
	err := failures[signed.digest]
	// A failed update matters only if the evidence fails too. A conflict about the trust
	// file is then reported in place of the error about the evidence.
	if err != nil && isConflict(updateErr) {
		return nil, updateErr
	}
	return rules, err
}

// verifyIndexEvidence verifies data as the evidence of signed in the named suite, and
// returns the newest policy's rules for that index.
func (r *repository) verifyIndexEvidence(data []byte, signed *signedIndex, suiteName string) (*policy.Index, error) {
	bundle, err := evidence.ParseIndex(data)
	if err != nil {
		return nil, fmt.Errorf("its evidence is damaged: %w", err)
	}
	report, err := evidence.VerifyIndex(bundle, r.trust)
	if errors.Is(err, evidence.ErrNeedsProof) {
		return nil, failure.Advise(err, "this index is from before the admins changed their keys or rules, so its source probably lags behind; "+
			"update again later, and tell the admins if that does not help")
	}
	if err != nil {
		return nil, err
	}
	r.policyKeys.addPolicy(report.Policy)
	if _, err := report.CheckFile(signed.name, bytes.NewReader(signed.stored)); err != nil {
		return nil, err
	}
	want := verify.Expected{Suite: suiteName, Witnessed: r.Witnessed}
	if err := want.CheckIndex(report); err != nil {
		return nil, err
	}
	suite, err := newerPolicy(report.Pinned, report.Policy).Suite(suiteName)
	if err != nil {
		return nil, err
	}
	return suite.Index(report.Decision.Index)
}

// newerPolicy returns the policy with the higher serial. Evidence can contain a newer policy than the stored
// trust file.
func newerPolicy(a, b *policy.Version) *policy.Version {
	if b.Serial > a.Serial {
		return b
	}
	return a
}

// checkLists reads all lists of an index with the signer's parser. This is necessary even with valid evidence,
// because an attacker who controls the signer's host can make evidence for any index.
func (s *survey) checkLists(x *Index, signed *signedIndex) error {
	if !hasContent(filepath.Join(x.Dir, x.Main), signed.stored) {
		return errChanged
	}
	return s.store.Read(x, nil, func(repoindex.Entry) error { return nil })
}
