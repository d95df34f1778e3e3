package cycle_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

func TestAPublisherWithTheFirstTrustFileWritesForTheNewestPolicy(t *testing.T) {
	t.Parallel()
	next, _ := harness.AnotherCertificate(t)
	h := harness.Start(t, harness.Options{Also: []signer.Certificate{next}, Change: func(p *policy.Policy) {
		s := &p.Suites[0]
		s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: next.Certificate.Fingerprint(), Use: policy.UseArtifacts})
	}})
	built := harness.Build(t, "1.0", "")
	release := h.Submit(t, h.Request(t, "1.0", nil))
	h.VoteAll(t, release, built)

	dir := t.TempDir()
	for i, a := range built.Artifacts {
		testkit.Check(t, os.WriteFile(filepath.Join(dir, a.Name), built.Files[i], 0o600))
	}
	var warnings string
	client := &publisher.Client{Conn: h.PublisherConn, Name: h.Publisher.Name(), Trust: evidence.Trust{Policy: h.Pinned}}
	client.Progress = func(e publisher.Event) {
		if e.Kind == publisher.Warning {
			warnings += e.Text
		}
	}
	fetch := func() *evidence.Bundle {
		client.Deadline = time.Now().Add(testkit.Patience)
		client.Conn.RepeatUntil(client.Deadline) // The command also asks again after a lost connection.
		results := (&submit.Client{Client: client}).Wait(t.Context(), []query.Target{{Digest: release}}, submit.WaitOptions{Until: "signed", OutDir: dir, BinarySignatures: true})
		testkit.Check(t, results[0].Err)
		return testkit.Must(verify.ReadBundle(filepath.Join(dir, release.String()+".evidence.json")))
	}
	policies := []*attest.Envelope{h.Envelope}
	changePolicy := func(change func(*policy.Policy)) {
		last := policies[len(policies)-1]
		p := testkit.Must(policy.Parse(last.Payload))
		p.Serial++
		p.Previous = last.Digest()
		change(&p)
		sealed := h.Seal(t, p)
		h.SubmitPolicy(t, sealed)
		policies = append(policies, sealed)
	}
	fetch()

	changePolicy(func(*policy.Policy) {})
	changePolicy(func(*policy.Policy) {})
	if fetch().Proof != nil {
		t.Error("after two renewals the evidence has a proof, which nobody needs and old verifiers cannot read")
	}

	changePolicy(func(p *policy.Policy) { p.Suites[0].Certificates = p.Suites[0].Certificates[1:] })
	bundle := fetch()
	for i, pinned := range policies {
		if _, err := evidence.Verify(bundle, evidence.Trust{Policy: pinned, History: policies[:i]}); err != nil {
			t.Errorf("with policy %d: %v", i+1, err)
		}
	}
	signature := testkit.Must(os.ReadFile(filepath.Join(dir, built.Artifacts[0].Name+".sig")))
	if by := testkit.Must(openpgp.ParseSignature(signature)).IssuerFingerprint; by != next.Certificate.Fingerprint() {
		t.Errorf("the signature is by %s, want the next key", by)
	}
	if warnings != "" {
		t.Errorf("a rotation led to warnings: %s", warnings)
	}

	changePolicy(func(p *policy.Policy) {
		stolen := p.Publishers[0].Key
		p.Publishers[0].Key = evidencetest.Ed25519Key(t, "next publisher", stolen.Name()).VerifierKey
		p.Stolen = []policy.Stolen{{Key: stolen, Since: 0}}
	})
	newest := testkit.Must(client.NewestTrust(t.Context()))
	_, err := newest.AddProof(t.Context(), "hello", testkit.Must(bundle.Encode()))
	testkit.Check(t, err)
	harness.Expect(t, warnings, "users with the newest trust file cannot verify", "stolen")
}
