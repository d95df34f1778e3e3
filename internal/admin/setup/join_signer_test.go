package setup

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func (present) CheckLogin(_ context.Context, _ *Signer, passphrase []byte) error {
	if string(passphrase) == "wrong" {
		return errors.New("credentials refused")
	}
	return nil
}

func secretsOf(t *testing.T, in Installation, move bool) *signerSecrets {
	t.Helper()
	x, err := in.readSignerSecrets(move)
	testkit.Check(t, err)
	return x
}

// joinSigner writes the files of a signer that joins an installation, and returns those that it changed.
func joinSigner(t *testing.T, in Installation, p Place, x *signerSecrets) ([]string, error) {
	t.Helper()
	g := joiner{Place: p, installer: Installer{Driver: present{}, Warn: t.Logf}, options: JoinOptions{Role: signerName, Name: "second"}}
	var err error
	g.invitation, g.trusted, err = readInvitation(in.InvitationFor(signerName))
	testkit.Check(t, err)
	g.invitation.Signer = x
	m, err := planSigner(t.Context(), g)
	if err != nil {
		return nil, err
	}
	moved := testkit.Must(g.busChangeFiles(m.settings))
	_, err = g.plan(m).Make(t.Context())
	testkit.Check(t, err)
	return g.update(t.Context(), m, moved)
}

func wantRefusal(t *testing.T, err error, why string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), why) {
		t.Errorf("got %v, want %q", err, why)
	}
}

func wantAdvice(t *testing.T, err error, advice string) {
	t.Helper()
	if got := strings.Join(failure.Advice(err), "\n"); !strings.Contains(got, advice) {
		t.Errorf("got %v with the advice %q, want %q", err, got, advice)
	}
}

func TestAFurtherSignerGetsOnlyWhatSigningNeedsAndFollowsChanges(t *testing.T) {
	t.Parallel()
	in := installed(t)
	p := Place{Dir: t.TempDir()}
	for range 2 {
		if changed, err := joinSigner(t, in, p, secretsOf(t, in, false)); changed != nil || err != nil {
			t.Fatalf("changed %q, %v", changed, err)
		}
	}
	first := contents(t, in.Public("private"))
	for name, text := range contents(t, p.Public("private")) {
		if (text == first[name]) != (name == "signer/passphrase") {
			t.Errorf("%s: only the signer's passphrase is to be the same", name)
		}
	}

	s, err := ReadSigner(in.Public(SignerFile))
	testkit.Check(t, err)
	testkit.Check(t, s.addTable("secure_boot", settings.KeyFile{File: in.certificateFile("boot.crt"), Key: "boot"}))
	testkit.Check(t, os.WriteFile(in.certificateFile("boot.crt"), []byte("X.509"), public))
	testkit.Check(t, os.WriteFile(in.HSMOperator(), []byte("the next"), private))
	if changed, err := joinSigner(t, in, p, secretsOf(t, in, false)); len(changed) != 3 || err != nil {
		t.Fatalf("changed %q, %v", changed, err)
	}
	s, err = ReadSigner(p.Public(SignerFile))
	if err != nil || s.Administers() || len(s.Certificates) != 1 || len(s.SecureBoot) != 1 || s.SecureBoot[0].File != p.certificateFile("boot.crt") {
		t.Errorf("got %+v, %v", s, err)
	}
}

func TestABadInvitationChangesNothingOnASigner(t *testing.T) {
	t.Parallel()
	in := installed(t)
	p := Place{Dir: t.TempDir()}
	_, err := joinSigner(t, in, p, nil)
	wantRefusal(t, err, "has its signing keys already")

	c, err := signingkey.Read(in.certificateOf("stable"))
	testkit.Check(t, err)
	made := c.Certificate().ValidFrom()
	extended, err := c.Extend(evidencetest.Ed25519("openpgp stable"), made.Add(time.Hour), made.AddDate(20, 0, 0))
	testkit.Check(t, err)
	testkit.Check(t, os.WriteFile(c.File, extended.Armor(), public))
	_, err = joinSigner(t, in, p, secretsOf(t, in, false))
	testkit.Check(t, err)
	before := contents(t, p.Dir)
	for why, spoil := range map[string]func(*signerSecrets){
		"not the name of a file": func(x *signerSecrets) { x.Certificates["../policy.json"] = []byte("{}") },
		"lacks the certificate":  func(x *signerSecrets) { clear(x.Certificates) },
		"lacks the device":       func(x *signerSecrets) { clear(x.Items) },
		"credentials refused":    func(x *signerSecrets) { x.Items[passphraseItem] = []byte("wrong") },
		"an older version":       func(x *signerSecrets) { x.Certificates["stable.asc"] = c.Armor() },
		"another kind of device": func(x *signerSecrets) { x.HSM = "gpg-agent" },
	} {
		x := secretsOf(t, in, false)
		spoil(x)
		_, err := joinSigner(t, in, p, x)
		wantRefusal(t, err, why)
	}
	if !maps.Equal(before, contents(t, p.Dir)) {
		t.Error("files were changed")
	}
	_, err = joinSigner(t, in, in.Place, secretsOf(t, in, false))
	wantRefusal(t, err, "has the signer signer already")
}

func TestTheAdvisedMergeLetsASignerThatHasRevokedAKeyJoinAgain(t *testing.T) {
	t.Parallel()
	in := installed(t)
	p := Place{Dir: t.TempDir()}
	testkit.Must(joinSigner(t, in, p, secretsOf(t, in, false)))
	own := p.certificateFile("stable.asc")
	testkit.Check(t, os.WriteFile(own, revoked(t, "stable"), public))
	_, err := joinSigner(t, in, p, secretsOf(t, in, false))
	wantAdvice(t, err, "`reprosign-signer key merge stable.asc COPY`")

	merge := signingkey.Ceremony{Now: time.Now(), Notes: io.Discard, Policy: func() *policy.Policy { return &policy.Policy{} }}.Merge
	testkit.Check(t, merge(signingkey.MergeOptions{Certificate: in.certificateFile("stable.asc"), Additions: []string{own}}))
	testkit.Must(joinSigner(t, in, p, secretsOf(t, in, false)))
	if !testkit.Must(signingkey.Read(own)).Revoked() {
		t.Error("the invitation has undone the revocation")
	}
}

func TestASignerWithoutASignersInvitationIsToldHowToGetOne(t *testing.T) {
	t.Parallel()
	_, err := joinSigner(t, installed(t), Place{Dir: t.TempDir()}, nil)
	wantAdvice(t, err, "reprosign invite signer --to KEY")
}

func TestAFurtherSignerFollowsTheBusWithThePublicInvitation(t *testing.T) {
	t.Parallel()
	in := installed(t)
	p := Place{Dir: t.TempDir()}
	testkit.Must(joinSigner(t, in, p, secretsOf(t, in, false)))
	moved := invitationTo(t, in)
	testkit.Check(t, os.WriteFile(in.InvitationFor(signerName), testkit.Must(moved.EncodeFor(signerName)), public))
	testkit.Must(joinSigner(t, in, p, nil))
	if got := settingOf(t, p, SignerFile, "nats.url"); got != moved.Bus {
		t.Errorf("the signer has the bus %s, want %s", got, moved.Bus)
	}
}

func TestAnAdminWhoAddsAKeyIsToldHowFurtherSignersGetIt(t *testing.T) {
	t.Parallel()
	in := installed(t)
	current := testkit.Must(config.LoadPolicy(in.PolicyFile())).Newest()
	second := current.Signers[0]
	second.Key = evidencetest.P256Key(t, "signer", "second").VerifierKey
	second.NATS = testkit.Must(testkit.Must(nkeys.CreateUser()).PublicKey())
	current.Signers = append(current.Signers, second)
	addition := Addition{
		Proposal:    policyedit.Proposal{Current: current, Out: filepath.Join(t.TempDir(), "next.json"), Review: func(_, _ policy.Policy) {}, Note: t.Logf},
		Certificate: fileWith(t, evidencetest.Certify(t, "testing").Armor()),
		Publishers:  []string{current.Publishers[0].Key.Name()},
	}
	var warnings []string
	testkit.Must(quiet(&warnings).AddSuite(t.Context(), addition, "testing", ""))
	if !slices.Contains(warnings, "the policy has 2 signers; "+shareKeysAdvice) {
		t.Errorf("the warnings are %q", warnings)
	}
}

func TestNoInvitationReplacesThePassphrasesThatAdministerTheHSM(t *testing.T) {
	t.Parallel()
	in := installed(t)
	p := Place{Dir: t.TempDir()}
	for _, move := range []bool{false, true, true} {
		_, err := joinSigner(t, in, p, secretsOf(t, in, move))
		testkit.Check(t, err)
	}
	testkit.Check(t, os.WriteFile(p.HSMAdmin(), []byte("the next"), private))
	for _, move := range []bool{false, true} {
		_, err := joinSigner(t, in, p, secretsOf(t, in, move))
		wantRefusal(t, err, "administers the HSM")
	}
}

func TestASignerIsRemovedOnlyWhenItsSuccessorHasEverything(t *testing.T) {
	t.Parallel()
	in := installed(t)
	plan := func(signer string) (SignerRemoval, error) {
		var newest policy.Version
		newest.Signers = []policy.Party{{Key: evidencetest.P256Key(t, "signer", signer).VerifierKey}}
		return PlanSignerRemoval(in.PublisherSettings(), &newest)
	}
	testkit.Check(t, inviteSuccessor(t.Context(), Installer{}, in.Place, &Invitation{}))
	testkit.Check(t, os.WriteFile(in.HSMAdmin(), []byte("the next"), private))
	_, err := plan("second")
	wantRefusal(t, err, "have not been handed over")
	testkit.Check(t, inviteSuccessor(t.Context(), Installer{}, in.Place, &Invitation{}))
	_, err = plan(signerName)
	wantRefusal(t, err, "has not replaced")

	r, err := plan("second")
	testkit.Check(t, err)
	release, err := LockRun(in.Dir, nil)
	testkit.Check(t, err)
	wantRefusal(t, Installer{}.RemoveSigner(t.Context(), r), "still runs")
	release()
	testkit.Check(t, Installer{}.RemoveSigner(t.Context(), r))
	if osfile.NameExists(in.HSMOperator()) || osfile.NameExists(in.HSMAdmin()) {
		t.Error("passphrases are left")
	}
	if a, err := readAnswers(in.Place); err != nil || a.HasSigner() || !a.HasRebuilder() {
		t.Errorf("got %+v, %v", a, err)
	}
}

func FuzzASignersInvitationNamesNoFileOutsideItsPlace(f *testing.F) {
	f.Add([]byte(`{"certificates":{"a":"YQ=="},"hsm":"h","items":{"passphrase":""},"keys":[{"file":"a","id":"a"}],"revocations":{"b":""}}`))
	p := Place{Dir: f.TempDir()}
	f.Fuzz(func(t *testing.T, data []byte) {
		var x signerSecrets
		if attest.UnmarshalStrict(data, maxInvitation, &x) != nil || x.check() != nil {
			return
		}
		for _, files := range []namedFiles{x.Certificates, x.Revocations} {
			for name := range files {
				if filepath.Dir(p.certificateFile(name)) != p.certificateFile("") {
					t.Errorf("accepted %q", name)
				}
			}
		}
	})
}
