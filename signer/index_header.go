package signer

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
)

// checkHeader checks that the requested file identifies itself as the next version of this
// index, for example by its name and date. If the signer accepted another repository's
// file, the packages of this index would count as removed, and some might not be allowed to
// return.
func (c *indexCase) checkHeader(requested *repository, earlier earlierIndexes) error {
	if err := c.checkIsNextVersion(requested, earlier); err != nil {
		return refusal(bus.KindDenied, "index %s of %s: %w", c.rules.Name, c.suite.Name, err)
	}
	return nil
}

// checkIsNextVersion runs the checks of [indexCase.checkHeader]. It calls all of them for
// every format, and a check passes if it does not apply to the format.
func (c *indexCase) checkIsNextVersion(requested *repository, earlier earlierIndexes) error {
	index := requested.index
	if err := index.CheckSignable(); err != nil {
		return err
	}
	if err := index.CheckName(c.rules, earlier.signed.index); err != nil {
		return err
	}
	if err := c.checkFileLists(requested, earlier.decided); err != nil {
		return err
	}
	if err := c.checkArchitecture(requested, earlier.signed); err != nil {
		return err
	}
	// The date must be later than that of the newest decided index, unless that is the
	// requested index itself.
	var previousDate attest.Time
	if c.decided && !c.isNewest() {
		previousDate = c.newest.Decision.Date
	}
	return index.Format.CheckNewDates(index.Dates, c.rules, c.at, previousDate)
}

// checkFileLists checks pacman's NAME.files, the database that also lists each package's
// files. It must have the same packages as the previously decided database, its NAME.db. If
// the policy checks relations (dependencies and similar fields), these must be the same
// too.
func (c *indexCase) checkFileLists(requested, decided *repository) error {
	if !requested.listing.HasFileLists() {
		return nil
	}
	if !requested.listing.SamePackages(decided.listing) {
		return errors.New("this database has file lists, and other packages than the database before it; have NAME.db signed first, then NAME.files")
	}
	if c.rules.Relations && !requested.listing.SameRelations(decided.listing) {
		return errors.New("this database has file lists, and other relations than the database before it; write NAME.db and NAME.files together")
	}
	return nil
}

// checkArchitecture refuses a database with packages for another architecture than the
// policy names. If the policy names none, the database must share an architecture with the
// last signed database, unless either has no architecture-specific packages.
func (c *indexCase) checkArchitecture(requested, signed *repository) error {
	have := requested.listing.Architectures()
	want := c.rules.Architecture
	if want != "" {
		for _, architecture := range have {
			if architecture != want {
				return fmt.Errorf("the database has packages for %q, but the policy gives this index the architecture %q; %s", architecture, want, indexfile.OtherRepository)
			}
		}
		return nil
	}
	before := signed.listing.Architectures()
	if len(have) == 0 || len(before) == 0 {
		return nil
	}
	for _, architecture := range have {
		if _, found := slices.BinarySearch(before, architecture); found {
			return nil
		}
	}
	return fmt.Errorf("the database has packages for %q, but the one before it for %q; %s; to change this one, set its architecture in the policy",
		have[0], strings.Join(before, ", "), indexfile.OtherRepository)
}
