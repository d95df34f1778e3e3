package export_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// signWith makes the next policy, in which one key signs files and another what is approved.
func (a *admins) signWith(files, approved *openpgp.Certificate) {
	p := a.world.Policy
	p.Serial, p.Previous, p.Suites = p.Serial+1, a.world.Version.Digest, slices.Clone(p.Suites)
	s := &p.Suites[0]
	s.Kinds, s.Approvals = []string{packaging.Pacman}, []policy.ApprovalRule{{Kind: attest.ApprovedFile}}
	s.Certificates = []policy.Certificate{
		{Fingerprint: approved.Fingerprint(), Use: policy.UseApproved}, {Fingerprint: files.Fingerprint(), Use: policy.UseArtifacts},
	}
	a.world.Use(a.t, a.world.Seal(a.t, p))
	a.policies = append(a.policies, a.world.Envelope)
}

func TestKeysForApprovalsAreOnlyInTheirOwnDirectory(t *testing.T) {
	t.Parallel()
	a := newAdmins(t, evidencetest.Options{})
	old, next := evidencetest.Certify(t, "Old"), evidencetest.Certify(t, "Next")
	a.export(a.world.Certificate.Armor())
	if strings.Contains(a.files()["README"], "approved") {
		t.Error("the README mentions approvals, although there are none")
	}
	a.signWith(a.world.Certificate, old)
	a.export(old.Armor())
	a.signWith(a.world.Certificate, next)
	a.export(next.Armor())
	with := a.files()
	if with["approved/stable.pgp"] != string(next.Binary()) || with["approved/retired/stable.pgp"] != string(old.Binary()) || a.warnings != "" {
		t.Errorf("approved/ lacks a key; warnings: %s", a.warnings)
	}
	if text := with["approved/keys/"+next.Fingerprint()+".txt"]; !strings.Contains(text, "approved, not rebuilt") {
		t.Errorf("the key's file is:\n%s", text)
	}
	if !strings.Contains(with["README"], "Does not prove that anybody rebuilt") || !strings.Contains(with["README"], "--keyring ./stable.pgp") {
		t.Errorf("the README is:\n%s", with["README"])
	}

	// No other file, and so no archive either, depends on these certificates.
	a.dir = t.TempDir()
	a.export(a.world.Certificate.Armor())
	without := a.files()
	for name, content := range with {
		if !strings.HasPrefix(name, "approved/") && name != "export.json" && content != without[name] {
			t.Errorf("%s differs without the certificates for approvals", name)
		}
	}
}

func TestAKeyThatSignedFilesAndThenApprovalsIsAWarning(t *testing.T) {
	t.Parallel()
	a := newAdmins(t, evidencetest.Options{})
	next := evidencetest.Certify(t, "Next")
	a.export(a.world.Certificate.Armor())
	a.signWith(next, a.world.Certificate)
	a.export(next.Armor())
	if !strings.Contains(a.warnings, a.world.Certificate.Fingerprint()+" has been named both for approvals and for files") {
		t.Errorf("warnings: %s", a.warnings)
	}
}
