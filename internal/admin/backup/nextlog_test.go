package backup

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// An agent elsewhere has learned a policy that the backup lacks, and the backup is restored twice.
func TestWhoKnowsLostPoliciesAcceptsThatOfTheNextLog(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	agent := testkit.Must(policy.Pin(w.Envelope))
	origins := map[string]bool{}
	for i := range 3 {
		next := w.Policy
		next.Serial, next.Previous, next.Issued = 2, w.Envelope.Digest(), next.Issued+attest.Time(60*i)
		if i > 0 {
			if err := beginLog(&next, testkit.Must(config.GenerateKey(attest.Ed25519)).Public()); err != nil {
				t.Fatal(err)
			}
		}
		if err := agent.Add(w.Seal(t, next)); err != nil || origins[next.Log.Origin] {
			t.Errorf("policy %d of %s: %v", next.Serial, next.Log.Origin, err)
		}
		origins[next.Log.Origin] = true
	}
}
