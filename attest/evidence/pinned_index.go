package evidence

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

func (v *indexVerifier) loggedDecision() loggedDecision {
	r := v.report
	return loggedDecision{decision: v.bundle.Decision, entry: r.LogIndex, authors: []author{
		{"publisher", r.Request.Publisher, (*policy.Policy).PublisherKey},
		{"signer", r.Decision.Signer, (*policy.Policy).SignerKey},
	}}
}

// checkUnder implements [decidedCase]: it checks the decision about an index again under
// givenPolicy. That policy may be newer than v.own, under which the index was decided. It
// must admit the request, be no stricter for this index than v.own, accept the index's
// dates, and list the signing certificates. If there are witnesses, they must have seen
// the decision while v.own was in force.
//
// It checks no rebuilder keys, because the evidence of an index has no votes.
func (v *indexVerifier) checkUnder(givenPolicy *policy.Policy, witnesses policy.Witnesses, _ func(attest.VerifierKey) bool) error {
	r := v.report
	suite, index, err := givenPolicy.AdmitIndex(r.Request.Publisher, r.Request.Suite, r.Request.Index)
	if err != nil {
		return err
	}
	if !isAtLeastAsLenient(index, v.rules) {
		return fmt.Errorf("index %s has other rules", index.Name)
	}
	if err := r.format.CheckDates(indexformat.DatesOf(r.Decision), index, r.Decision.Decided); err != nil {
		return err
	}
	permitted := suite.IndexCertificates(index.Name)
	for _, fingerprint := range r.Fingerprints() {
		if !slices.ContainsFunc(permitted, func(c policy.Certificate) bool { return c.Fingerprint == fingerprint }) {
			return fmt.Errorf("certificate %s no longer signs index %s", fingerprint, index.Name)
		}
	}
	if witnesses.IsZero() {
		return nil
	}
	at, err := decisionWitnessTime(witnesses, v.bundle.Decision)
	if err != nil {
		return err
	}
	return v.own.InForce(at)
}

// isAtLeastAsLenient reports whether newer describes the same index as older, and no
// setting of newer is stricter, apart from the publishers and the limits on dates. The
// settings are compared because the evidence lacks the data to evaluate the index itself
// again.
func isAtLeastAsLenient(newer, older *policy.Index) bool {
	strictness := []attest.IndexRule{attest.IndexReport, attest.IndexNew, attest.IndexAll}
	isSubset := func(some, all []string) bool {
		return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
	}
	// A stricter rule or the comparison of Relations may not be added. The permissions
	// KeepExempted and ExemptNames, the suites in Also and the lists in Unchecked may not
	// be taken away.
	return newer.Format == older.Format && newer.PublishedAs == older.PublishedAs && newer.Architecture == older.Architecture &&
		slices.Index(strictness, newer.Rule) <= slices.Index(strictness, older.Rule) && (older.Relations || !newer.Relations) &&
		(newer.KeepExempted || !older.KeepExempted) && (newer.ExemptNames || !older.ExemptNames) &&
		isSubset(older.Also, newer.Also) && isSubset(older.Unchecked, newer.Unchecked)
}
