package blocked_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/release/blocked"
)

func TestADecisionNeedsAStolenKeyOnlyIfItFailsWithoutIt(t *testing.T) {
	t.Parallel()
	const entry = 10
	w := evidencetest.New(t, evidencetest.Options{Rebuilders: 4, Threshold: 3})
	p := &w.Version.Policy
	p.Rebuilders[3].Operator = p.Rebuilders[1].Operator
	first := p.Rebuilders[0].Key
	for name, c := range map[string]struct {
		agreeing []int
		stolen   attest.VerifierKey
		since    int64
		wantRole string
	}{
		"a needed vote":                   {[]int{0, 1}, first, entry, "rebuilder"},
		"a vote before the theft":         {[]int{0, 1}, first, entry + 1, ""},
		"a spare vote":                    {[]int{0, 1, 2}, first, 0, ""},
		"no vote":                         {[]int{1, 2}, first, 0, ""},
		"two other votes of one operator": {[]int{0, 1, 3}, first, 0, "rebuilder"},
		"the publisher":                   {[]int{0, 1}, w.Publisher.VerifierKey, 0, "publisher"},
		"the coordinator":                 {[]int{0, 1}, w.Coordinator.VerifierKey, 0, "coordinator"},
		"the signer":                      {[]int{0, 1}, w.Signer.VerifierKey, 0, "signer"},
		"the log":                         {[]int{0, 1}, p.Log.Key, 0, "log"},
	} {
		d := blocked.Parties{Policy: p, Entry: entry, Threshold: 2, Publisher: w.Publisher.Name(), Coordinator: w.Coordinator.Name(), Signer: w.Signer.Name()}
		for _, i := range c.agreeing {
			d.Agreeing = append(d.Agreeing, p.Rebuilders[i].Key.Name())
		}
		newest := &policy.Policy{Stolen: []policy.Stolen{{Key: c.stolen, Since: c.since}}}
		role := ""
		if cause := d.NeededKey(newest); cause != nil {
			role = cause.Role
		}
		if role != c.wantRole {
			t.Errorf("%s: the needed key has the role %q, want %q", name, role, c.wantRole)
		}
		if !blocked.AffectedByTheft(newest, p) {
			t.Errorf("%s: the policy is not affected", name)
		}
	}
}
