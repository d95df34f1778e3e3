package evidencedir

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

func TestAPolicyThatTakesTrustAwayCannotWait(t *testing.T) {
	t.Parallel()
	served := func() policy.Policy {
		return policy.Policy{
			Admins:     policy.Admins{Keys: make([]attest.VerifierKey, 2)},
			Rebuilders: []policy.Rebuilder{{ValidUntil: 100}},
			Suites:     []policy.Suite{{Certificates: make([]policy.Certificate, 1)}},
		}
	}
	for _, c := range []struct {
		name   string
		change func(*policy.Policy)
		want   bool
	}{
		{"next log", func(p *policy.Policy) { p.Log.Origin = "next.example.org" }, true},
		{"renewed rebuilder", func(p *policy.Policy) { p.Rebuilders[0].ValidUntil++ }, true},
		{"added rebuilder", func(p *policy.Policy) { p.Rebuilders = append(p.Rebuilders, policy.Rebuilder{}) }, true},
		{"rebuilder that ends earlier", func(p *policy.Policy) { p.Rebuilders[0].ValidUntil-- }, false},
		{"removed rebuilder", func(p *policy.Policy) { p.Rebuilders = nil }, false},
		{"removed admin", func(p *policy.Policy) { p.Admins.Keys = p.Admins.Keys[:1] }, false},
		{"removed certificate", func(p *policy.Policy) { p.Suites[0].Certificates = nil }, false},
		{"higher threshold", func(p *policy.Policy) { p.Suites[0].Threshold++ }, false},
		{"theft", func(p *policy.Policy) { p.Stolen = []policy.Stolen{{Since: 1}} }, false},
	} {
		later := served()
		c.change(&later)
		if got := canWait(served(), later); got != c.want {
			t.Errorf("%s: the policy can wait: %v, want %v", c.name, got, c.want)
		}
	}
}
