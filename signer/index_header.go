package signer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/pure/indexfile"
)

// checkHeader checks what a file says about itself: which index it is, and of which time. Another
// repository's file would count as the next version of this index, and bar its packages.
// Every check runs for every format.
func (c *indexCase) checkHeader(now *repository, e earlier) error {
	var previous attest.Time
	if c.decided && !c.isNewest() {
		previous = c.newest.Decision.Date
	}
	err := cmp.Or(
		now.index.CheckSignable(),
		now.index.CheckName(c.rules, e.signed.index),
		c.repeatsPackages(now, e.decided),
		c.sameArchitecture(now, e.signed),
		now.index.Format.CheckNewDates(now.index.Dates, c.rules, c.at, previous),
	)
	if err != nil {
		return refusal(bus.KindDenied, "index %s of %s: %w", c.rules.Name, c.suite.Name, err)
	}
	return nil
}

// repeatsPackages checks that an index with file lists has the packages of the one before it.
func (c *indexCase) repeatsPackages(now, decided *repository) error {
	if now.listing.HasFileLists() && !now.listing.SamePackages(decided.listing) {
		return errors.New("this database has file lists, and other packages than the database before it; have NAME.db signed first, then NAME.files")
	}
	if now.listing.HasFileLists() && c.rules.Relations && !now.listing.SameRelations(decided.listing) {
		return errors.New("this database has file lists, and other relations than the database before it; write NAME.db and NAME.files together")
	}
	return nil
}

// sameArchitecture checks that an index for one architecture has the one that the policy names
// or, if that names none, that of the last signed index.
func (c *indexCase) sameArchitecture(now, signed *repository) error {
	have, before := now.listing.Architectures(), signed.listing.Architectures()
	if want := c.rules.Architecture; want != "" {
		if i := slices.IndexFunc(have, func(a string) bool { return a != want }); i >= 0 {
			return fmt.Errorf("the database has packages for %q, but the policy gives this index the architecture %q; %s", have[i], want, indexfile.OtherRepository)
		}
		return nil
	}
	wasThere := func(a string) bool { _, found := slices.BinarySearch(before, a); return found }
	if len(have) > 0 && len(before) > 0 && !slices.ContainsFunc(have, wasThere) {
		return fmt.Errorf("the database has packages for %q, but the one before it for %q; %s; to change this one, set its architecture in the policy",
			have[0], strings.Join(before, ", "), indexfile.OtherRepository)
	}
	return nil
}
