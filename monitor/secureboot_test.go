package monitor_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
)

// releaseProgram logs a release whose EFI program is signed by a certificate of [evidencetest.SecureBoot].
func (s *monitorFixture) releaseProgram(t *testing.T, certificate int) {
	t.Helper()
	r := s.Release(t, 3)
	signature := r.Authenticode(t, certificate)
	statement, err := attest.SignaturesMade{
		Signer: s.Signer.Name(), Release: r.ID, Decision: r.Decision.Digest(), LogIndex: r.DecisionIndex,
		Certificate: signature.Certificate, Kind: signature.Kind,
		Signatures: []attest.ArtifactSignature{{
			Artifact: signature.Artifact, SHA512: r.Artifacts[evidencetest.AuthenticodeAt].SHA512, Signature: attest.SHA256(signature.Signature),
		}},
	}.Seal(s.Signer)
	testkit.Check(t, err)
	s.Append(t, s.Signer, statement)
	s.Publish(t)
}

func TestOnlyASecretSignatureForSecureBootIsAnAlarm(t *testing.T) {
	t.Parallel()
	certificate, _ := evidencetest.SecureBoot(t, 0)
	m := &fakeSignerMetrics{certificate: certificate.Fingerprint()}
	source, err := monitor.Open(serve(t, m))
	testkit.Check(t, err)
	s := newMonitorFixture(t, lawful(t, evidencetest.Options{Derived: true}), func(c *monitor.Config) { c.Logs[0].Device = source })
	s.wantQuiet(t)
	s.releaseProgram(t, 0)
	m.recorded.Add(1) // a certificate request
	m.made.Add(2)
	s.wantQuiet(t)
	s.now += 3600
	s.restart(t)
	s.wantQuiet(t)
	m.made.Add(1)
	s.wantQuiet(t)
	s.now += 3600
	s.wantRaised(t, "1 are unexplained", monitor.DeviceCount)
}

func TestASignatureByAnX509CertificateThatThePolicyLacksIsAnAlarm(t *testing.T) {
	t.Parallel()
	s := newMonitorFixture(t, lawful(t, evidencetest.Options{Derived: true}), func(*monitor.Config) {})
	s.wantQuiet(t)
	s.releaseProgram(t, 1)
	s.wantRaised(t, "not in the policy", monitor.LoneSignature)
}
