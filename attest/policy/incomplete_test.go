package policy_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// bare returns a policy that nobody has joined yet.
func bare() policy.Policy {
	p := newPolicy(1, 0, "alpha")
	p.Insecure = true
	p.Signers = nil
	p.Rebuilders = nil
	s := &p.Suites[0]
	s.Rebuilders = nil
	s.Certificates = nil
	s.Indexes = []policy.Index{{Name: "apt", Format: policy.IndexApt, Rule: attest.IndexReport, Publishers: []string{p.Publishers[0].Key.Name()}}}
	return p
}

func TestAPolicyThatNobodyHasJoinedIsValidAndAdmitsNothing(t *testing.T) {
	data, err := bare().Encode()
	testkit.Check(t, err)
	p, err := policy.Parse(data)
	testkit.Check(t, err)
	text, err := p.YAML()
	testkit.Check(t, err)
	if typed, err := policy.ParseYAML(text); err != nil || typed.Format() != 4 {
		t.Errorf("typed: format %d, %v", typed.Format(), err)
	}
	_, _, ofIndex := p.AdmitIndex(p.Publishers[0].Key.Name(), p.Suites[0].Name, "apt")
	for _, err := range []error{ofIndex, p.Admit(newCase(newPolicy(2, 0, "alpha", "beta")).Request)} {
		if err == nil || !strings.Contains(err.Error(), "no signer yet") {
			t.Errorf("got %v", err)
		}
	}
}

func TestOnlyWhatMissingPartiesWouldBringMayBeMissing(t *testing.T) {
	whole := newPolicy(2, 0, "alpha", "beta")
	for want, change := range map[string]func(*policy.Policy){
		"signers: 0 entries":               func(p *policy.Policy) { p.Insecure = false },
		"artifact certificates: 0 entries": func(p *policy.Policy) { p.Signers = whole.Signers },
		"list of rebuilder: 0 entries":     func(p *policy.Policy) { p.Rebuilders = whole.Rebuilders },
		`rebuilder "alpha"`:                func(p *policy.Policy) { p.Suites[0].Rebuilders = []string{"alpha"} },
		"threshold 2":                      func(p *policy.Policy) { p.Suites[0].Threshold = 2 },
		"signed by 0 certificates": func(p *policy.Policy) {
			p.Signers = whole.Signers
			p.Suites[0].Certificates = whole.Suites[0].Certificates
		},
	} {
		p := bare()
		change(&p)
		if err := p.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
