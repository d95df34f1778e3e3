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
	"github.com/reprosign/reprosign/internal/format/pgpissuer"
)

// survey classifies the indexes that one package manager has downloaded. A repository is
// enabled if the user has turned on the check for it. checked has the indexes that may have
// been written with an enabled repository's key, and that must therefore verify. others has
// the remaining stored indexes.
type survey struct {
	store   Store
	enabled []*repository // of this package manager

	checked    []*source
	others     []*Index
	configured []*Index // of all sources, even if nothing is stored

	strays   []error             // one for each package list that its Release file does not vouch for
	upcoming map[string][]string // caches [Store.Upcoming], as versions by name; nil until needed
}

// source is a stored index that may have been written with the keys of an enabled repository.
type source struct {
	*Index

	// candidates are the repositories that the index may belong to. Several suites can be enabled at one
	// location, and only the index's evidence shows which suite it belongs to.
	candidates []*repository
	// unreadable is the error from reading the signature of an index whose location is not enabled.
	unreadable error

	// verifyIndex sets signed, owner, pinned and rules once the index has valid evidence,
	// and sets verified once its lists have passed too. owner is the candidate under which
	// the evidence verified.
	signed   *signedIndex
	owner    *repository
	pinned   attest.Digest // the policy that the owner trusted at that time
	rules    *policy.Index // the newest policy's rules for the index
	verified *Index        // the machine's own copy
	isNew    bool          // the copy was made just now
}

// newSurvey sorts the stored indexes into those that the install-time check must verify,
// and the others. The repositories must be loaded.
//
// The location alone does not show who can write to a source: a second mirror has another
// URL, and apt and pacman may accept one key for many sources. So an index is also checked
// if a key of an enabled repository has signed it.
func newSurvey(store Store, enabled []*repository) *survey {
	s := &survey{store: store, enabled: enabled, configured: store.Indexes()}
	for _, r := range enabled {
		r.learnKeyrings(s.configured)
		r.findHome(s.configured)
	}
	for _, index := range s.configured {
		if !index.isStored() {
			continue
		}
		x := &source{Index: index}
		x.candidates, x.unreadable = s.candidatesOf(index)
		if len(x.candidates) == 0 {
			s.others = append(s.others, index)
		} else {
			s.checked = append(s.checked, x)
		}
	}
	return s
}

// findHome sets r.home to the first of indexes that is at the enabled location.
func (r *repository) findHome(indexes []*Index) {
	for _, x := range indexes {
		if x.IsAt(r.Location) {
			r.home = x
			return
		}
	}
}

// candidatesOf returns the enabled repositories that an index may belong to: those at its
// location, or else those whose keys have signed it. If the signature is needed but
// unreadable, it returns the repositories whose keys the package manager may accept for the
// index, together with the error.
func (s *survey) candidatesOf(x *Index) ([]*repository, error) {
	atLocation := s.enabledWhere(func(r *repository) bool { return x.IsAt(r.Location) })
	if len(atLocation) > 0 || x.Signature == "" {
		return atLocation, nil
	}
	signers, err := x.readSigners()
	if err != nil {
		return s.enabledWhere(func(r *repository) bool { return r.canSign(x) }), err
	}
	return s.ownersOf(signers), nil
}

// readSigners returns the keys that the signatures of an index name.
func (x *Index) readSigners() ([]pgpissuer.KeyID, error) {
	signature, err := userfile.ReadFile(filepath.Join(x.Dir, x.Signature), attest.MaxIndex)
	if err != nil {
		return nil, err
	}
	return pgpissuer.KeyIDs(signature)
}

// ownersOf returns the enabled repositories that have at least one of keys.
func (s *survey) ownersOf(keys []pgpissuer.KeyID) []*repository {
	return s.enabledWhere(func(r *repository) bool { return slices.ContainsFunc(keys, r.hasKey) })
}

func (s *survey) enabledWhere(matches func(*repository) bool) (matching []*repository) {
	for _, r := range s.enabled {
		if matches(r) {
			matching = append(matching, r)
		}
	}
	return matching
}

// checkForeign implements [Sources].CheckForeign.
func (s *survey) checkForeign(signature []byte) error {
	signers, err := pgpissuer.KeyIDs(signature)
	if err != nil {
		return fmt.Errorf("it is unknown which key has signed it: %w", err)
	}
	owners := s.ownersOf(signers)
	if len(owners) == 0 {
		return nil
	}
	r := owners[0]
	err = errors.New("it is signed with a key of " + r.name + ", but comes from a source that is not enabled")
	return r.adviseOfTheft(failure.Advise(err, "if that source belongs to the same admins, enable it too"))
}

// sources returns the survey's indexes in the form that a [Transaction] takes. Call it
// after the indexes were verified.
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

// onlyWarn reports whether all of the repositories are set to warn instead of refusing. It
// is true for an empty list.
func onlyWarn(all []*repository) bool {
	return !slices.ContainsFunc(all, func(r *repository) bool { return !r.Warn })
}
