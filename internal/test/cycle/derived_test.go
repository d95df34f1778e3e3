package cycle_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// buildDerived makes up three files with one derived value each. Another salt changes only the values.
func buildDerived(t *testing.T, salt string) harness.Built {
	t.Helper()
	b := harness.Build(t, "1.0", "", "a.efi", "b_1.0_all.deb", "c.rpm")
	for i, d := range attest.Derivations() {
		at, value := 2*i+1, attest.SHA256([]byte(salt+string(d)))
		a, state, err := d.Hash(bytes.NewReader(value[:]), b.Artifacts[at-1].Name)
		testkit.Check(t, err)
		b = harness.Built{
			Files:     slices.Insert(b.Files, at, value[:]),
			Artifacts: slices.Insert(b.Artifacts, at, a),
			States:    slices.Insert(b.States, at, state),
		}
	}
	return b
}

func TestDerivedValuesAreSignedOnceAndNeverListedAsFiles(t *testing.T) {
	t.Parallel()
	certificate, key := evidencetest.SecureBoot(t, 0)
	h := harness.Start(t, harness.Options{Witnesses: 2, Change: func(p *policy.Policy) {
		p.Suites[0].SecureBoot, p.Suites[0].RPMHeaders, p.LinkKey = []string{certificate.Fingerprint()}, true, harness.LinkKey(t).VerifierKey
	}})
	// A release without an EFI program does not wait for that certificate.
	before := h.Submit(t, h.Request(t, "0.9", nil))
	h.VoteAll(t, before, harness.Build(t, "1.0", "", "c.rpm"))
	h.AwaitState(t, before, bus.StateSigned)
	testkit.Check(t, h.RunningSigner.HoldSecureBoot(certificate, key))

	b := buildDerived(t, "")
	var release attest.Digest
	for i, version := range []string{"1.0", "1.0+again"} {
		release = h.Submit(t, h.Request(t, version, nil))
		h.VoteAll(t, release, b)
		h.AwaitState(t, release, bus.StateSigned)
		reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: release, Evidence: true})
		if err != nil || len(reply.Release.Artifacts) != 3 {
			t.Fatalf("got %+v, %v", reply.Release, err)
		}
		bundle, err := evidence.Parse(reply.Evidence)
		testkit.Check(t, err)
		report, err := evidence.Verify(bundle, evidence.Trust{Policy: h.Envelope})
		testkit.Check(t, err)
		for _, at := range []int{evidencetest.AuthenticodeAt, evidencetest.RPMHeaderAt} {
			e, err := report.CheckDerived("", b.Artifacts[at].Derivation(), bytes.NewReader(b.Files[at]))
			if err != nil || e.Signatures[0].Reused != (i > 0) {
				t.Errorf("%s of version %s: got %+v, %v", b.Artifacts[at].Name, version, e, err)
			}
		}
	}
	if openPGP, x509 := h.Device.Made.Load(), key.Asked.Load(); openPGP != 4 || x509 != 1 {
		t.Errorf("the device made %d and %d signatures, want 3 files, 1 header and 1 program", openPGP, x509)
	}

	const packages = "/api/v1/packages/binary"
	testkit.Eventually(t, "the list of packages", func() bool { return strings.Contains(h.Page(t, packages), `"b"`) })
	page := fmt.Sprintf("/releases/%v", release)
	for _, path := range []string{page, "/api/v1" + page, page + "/differences", packages, "/packages/hello"} {
		text := h.Page(t, path)
		for _, a := range b.Artifacts {
			if d := a.Derivation(); d != "" && (strings.Contains(text, "/"+string(d)) || strings.Contains(text, a.SHA256.Short())) {
				t.Errorf("%s lists %s", path, a.Name)
			}
		}
	}
	if der := h.Page(t, "/certificates/"+certificate.Fingerprint()+".der"); der != string(certificate.DER()) {
		t.Errorf("the dashboard serves the certificate as %q", der)
	}
	for at, want := range map[int]string{evidencetest.AuthenticodeAt: "sbverify", evidencetest.RelationsAt: "gpg --verify", evidencetest.RPMHeaderAt: "rpmkeys"} {
		if file := b.Artifacts[at-1]; !strings.Contains(h.Page(t, page+"?file="+file.SHA256.String()), want) {
			t.Errorf("the page does not offer %s for %s", want, file.Name)
		}
	}
	if n := strings.Count(h.Page(t, page), "reprosign attach"); n != 2 {
		t.Errorf("the page tells %d times how to attach a signature", n)
	}
}

func TestEqualFilesWithOtherDerivedValuesAreAConflictThatNamesTheValue(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	for _, key := range h.Rebuilders {
		h.Publish(t, key.Name(), h.Statement(t, release, key, buildDerived(t, key.Name())))
	}
	h.AwaitState(t, release, bus.StateConflict)
	if page := h.Page(t, fmt.Sprintf("/releases/%v", release)); !strings.Contains(page, "derived value a.efi/authenticode is not") {
		t.Errorf("the page does not name the value:\n%s", page)
	}
}
