//go:build e2e

package evidence_test

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EIndependentVerifierReachesTheSameVerdictsOnOldEvidence(t *testing.T) {
	t.Parallel()
	p := startPython(t)
	for _, c := range slices.Concat(evidencetest.Ageds(t), evidencetest.ApprovedAgeds(t)) {
		answer, err := p.verdict(t, question{What: "evidence", Data: encodeAged(t, c), Trust: encodeTrust(t, c.Trust), AcceptApproved: true})
		if (err == nil) != (c.Refused == nil) {
			t.Errorf("%s: want %v, but independently %v", c.Name, c.Refused, err)
			continue
		}
		if err != nil {
			if strings.Contains(err.Error(), "evidence update") != errors.Is(c.Refused, evidence.ErrNeedsProof) {
				t.Errorf("%s: want %v, but independently %v", c.Name, c.Refused, err)
			}
			continue
		}
		var verdict struct{ Caveats []string }
		testkit.Check(t, json.Unmarshal(answer, &verdict))
		checkMarks(t, c, verdict.Caveats)
	}
}
