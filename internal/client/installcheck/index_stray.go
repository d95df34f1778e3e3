package installcheck

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// A stray list is a stored package list whose digest is not in the stored Release file. apt
// leaves such a list behind when a repository drops an architecture, and keeps using it.
//
// An attacker with a stolen key can exploit that. They get a forged list stored during an
// update that ends before reprosign-verify's hook runs, and then serve another vendor's
// genuine Release file. The list would then pass as that vendor's.

// removeStrayListsOfOthers removes the stray lists of s.others, the indexes that belong to
// no repository for which the user has enabled the check. That requires hashing their
// lists, so it examines only the indexes at risk: those that are signed, and for which the
// package manager may accept the key of an enabled repository that does more than warn.
func (s *survey) removeStrayListsOfOthers() {
	for _, x := range s.others {
		atRisk := s.enabledWhere(func(r *repository) bool { return r.canSign(x) })
		// onlyWarn is also true if atRisk is empty.
		if x.Signature != "" && !onlyWarn(atRisk) {
			s.removeStrayLists(x)
		}
	}
}

// removeStrayLists deletes the stray lists of an index, and reports whether it has found any. It adds an error
// to s.strays in that case, because the package manager may have planned its transaction with them.
func (s *survey) removeStrayLists(x *Index) (found bool) {
	strays := s.store.StrayLists(x)
	for _, l := range strays {
		err := s.store.ChangeIndexes(func() error { return os.Remove(filepath.Join(x.Dir, l.File)) })
		outcome := "it has been removed"
		if err != nil {
			outcome = "removing it failed: " + err.Error()
		}
		stray := failure.Newf(failure.Unverified, "the stored list %s of %s does not belong to its Release file; %s", l.Name, x.Title, outcome)
		s.strays = append(s.strays, failure.Advise(stray, "if you now miss packages, update the package lists"))
	}
	x.Lists = slices.DeleteFunc(x.Lists, func(l List) bool { return slices.Contains(strays, l) })
	return len(strays) > 0
}

// verifyWithoutStrayLists is like [survey.verifyIndex]. But if the Release file has valid
// evidence and the index is still about to be refused as a forgery, it removes any stray
// lists and tries again.
func (s *survey) verifyWithoutStrayLists(ctx context.Context, x *source) error {
	err := s.verifyIndex(ctx, x)
	hasEvidence := x.signed != nil
	if err == nil || !hasEvidence || !isSuspicious(err) || onlyWarn(x.candidates) {
		return err
	}
	found := s.removeStrayLists(x.Index)
	if !found {
		return err
	}
	return s.verifyIndex(ctx, x)
}
