//go:build e2e

package cycle_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// wantSignedBy wants evidence of the release that verifies every file under
// exactly these certificates.
func wantSignedBy(t *testing.T, h *harness.Installation, release attest.Digest, b harness.Built, certificates ...string) {
	t.Helper()
	h.AwaitState(t, release, bus.StateSigned)
	bundle := h.EvidenceOf(t, release)
	if _, err := evidence.Verify(bundle, evidence.Trust{Policy: h.Envelope}); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range bundle.Signatures {
		if s.Artifact == b.Artifacts[0].Name {
			got = append(got, s.Certificate)
		}
	}
	slices.Sort(certificates)
	if !slices.Equal(got, certificates) {
		t.Errorf("signed by %v, want %v", got, certificates)
	}
}

func TestE2EASuiteWithTwoCertificatesSignsOneReleaseAfterAnother(t *testing.T) {
	t.Parallel()
	second, device := harness.AnotherCertificate(t)
	h := harness.Start(t, harness.Options{Also: []signer.Certificate{second}, Change: func(p *policy.Policy) {
		c := p.Suites[0].Certificates[0]
		c.Fingerprint = second.Certificate.Fingerprint()
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, c)
		slices.SortFunc(p.Suites[0].Certificates, func(a, b policy.Certificate) int { return slices.Compare([]byte(a.Fingerprint), []byte(b.Fingerprint)) })
	}})
	releases, builds := h.SubmitSeveral(t, 2)
	for i, release := range releases { // one after another: the first brings both certificates
		h.VoteAll(t, release, builds[i])
		wantSignedBy(t, h, release, builds[i], h.Certificate.Fingerprint(), second.Certificate.Fingerprint())
	}
	if made, also := h.Device.Made.Load(), device.Made.Load(); made != 4 || also != 4 {
		t.Errorf("the devices made %d and %d signatures, want 4 each", made, also)
	}
}

// The same bytes in two suites: each suite's certificate signs them, and no
// evidence shows the other's.
func TestE2ETheSameBytesInTwoSuitesAreSignedByEachCertificate(t *testing.T) {
	t.Parallel()
	second, device := harness.AnotherCertificate(t)
	const other = "testing"
	h := harness.Start(t, harness.Options{Also: []signer.Certificate{second}, Change: func(p *policy.Policy) {
		s := p.Suites[0]
		s.Name, s.Certificates = other, slices.Clone(s.Certificates)
		s.Certificates[0].Fingerprint = second.Certificate.Fingerprint()
		p.Suites = append(p.Suites, s)
		p.Publishers[0].Suites = append(p.Publishers[0].Suites, other)
	}})
	b := harness.Build(t, "1.0", "")
	for suite, certificate := range map[string]string{evidencetest.Suite: h.Certificate.Fingerprint(), other: second.Certificate.Fingerprint()} {
		q := h.Request(t, "1.0", nil)
		r, err := attest.ParseRequest(q.Request.Payload)
		testkit.Check(t, err)
		r.Suite = suite
		if q.Request, err = r.Seal(h.Publisher); err != nil {
			t.Fatal(err)
		}
		release := h.Submit(t, q)
		h.VoteAll(t, release, b)
		wantSignedBy(t, h, release, b, certificate)
	}
	if made, also := h.Device.Made.Load(), device.Made.Load(); made != 2 || also != 2 {
		t.Errorf("the devices made %d and %d signatures, want 2 each", made, also)
	}
}
