package signer_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

func TestDecisionsNamePropertiesOfSLSAOnlyIfThePolicyAsksForIt(t *testing.T) {
	for _, asked := range []bool{false, true} {
		b := newBench(t, evidencetest.Options{Change: func(p *policy.Policy) { p.SLSAProperties = asked }})
		result := b.decide(t, b.decideCase())
		b.wantDecided(t, result)
		if named := bytes.Contains(result.Decision.Payload, []byte(`"verifiedLevels":["REPROSIGN_REPRODUCED_2_OF_3","SLSA_BUILD_REPRODUCED"]`)); named != asked {
			t.Errorf("asked for properties %t, named %t: %s", asked, named, result.Decision.Payload)
		}
		// Whoever stole the statement key says the opposite.
		b = newBench(t, evidencetest.Options{
			Change: func(p *policy.Policy) { p.SLSAProperties = asked },
			Forge:  func(d *attest.Decision) { d.Reproduced = !d.Reproduced },
		})
		reply := b.signer.Sign(t.Context(), b.signRequest(t))
		if reply.Error == nil || reply.Error.Kind != bus.KindDenied || !strings.Contains(reply.Error.Message, "does not follow from the votes") {
			t.Errorf("asked for properties %t, and the decision says otherwise: %+v", asked, reply.Error)
		}
	}
}
