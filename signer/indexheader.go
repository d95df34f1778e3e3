package signer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
)

// maxAhead is how far the date of an index may lie in the signer's future.
const maxAhead = 5 * time.Minute

// deny refuses the index for good.
func (c *indexCase) deny(format string, args ...any) error {
	return refusal(bus.KindDenied, "index %s of %s: %w", c.rules.Name, c.suite.Name, fmt.Errorf(format, args...))
}

// fits checks what a file says about itself: which index it is, and of which time. Another
// repository's file would count as the next version of this index, and bar its packages.
func (c *indexCase) fits(now *repository, e earlier) error {
	if now.release == nil {
		return c.fitsDatabase(now, e)
	}
	if err := openpgp.CheckText(now.content); err != nil {
		return c.deny("%w", err)
	}
	if err := c.named(now.release, e.signed.release); err != nil {
		return err
	}
	return c.dated(now.release)
}

const otherIndex = "another repository needs an index of its own (reprosign index add)"

// named checks Codename and Suite. signed is the last signed Release file, nil if there is none.
func (c *indexCase) named(now, signed *repoindex.Release) error {
	name := cmp.Or(now.Codename, now.Suite)
	isCalled := func(s string) bool { return s != "" && (now.Codename == s || now.Suite == s) }
	if want := c.rules.PublishedAs; want != "" {
		if !isCalled(want) {
			return c.deny("the Release file is that of %q, but the policy publishes this index as %q; %s", name, want, otherIndex)
		}
		return nil
	}
	switch {
	case signed == nil, signed.Codename == "" && signed.Suite == "":
		return nil
	case signed.Codename != "" && now.Codename != "": // two distributions can have one Suite
		if signed.Codename == now.Codename {
			return nil
		}
	case isCalled(signed.Codename), isCalled(signed.Suite):
		return nil
	}
	return c.deny("the Release file is that of %q, but the one before it is that of %q; %s; to rename this one, set its published_as in the policy",
		name, cmp.Or(signed.Codename, signed.Suite), otherIndex)
}

// fitsDatabase checks the architecture of a pacman database, which has neither name nor date.
// One with file lists must repeat the database before it.
func (c *indexCase) fitsDatabase(now *repository, e earlier) error {
	if now.listing.HasFileLists() && !now.listing.SamePackages(e.decided.listing) {
		return c.deny("this database has file lists, and other packages than the database before it; have NAME.db signed first, then NAME.files")
	}
	have, before := now.listing.Architectures(), e.signed.listing.Architectures()
	if want := c.rules.Architecture; want != "" {
		if i := slices.IndexFunc(have, func(a string) bool { return a != want }); i >= 0 {
			return c.deny("the database has packages for %q, but the policy gives this index the architecture %q; %s", have[i], want, otherIndex)
		}
		return nil
	}
	wasThere := func(a string) bool { _, found := slices.BinarySearch(before, a); return found }
	if len(have) > 0 && len(before) > 0 && !slices.ContainsFunc(have, wasThere) {
		return c.deny("the database has packages for %q, but the one before it for %q; %s; to change this one, set its architecture in the policy",
			have[0], strings.Join(before, ", "), otherIndex)
	}
	return nil
}

// dated checks what a Release file says about its own time.
func (c *indexCase) dated(r *repoindex.Release) error {
	date, until := r.Date, r.ValidUntil
	switch longest := c.rules.LongestValidity(); {
	case date.IsZero():
		return c.deny("its Release file has no Date")
	case date.After(c.at.Time().Add(maxAhead)):
		return c.deny("its Date is %v, more than %v after the signer's clock (%v); set the repository's clock right", attest.At(date), maxAhead, c.at)
	case c.decided && c.newest.Decision.File != c.request.File && attest.At(date) <= c.newest.Decision.Date:
		return c.deny("its Date is %v, the one before it has %v; write the index again, with a later Date", attest.At(date), c.newest.Decision.Date)
	case until.IsZero() && c.rules.Validity > 0:
		return c.deny("it has no Valid-Until; the policy wants one, at most %v after its Date", c.rules.Validity)
	case !until.IsZero() && until.After(date.Add(longest.Duration())):
		return c.deny("it is valid until %v, dated %v; at most %v are allowed", attest.At(until), attest.At(date), longest)
	case !until.IsZero() && !until.After(c.at.Time()):
		return c.deny("it was valid until %v only; write the index again", attest.At(until))
	}
	return nil
}
