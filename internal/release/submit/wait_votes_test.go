package submit_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/release/submit"
)

// signedByTwo returns a release whose evidence has the votes of alpha and beta. views are what the coordinator
// reports of gamma's rebuilders.
func signedByTwo(views ...policy.View) submit.WaitResult {
	votes := []query.Vote{{Operator: "alpha", View: "agrees"}, {Operator: "alpha", View: "pending"}, {Operator: "beta", View: "agrees"}}
	for _, view := range views {
		votes = append(votes, query.Vote{Operator: "gamma", View: string(view)})
	}
	return submit.WaitResult{
		Release: &query.Release{Votes: votes},
		Report:  &evidence.Report{Operators: []string{"alpha", "beta"}, Verdict: policy.Verdict{Operators: 3}},
	}
}

func TestAgreementNamesTheOperatorsThatAgreeOrHaveNoResult(t *testing.T) {
	t.Parallel()
	for view, want := range map[policy.View]string{
		policy.ViewPending:     "2 of 3 operators agree: alpha and beta; no result from gamma",
		policy.ViewBuildFailed: "2 of 3 operators agree: alpha and beta; no result from gamma",
		policy.ViewDiffers:     "2 of 3 operators agree: alpha and beta",
		policy.ViewAgrees:      "3 of 3 operators agree: alpha, beta and gamma (too late for the evidence)",
	} {
		if got := signedByTwo(view, policy.ViewPending).Agreement(); got != want {
			t.Errorf("gamma's view is %s: got %q, want %q", view, got, want)
		}
	}
}

func TestDissentersAreTheSameWheneverTheyVoted(t *testing.T) {
	t.Parallel()
	early := signedByTwo(policy.ViewDiffers)
	early.Report.Verdict.Differ = []string{"gamma"}
	concealed := signedByTwo(policy.ViewPending)
	concealed.Report.Verdict.Differ = []string{"gamma"}
	for name, r := range map[string]submit.WaitResult{
		"before the decision":          early,
		"after the decision":           signedByTwo(policy.ViewDiffers),
		"concealed by the coordinator": concealed,
		"with two votes":               signedByTwo(policy.ViewEquivocated),
	} {
		if got := r.Dissenters(); !slices.Equal(got, []string{"gamma"}) {
			t.Errorf("%s: got %v, want gamma", name, got)
		}
	}
}
