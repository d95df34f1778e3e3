package evidence_test

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func approving(tb testing.TB) *evidencetest.World {
	tb.Helper()
	return evidencetest.New(tb, evidencetest.Options{Approvals: true})
}

func approvedReport(t *testing.T, x *evidencetest.Approved) *evidence.ApprovedReport {
	t.Helper()
	report, err := evidence.VerifyApproved(x.Bundle(t), evidence.Trust{Policy: x.World.Envelope})
	testkit.Check(t, err)
	return report
}

func encodeApproved(tb testing.TB, x *evidencetest.Approved) []byte {
	tb.Helper()
	b, err := evidence.BuildApproved(x.Parts(tb))
	testkit.Check(tb, err)
	data, err := b.Encode()
	testkit.Check(tb, err)
	return data
}

// expectRefusal requires a failed verification that says why, or none if why is empty.
func expectRefusal(t *testing.T, what string, err error, why string) {
	t.Helper()
	if why == "" && err != nil || why != "" && (!errors.Is(err, evidence.ErrNotVerified) || !strings.Contains(err.Error(), why)) {
		t.Errorf("%s: got %v, expected %q", what, err, why)
	}
}

// The files were written once, by the release that introduced the format. Whoever
// changes it must go on reading them.
func TestEvidenceOfAnApprovalFoundYearsLaterVerifies(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]*evidencetest.Approved{
		"testdata/approved-file.json": evidencetest.New(t, evidencetest.Options{Approvals: true, Witnesses: 3}).NewApprovedFile().Sign(t),
		"testdata/approved-tag.json":  approving(t).NewApprovedTag().Sign(t),
	} {
		data, err := os.ReadFile(name)
		testkit.Check(t, err)
		if diff := cmp.Diff(string(data), string(encodeApproved(t, x))); diff != "" {
			t.Errorf("%s drifted (-pinned +made):\n%s", name, diff)
		}
		b, err := evidence.ParseApproved(data)
		testkit.Check(t, err)
		r, err := evidence.VerifyApproved(b, evidence.Trust{Policy: x.World.Envelope})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if e, err := b.Approval(); err != nil || e.Digest() != x.SealedApproval.Digest() || r.ID != e.Digest() || r.Approval != x.Approval {
			t.Errorf("%s: approval %+v, %v", name, r.Approval, err)
		}
		if r.Unwitnessed != (x.World.Witnesses == nil) || !strings.HasPrefix(r.Caveats()[0], "not rebuilt: ") ||
			!strings.HasSuffix(r.Steps[len(r.Steps)-1].Detail, "approved by 2 of 3, not rebuilt") {
			t.Errorf("%s: unwitnessed %t, caveats %q, steps %q", name, r.Unwitnessed, r.Caveats(), r.Steps)
		}
	}
}

func TestSpoiledEvidenceOfAnApprovalIsRefusedWithTheReason(t *testing.T) {
	t.Parallel()
	for _, c := range evidencetest.ApprovedSpoils() {
		report, err := evidence.VerifyApproved(c.Make(t))
		expectRefusal(t, c.Name, err, evidence.ErrNotVerified.Error()+": "+c.Step+": ")
		expectRefusal(t, c.Name, err, c.Why)
		if report != nil {
			t.Errorf("%s: there is a report", c.Name)
		}
	}
}

func TestNoEvidenceOfAnUnlawfulApprovalIsBuilt(t *testing.T) {
	t.Parallel()
	x := approving(t).NewApprovedFile().Sign(t)
	for what, spoil := range map[string]func(p *evidence.ApprovedParts){
		"no policy":      func(p *evidence.ApprovedParts) { p.Policies = nil },
		"no decision":    func(p *evidence.ApprovedParts) { p.Decision.Envelope = nil },
		"no certificate": func(p *evidence.ApprovedParts) { p.Certificate = nil },
		"no signature":   func(p *evidence.ApprovedParts) { p.Signature = nil },
		"another proof":  func(p *evidence.ApprovedParts) { p.Decision.Proof.Index++ },
		"another's key":  func(p *evidence.ApprovedParts) { p.Certificate = x.World.Certificate },
	} {
		parts := x.Parts(t)
		spoil(&parts)
		if _, err := evidence.BuildApproved(parts); err == nil {
			t.Errorf("%s: built", what)
		}
	}
}

func TestAnApprovalNeverPassesAsAReleaseOrAnIndex(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Approvals: true, Index: policy.IndexPacman, Artifacts: 1})
	release, index, x := w.Release(t, 1), w.NewIndex().Sign(t), w.NewApprovedFile()
	x.SetFile(release.Files[0])
	data, approved, trust := encodeApproved(t, x.Sign(t)), x.Bundle(t), evidence.Trust{Policy: w.Envelope}

	_, asRelease := evidence.Parse(data)
	_, asIndex := evidence.ParseIndex(data)
	for _, err := range []error{asRelease, asIndex} {
		if !errors.Is(err, attest.ErrMalformed) || !strings.Contains(err.Error(), "approved, not rebuilt") {
			t.Errorf("parsing: %v", err)
		}
	}
	if evidence.IsIndex(data) || !evidence.IsApproved(data) {
		t.Error("it is taken for another kind")
	}

	b := *release.Bundle(t)
	b.Decision = approved.Decision
	_, err := evidence.Verify(&b, trust)
	expectRefusal(t, "its decision in a release", err, "decision in the log")

	b = *release.Bundle(t)
	b.Certificates = [][]byte{approved.Certificate}
	b.Signatures = []evidence.Signature{{Artifact: release.Artifacts[0].Name, Certificate: x.Decision.Certificate, Kind: attest.DetachedBinary, Signature: x.Signature}}
	_, err = evidence.Verify(&b, trust)
	expectRefusal(t, "its signature over the same bytes in a release", err, "certificates")

	ib := index.Bundle(t)
	ib.Decision = approved.Decision
	_, err = evidence.VerifyIndex(ib, trust)
	expectRefusal(t, "its decision in an index", err, "policy chain")
}

func TestOnlyTheApprovedFilePasses(t *testing.T) {
	t.Parallel()
	w := approving(t)
	x, tag := w.NewApprovedFile().Sign(t), w.NewApprovedTag().Sign(t)
	missigned, misdigested := w.NewApprovedFile(), w.NewApprovedFile()
	missigned.Content = []byte("other bytes")
	misdigested.Approval.SHA256[0] ^= 1
	for _, c := range []struct {
		what, name, why string
		of              *evidencetest.Approved
		content         []byte
	}{
		{"the file", evidencetest.ImageName, "", x, x.Content},
		{"the file under any name", "", "", x, x.Content},
		{"another name", "newer.iso", `for the name "image.iso", not "newer.iso"`, x, x.Content},
		{"other bytes", "", "the approval of", x, bytes.ToUpper(x.Content)},
		{"the text of a tag", "", "not of a file", tag, tag.Content},
		{"a signature over other bytes", "", "signature: ", missigned.Sign(t), x.Content},
		{"an approval with the SHA-256 of other bytes", "", "the approval of", misdigested.Sign(t), x.Content},
	} {
		s, err := approvedReport(t, c.of).CheckFile(c.name, bytes.NewReader(c.content))
		expectRefusal(t, c.what, err, c.why)
		if err == nil && s.Certificate != x.Decision.Certificate {
			t.Errorf("%s: signed by %q", c.what, s.Certificate)
		}
	}
	_, state, err := attest.HashArtifact(bytes.NewReader(missigned.Content), "file", "file")
	testkit.Check(t, err)
	_, err = approvedReport(t, missigned).CheckState(state)
	expectRefusal(t, "the state of bytes that were signed, but not approved", err, "file: ")
	_, err = new(evidence.ApprovedReport).CheckFile("", bytes.NewReader(nil))
	expectRefusal(t, "an empty report", err, "not from VerifyApproved")

	r := approvedReport(t, x)
	expectRefusal(t, "its signature", r.CheckDetached(openpgp.Armor(x.Signature)), "")
	expectRefusal(t, "another signature", r.CheckDetached(tag.Signature), "differs from the signature in the evidence")
}

func TestOnlyTheApprovedTagPasses(t *testing.T) {
	t.Parallel()
	w := approving(t)
	x, file := w.NewApprovedTag().Sign(t), w.NewApprovedFile().Sign(t)
	r := approvedReport(t, x)
	object := slices.Concat(x.Content, openpgp.Armor(x.Signature))
	for _, c := range []struct {
		what, name, why string
		object          []byte
	}{
		{"the tag", evidencetest.TagName, "", object},
		{"another name", "v1.3", `for the name "v1.2", not "v1.3"`, object},
		{"another commit", "", "not the approved one", bytes.Replace(object, []byte("a1"), []byte("b2"), 1)},
		{"no signature", "", "not the signature in the evidence", x.Content},
		{"text behind the signature", "", "not the signature in the evidence", slices.Concat(object, []byte("more\n"))},
	} {
		_, err := r.CheckTag(c.name, c.object)
		expectRefusal(t, c.what, err, c.why)
	}
	_, err := approvedReport(t, file).CheckTag("", nil)
	expectRefusal(t, "the evidence of a file", err, "not of a tag")
}

func TestAnApprovedCertificateOfSeveralSuitesIsACaveat(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Approvals: true, Change: func(p *policy.Policy) {
		for i := range p.Suites[0].Certificates {
			p.Suites[0].Certificates[i].Shared = true
		}
		p.Suites = append(p.Suites, p.Suites[0])
		p.Suites[1].Name = "testing"
	}})
	caveats := approvedReport(t, w.NewApprovedFile().Sign(t)).Caveats()
	if !strings.HasPrefix(caveats[len(caveats)-1], "shared certificate: ") {
		t.Errorf("caveats %q", caveats)
	}
}

func FuzzApprovedBundleParseEncodeIsIdentityOrRefused(f *testing.F) {
	w := approving(f)
	f.Add(encodeApproved(f, w.NewApprovedFile().Sign(f)))
	f.Add(encodeApproved(f, w.NewApprovedTag().Sign(f)))
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := evidence.ParseApproved(data)
		if err != nil {
			return
		}
		if again, err := b.Encode(); err != nil || !bytes.Equal(again, data) {
			t.Errorf("%q reads back as %q, %v", data, again, err)
		}
		if _, err := evidence.VerifyApproved(b, evidence.Trust{Policy: w.Envelope}); err != nil && !errors.Is(err, evidence.ErrNotVerified) {
			t.Error(err)
		}
	})
}
