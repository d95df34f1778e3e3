package indexformat

import (
	"errors"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// maxAhead is how much later than its decision an index may be dated.
const maxAhead = 5 * time.Minute

// ErrLaterDate is wrapped at the end of a refusal that the publisher can resolve by writing
// the same packages into an index with a later Date. For example, the Date is not later
// than that of the previous index, or a change of the policy has outdated the signer's
// decision to sign the index.
var ErrLaterDate = errors.New("write the index again, with a later Date")

// Dates are the fields Date and Valid-Until of an index. Each is zero if it is missing.
type Dates struct{ Date, ValidUntil time.Time }

// DatesOf returns the dates that a decision records.
func DatesOf(d attest.IndexDecision) Dates {
	var dates Dates
	if !d.Date.IsZero() {
		dates.Date = d.Date.Time()
	}
	if !d.ValidUntil.IsZero() {
		dates.ValidUntil = d.ValidUntil.Time()
	}
	return dates
}

// Recorded returns the dates as a decision records them.
func (d Dates) Recorded() (date, validUntil attest.Time) {
	if !d.Date.IsZero() {
		date = attest.At(d.Date)
	}
	if !d.ValidUntil.IsZero() {
		validUntil = attest.At(d.ValidUntil)
	}
	return date, validUntil
}

// CheckDates returns an error if rules do not allow the dates d for an index that was
// decided at decidedAt. It covers the rules that a verifier can check from the evidence.
func (f *Format) CheckDates(d Dates, rules *policy.Index, decidedAt attest.Time) error {
	if f.Undated {
		if !d.Date.IsZero() || !d.ValidUntil.IsZero() {
			return fmt.Errorf("an index for %s has no dates", f.Name)
		}
		return nil
	}
	date, until := d.Recorded()
	// If the policy sets no validity, Valid-Until is optional, and longest is the built-in
	// limit [policy.MaxValidity].
	longest := rules.LongestValidity()
	switch {
	case date <= 0: // a decision cannot record an earlier date
		return errors.New("the index has no Date after 1970-01-01T00:00:00Z")
	case date > decidedAt.Add(maxAhead):
		return fmt.Errorf("its Date is %v, more than %v after the signer's clock (%v); check the clock of the repository's machine", date, maxAhead, decidedAt)
	case d.ValidUntil.IsZero() && rules.Validity > 0:
		return fmt.Errorf("it has no Valid-Until; the policy requires one, at most %v after its Date", rules.Validity)
	case until > date.Add(longest.Duration()) && rules.Validity == 0:
		return fmt.Errorf("it is dated %v and valid until %v, but reprosign signs a Valid-Until of at most %d days after the Date; "+
			"remove the line Valid-Until from the Release file, or give it an earlier date", date, until, longest.Duration()/(24*time.Hour))
	case until > date.Add(longest.Duration()):
		return fmt.Errorf("it is dated %v and valid until %v; the policy allows at most %v; give the line Valid-Until an earlier date", date, until, longest)
	}
	return nil
}

// CheckNewDates is like [Format.CheckDates], and adds the two rules that only a signer can
// check: the index has not expired at now, and its Date is after previousDate. previousDate
// is the Date of the previous index, or zero if there is none.
func (f *Format) CheckNewDates(d Dates, rules *policy.Index, now, previousDate attest.Time) error {
	if err := f.CheckDates(d, rules, now); err != nil {
		return err
	}
	if f.Undated {
		return nil
	}
	date, until := d.Recorded()
	switch {
	case date <= previousDate:
		return fmt.Errorf("its Date is %v, the one before it has %v; %w", date, previousDate, ErrLaterDate)
	case !d.ValidUntil.IsZero() && until <= now:
		return fmt.Errorf("it was valid until %v and has expired; write the index again", until)
	}
	return nil
}
