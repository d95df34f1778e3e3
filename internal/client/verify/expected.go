package verify

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Expected holds the user's requirements in addition to valid evidence. A zero field
// requires nothing.
type Expected struct {
	Suite, Source string
	Version       string // the release's version, or the Git tag that it was built from
	// Operators is the minimum number of operators who must have built the release (see
	// [evidence.Report].Operators). Indexes and approvals cannot meet it, because their
	// evidence has no votes.
	Operators int
	Witnessed bool // requires that independent witnesses vouch for the log
	// Withdrawals requires that no file of a release or an approval is known to be withdrawn.
	Withdrawals *Withdrawals
}

// CheckRelease returns an error if the release in r does not meet the requirements in e.
func (e Expected) CheckRelease(r *evidence.Report) error {
	if err := e.Withdrawals.checkRelease(r); err != nil {
		return err
	}
	q := r.Request
	// The user may give the Git tag in place of the version.
	if g, ok := q.Recipe.Git(); ok && e.Version == g.Tag {
		e.Version = q.Version
	}
	for _, c := range []struct{ what, found, want string }{{"suite", q.Suite, e.Suite}, {"source", q.Source, e.Source}, {"version", q.Version, e.Version}} {
		if c.want != "" && c.found != c.want {
			return refusedf("it belongs to a release with %s %q, expected %q", c.what, c.found, c.want)
		}
	}
	if n := len(r.Operators); n < e.Operators {
		err := refusedf("it was built by %s (%s), expected at least %d", words.Count(n, "operator"), strings.Join(r.Operators, ", "), e.Operators)
		if n < len(r.Verdict.Agree) {
			err = fmt.Errorf("%w; votes by stolen keys do not count", err)
		}
		return failure.Advise(err, "its policy required only %d; ask the admins for a higher threshold, or require fewer operators", r.Decision.Threshold)
	}
	return e.checkWitnessed(r.Unwitnessed)
}

// CheckIndex returns an error if the repository index in r does not meet the requirements
// in e.
func (e Expected) CheckIndex(r *evidence.IndexReport) error {
	switch {
	case e.Suite != "" && r.Decision.Suite != e.Suite:
		return refusedf("it is an index of suite %q, expected %q", r.Decision.Suite, e.Suite)
	case e.Source != "" || e.Version != "":
		return failure.Advise(refusedf("it is an index, so it belongs to no source and no version"), "verify it without --source and --version")
	case e.Operators > 0:
		return failure.Advise(refusedf("the evidence of an index has no votes, so it does not show how many operators built its packages"),
			"verify the index without --operators, and each package with it")
	}
	return e.checkWitnessed(r.Unwitnessed)
}

// checkApproval returns an error if the approval in r, by which people permitted signing a
// file or tag that nobody rebuilt, does not meet the requirements in e. An approved file
// has no source or version, so it fails if either is required; otherwise an old file could
// pass as the expected version. For a tag, e.Version is ignored, because the caller checks
// the tag's name.
func (e Expected) checkApproval(r *evidence.ApprovedReport) error {
	if err := e.Withdrawals.checkApproval(r); err != nil {
		return err
	}
	switch a := r.Approval; {
	case e.Suite != "" && a.Suite != e.Suite:
		return failure.Advise(refusedf("it was approved for suite %q, expected %q", a.Suite, e.Suite), "its signature does not count for another suite")
	case a.Kind == attest.ApprovedFile && (e.Source != "" || e.Version != ""):
		return failure.Advise(refusedf("it was approved, not rebuilt, so it belongs to no source and no version"),
			"verify approved files without --source and --version")
	case e.Source != "" && policy.NormalName(a.Source) != policy.NormalName(e.Source):
		return failure.Advise(refusedf("it was approved for source %q, expected %q", a.Source, e.Source), "its signature does not count for another source")
	case e.Operators > 0:
		return failure.Advise(refusedf("it was approved, not rebuilt, so no operator built it; expected at least %d", e.Operators),
			"if the approvers are enough for you, leave out --operators")
	}
	return e.checkWitnessed(r.Unwitnessed)
}

func (e Expected) checkWitnessed(unwitnessed bool) error {
	if e.Witnessed && unwitnessed {
		return failure.Advise(refusedf("it is unwitnessed: too few independent witnesses cosigned the log"),
			"the log needs witnesses of two other operators, both at the time of the decision and in your trust file; ask the admins, or leave out --witnessed")
	}
	return nil
}
