package installcheck

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/pure/issuer"
)

// survey has the stored indexes of one package manager, sorted by who can have written them.
type survey struct {
	store   Store
	enabled []*repository // of this package manager

	checked []*source
	others  []*Index

	upcoming map[string][]string // the versions of each name in [Store.Upcoming], once that was asked
}

// source is a stored index that may have been written with the keys of an enabled repository.
type source struct {
	*Index

	// candidates are the repositories that the index may belong to. Several suites can be enabled at one
	// location, and only the index's evidence shows which suite it belongs to.
	candidates []*repository
	// unreadable is the error from reading the signature of an index whose location is not enabled.
	unreadable error

	// These are set once the index has verified.
	signed   *signedIndex
	owner    *repository
	pinned   attest.Digest // the policy that the owner trusted at that time
	rules    *policy.Index // what the newest policy says about the index
	verified *Index        // the machine's own copy
	isNew    bool          // the copy was made just now
}

// newSurvey sorts the indexes of a store into the indexes that the hook must check, and the others. The
// repositories must be loaded.
//
// The location alone does not show who can write to a source: a second mirror has another URL, and apt and
// pacman may accept one key for many sources. So the hook also checks an index if a key of an enabled
// repository has signed it.
func newSurvey(store Store, enabled []*repository) *survey {
	s := &survey{store: store, enabled: enabled}
	for _, index := range store.Indexes() {
		x := &source{Index: index}
		for _, r := range enabled {
			if index.IsAt(r.Location) {
				x.candidates = append(x.candidates, r)
				r.aliases[index.Location] = true
			}
		}
		if len(x.candidates) == 0 && index.Signature != "" {
			x.candidates, x.unreadable = s.signersOfIndex(index)
		}
		if len(x.candidates) == 0 {
			s.others = append(s.others, index)
		} else {
			s.checked = append(s.checked, x)
		}
	}
	return s
}

func (s *survey) signersOfIndex(x *Index) ([]*repository, error) {
	signature, err := userfile.ReadFile(filepath.Join(x.Dir, x.Signature), attest.MaxIndex)
	if err != nil {
		return s.enabled, err
	}
	return s.signersOf(signature)
}

// signersOf returns the enabled repositories whose keys may have made a signature. If it cannot tell,
// it returns all of them, with the reason.
func (s *survey) signersOf(signature []byte) ([]*repository, error) {
	named, err := issuer.KeyIDs(signature)
	if err != nil {
		return s.enabled, err
	}
	var signers []*repository
	for _, r := range s.enabled {
		if slices.ContainsFunc(named, r.hasKey) {
			signers = append(signers, r)
		}
	}
	return signers, nil
}

// hasKey reports whether any of the repository's policies names a key, for any suite and any use. All of them
// count, because the signer's host has all these keys, and the package manager may still accept a retired key.
func (r *repository) hasKey(id issuer.KeyID) bool {
	isKey := func(c policy.Certificate) bool { return issuer.KeyIDOf(c.Fingerprint) == id }
	for _, version := range r.chain.Since(0) {
		for _, suite := range version.Suites {
			if slices.ContainsFunc(suite.Certificates, isKey) {
				return true
			}
		}
	}
	return false
}

// checkForeign implements [Sources].CheckForeign.
func (s *survey) checkForeign(signature []byte) error {
	signers, err := s.signersOf(signature)
	if err != nil {
		return fmt.Errorf("it is unknown which key has signed it: %w", err)
	}
	if len(signers) == 0 {
		return nil
	}
	r := signers[0]
	err = errors.New("it is signed with a key of " + r.name + ", but comes from a source that is not enabled")
	return r.adviseOfTheft(failure.Advise(err, "if that source belongs to the same admins, enable it too"))
}

// sources returns the survey for a [Transaction], after the indexes were verified.
func (s *survey) sources() Sources {
	all := Sources{Others: s.others, CheckForeign: s.checkForeign}
	for _, x := range s.checked {
		switch {
		case x.verified != nil:
			all.Verified = append(all.Verified, x.verified)
		case onlyWarn(x.candidates):
			all.Waived = append(all.Waived, x.Index)
		}
	}
	return all
}

// onlyWarn reports whether all of the repositories are set to warn instead of refusing.
func onlyWarn(all []*repository) bool {
	return !slices.ContainsFunc(all, func(r *repository) bool { return !r.Warn })
}
