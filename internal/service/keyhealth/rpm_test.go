package keyhealth_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/keyhealth"
)

func TestAnEd25519KeyGetsAWarningOnlyIfItSignsRPMHeaders(t *testing.T) {
	t.Parallel()
	held := certificate(t, "files", 900*day)
	certificates := []policy.Certificate{{Fingerprint: held.Fingerprint(), Use: policy.UseArtifacts}}
	for headers, want := range map[bool]health.Level{false: health.OK, true: health.Warning} {
		p := &policy.Policy{Suites: []policy.Suite{{Name: "stable", RPMHeaders: headers, Certificates: certificates}}}
		if got := health.Worst(keyhealth.OfCertificates(p, []keyhealth.Held{held}, now)); got != want {
			t.Errorf("with rpm headers %v: got %s, want %s", headers, got, want)
		}
	}
}
