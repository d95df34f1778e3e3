package policyedit_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
)

func TestAnOperatorIsNamedAfterItsRegisteredDomain(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]string{
		"log.example.org": "example", "example.org": "example", "a.b.example.org": "example",
		"log.acme.co.uk": "acme", "acme.com.au": "acme", "log.acme.github.io": "acme",
		"log.acme.internal": "acme", "test": "test", "co.uk": "co",
	} {
		if got := policyedit.OperatorOf(host); got != want {
			t.Errorf("the operator of %s is %s, want %s", host, got, want)
		}
	}
}

func TestAnOrganizationKeepsTheNameThatThePolicyHasForIt(t *testing.T) {
	t.Parallel()
	witness := policy.Witness{Key: evidencetest.Ed25519Key(t, "witness", "one.other.com.au").VerifierKey, Operator: "com"}
	p := &policy.Policy{
		Log:       policy.Log{Origin: "log.acme.co.uk", Operator: "co"},
		Witnesses: policy.Witnesses{Keys: []policy.Witness{witness}},
	}
	for host, want := range map[string]string{
		"witness.acme.co.uk": "co", "two.other.com.au": "com", "witness.third.co.uk": "third", "witness.fourth.com.au": "fourth",
	} {
		if got := policyedit.OperatorIn(p, host); got != want {
			t.Errorf("the operator of %s is %s, want %s", host, got, want)
		}
	}
}
