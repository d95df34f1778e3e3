package policyedit_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func rebuilderRequest(t *testing.T, name, operator, architecture string) policydiff.JoinRequest {
	t.Helper()
	key := evidencetest.Ed25519Key(t, "further "+name, name).VerifierKey
	return policydiff.JoinRequest{Architectures: []string{architecture}, Key: key, NATS: evidencetest.NATSUser("further"), Operator: operator}
}

func freshPolicy(t *testing.T) policy.Policy {
	t.Helper()
	return evidencetest.New(t, evidencetest.Options{}).Policy
}

func TestEveryAdminSeesWhetherARequestAddsAnOperatorOrOnlyARebuilder(t *testing.T) {
	t.Parallel()
	before := freshPolicy(t)
	known := before.Rebuilders[0].Operator
	for operator, want := range map[string]struct {
		text      string
		threshold int
	}{
		"spare": {"operator spare is new, and gets a vote of its own", 3},
		known:   {"operator " + known + " keeps one vote, which spare (arm64) may now cast", 2},
	} {
		after := freshPolicy(t)
		add := policyedit.Operators{Add: writeRequest(t, rebuilderRequest(t, "spare", operator, "arm64"))}
		testkit.Check(t, operators(add).Apply(&after))
		if shown := fmt.Sprint(policydiff.Compare(&before, &after)); !strings.Contains(shown, "true "+want.text) {
			t.Errorf("the admins do not see %q as loosening in %s", want.text, shown)
		}
		if got := after.Suites[0].Threshold; got != want.threshold {
			t.Errorf("operator %s: threshold %d, want %d", operator, got, want.threshold)
		}
		if warned := fmt.Sprint(policyedit.ChangeWarnings(before, after)); !strings.Contains(warned, "has only 1 for arm64") {
			t.Errorf("no warning about arm64 in %s", warned)
		}
	}
}

func TestAFurtherRebuilderGetsOnlyTheSuitesOfItsOperator(t *testing.T) {
	t.Parallel()
	p := freshPolicy(t)
	closed := p.Suites[0]
	closed.Name = "closed"
	closed.Rebuilders = slices.Clone(closed.Rebuilders[1:])
	p.Suites = append(p.Suites, closed)
	add := policyedit.Operators{Add: writeRequest(t, rebuilderRequest(t, "spare", p.Rebuilders[0].Operator, "arm64"))}
	testkit.Check(t, operators(add).Apply(&p))
	if !slices.Contains(p.Suites[0].Rebuilders, "spare") {
		t.Error("it is not in the suite of its operator")
	}
	if slices.Contains(p.Suites[1].Rebuilders, "spare") {
		t.Error("it has brought its operator into another suite")
	}
}

func TestARequestThatCouldDoubleOrCancelAVoteIsRefused(t *testing.T) {
	t.Parallel()
	p, _ := newProposal(t)
	first, second := p.Current.Rebuilders[0], p.Current.Rebuilders[1]
	withAdmin := rebuilderRequest(t, "spare", first.Operator, "arm64")
	withAdmin.Admin = new(evidencetest.Ed25519Key(t, "admin", "spare").VerifierKey)
	for want, o := range map[string]policyedit.Operators{
		"for amd64 already":                     {Add: writeRequest(t, rebuilderRequest(t, "spare", first.Operator, "amd64"))},
		"but the policy has the operators":      {Add: writeRequest(t, rebuilderRequest(t, "spare", "misspelt", "arm64"))},
		"cannot bring an admin key":             {Add: writeRequest(t, withAdmin)},
		"belongs to operator " + first.Operator: {ReplaceKey: writeRequest(t, rebuilderRequest(t, first.Key.Name(), second.Operator, "amd64"))},
	} {
		if err := p.Try(operators(o).Apply); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAdminsAreWarnedOfTwoKeysOfAnOperatorUnlessOneFollowsTheOther(t *testing.T) {
	t.Parallel()
	const warning = "build the same releases"
	before := freshPolicy(t)
	after := freshPolicy(t)
	after.Rebuilders[1].Operator = after.Rebuilders[0].Operator
	if got := fmt.Sprint(policyedit.ChangeWarnings(before, after)); !strings.Contains(got, warning) {
		t.Errorf("two keys at one time: %s", got)
	}
	after.Rebuilders[1].ValidFrom = after.Rebuilders[0].ValidUntil
	if got := fmt.Sprint(policyedit.ChangeWarnings(before, after)); strings.Contains(got, warning) {
		t.Errorf("one key after the other: %s", got)
	}
}
