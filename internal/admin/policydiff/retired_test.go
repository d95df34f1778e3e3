package policydiff_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
)

// historyOf numbers policies from 1.
func historyOf(policies ...policy.Policy) (history []*policy.Version) {
	for i, p := range policies {
		p.Serial = uint64(i + 1)
		history = append(history, &policy.Version{Policy: p})
	}
	return history
}

func TestARemovedKeyOfAnyRoleIsNamedWhenItReturns(t *testing.T) {
	t.Parallel()
	key := evidencetest.Ed25519Key(t, "admin", "a").VerifierKey
	keys := []attest.VerifierKey{key}
	suite := func(s policy.Suite) policy.Policy {
		s.Name = "stable"
		return policy.Policy{Suites: []policy.Suite{s}}
	}
	for what, with := range map[string]policy.Policy{
		"the key of admin a":           {Admins: policy.Admins{Keys: keys}},
		"the key of approver a":        {Approvers: keys},
		"the key of log a":             {Log: policy.Log{Key: key}},
		"the key of link signer a":     {LinkKey: key},
		"the key of witness a":         {Witnesses: policy.Witnesses{Keys: []policy.Witness{{Key: key}}}},
		"the key of coordinator a":     {Coordinators: []policy.Party{{Key: key}}},
		"the key of signer a":          {Signers: []policy.Party{{Key: key}}},
		"the key of publisher a":       {Publishers: []policy.Publisher{{Key: key}}},
		"the key of rebuilder a":       {Rebuilders: []policy.Rebuilder{{Key: key}}},
		"the bus key of monitor m":     {Monitors: []policy.Monitor{{Name: "m", NATS: "U1"}}},
		"the key F1 of archive debian": {Archives: []policy.Archive{{Name: "debian", Keys: []string{"F1"}}}},

		"the certificate F1 of suite stable":             suite(policy.Suite{Certificates: []policy.Certificate{{Fingerprint: "F1"}}}),
		"the Secure Boot certificate F1 of suite stable": suite(policy.Suite{SecureBoot: []string{"F1"}}),
	} {
		var without policy.Policy
		got := fmt.Sprint(policydiff.Returning(historyOf(with, with, without, without), &with))
		if want := "[" + what + ", which policy 3 removed]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if got := policydiff.Returning(historyOf(with, without, with), &with); got != nil {
			t.Errorf("%s is in force, but counts as retired: %v", what, got)
		}
		if got := policydiff.Returning(historyOf(without), &with); got != nil {
			t.Errorf("%s is new, but counts as retired: %v", what, got)
		}
	}
}

func TestARemovedKeyIsRecognizedUnderAnotherNameAndRole(t *testing.T) {
	t.Parallel()
	private := evidencetest.Ed25519("a")
	named := func(name string) attest.VerifierKey {
		key, err := attest.NewVerifierKey(name, private.Public())
		if err != nil {
			t.Fatal(err)
		}
		return key
	}
	first := policy.Policy{Publishers: []policy.Publisher{{Key: named("ci")}}}
	next := policy.Policy{Approvers: []attest.VerifierKey{named("other")}}
	got := fmt.Sprint(policydiff.Returning(historyOf(first, policy.Policy{}), &next))
	if !strings.Contains(got, "the key of publisher ci, which policy 2 removed") {
		t.Errorf("got %s", got)
	}
}

func TestAStolenKeyIsNamedEvenIfNoKnownPolicyHadIt(t *testing.T) {
	t.Parallel()
	key := evidencetest.Ed25519Key(t, "admin", "a").VerifierKey
	history := historyOf(policy.Policy{Stolen: []policy.Stolen{{Key: key, Since: 7}}}, policy.Policy{})
	got := policydiff.Returning(history, &policy.Policy{Approvers: []attest.VerifierKey{key}})
	if want := []policydiff.Retired{{Key: "the key of approver a", StolenIn: 1}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
