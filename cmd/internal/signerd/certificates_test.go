package signerd

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/keys/revoked"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/revocations"
)

// installation has its device open.
type installation struct {
	*signertest.Installation

	machine *Machine
}

func install(t *testing.T) *installation {
	t.Helper()
	return open(t, signertest.Install(t))
}

func open(t *testing.T, in *signertest.Installation) *installation {
	t.Helper()
	m := testkit.Must(OpenMachine(in.Settings, nil, io.Discard))
	t.Cleanup(m.Close)
	testkit.Check(t, m.connect())
	return &installation{in, m}
}

// extend extends the certificate stable, and returns its new end.
func (in *installation) extend(t *testing.T) time.Time {
	t.Helper()
	end := time.Now().AddDate(5, 0, 0).Truncate(time.Hour)
	testkit.Check(t, in.machine.Ceremony(io.Discard).Extend(t.Context(), in.Stable, end, ""))
	return end
}

// merge adds a file to a certificate, and returns what was printed.
func (in *installation) merge(t *testing.T, certificate, addition, out string) string {
	t.Helper()
	var printed strings.Builder
	in.machine.stderr = &printed
	testkit.Check(t, in.machine.Ceremony(&printed).Merge(signingkey.MergeOptions{Certificate: certificate, Additions: []string{addition}, Out: out}))
	return printed.String()
}

// revoke writes revoked.asc, and returns what was printed.
func (in *installation) revoke(t *testing.T, r signingkey.RevokeOptions) string {
	t.Helper()
	var printed strings.Builder
	in.machine.stderr = &printed
	r.Out = in.Path("revoked.asc")
	testkit.Check(t, in.machine.Ceremony(&printed).Revoke(t.Context(), r))
	return printed.String()
}

// started is a loader with what it has handed over and logged.
type started struct {
	loader

	held   map[string]signer.Certificate
	logged bytes.Buffer
}

func (in *installation) start(t *testing.T) *started {
	t.Helper()
	s := &started{held: map[string]signer.Certificate{}}
	s.state, s.device, s.log = signingkey.State(in.Path("state")), in.machine.device, slog.New(slog.NewTextHandler(&s.logged, nil))
	s.counts, s.waiting = newDeviceCounts(t.Context(), s.device, s.state, nil, s.log), &waitingSigner{}
	s.replaceInSigner = func(c signer.Certificate) error {
		s.held[c.Certificate.Fingerprint()] = c
		return nil
	}
	s.look(t, in)
	return s
}

// look loads the settings' certificates, and returns the one that is held as stable.
func (s *started) look(t *testing.T, in *installation) signer.Certificate {
	t.Helper()
	testkit.Check(t, s.loadAll(t.Context(), in.machine.settings))
	return s.held[signertest.Certificate(in.Stable).Fingerprint()]
}

func TestACertificateIsLoadedOnceEvenBesideWrongOnes(t *testing.T) {
	t.Parallel()
	in := install(t)
	s := in.start(t)
	other := install(t)
	signertest.Write(t, other.Lapsed, "damaged")
	list := append([]settings.Certificate{
		{File: other.Stable, Key: "deleted"}, {File: other.Lapsed, Key: "lapsed"}, {File: in.Path("absent.asc"), Key: "stable"}, {File: in.Stable, Key: "lapsed"},
	}, in.machine.settings.Certificates...)
	for range 2 {
		err := s.loadAll(t.Context(), settings.Signer{Certificates: list})
		if err == nil {
			t.Fatal("got no error")
		}
		signertest.WantText(t, err.Error(), "deleted", other.Lapsed, "absent.asc", "named twice")
	}
	if n := strings.Count(s.logged.String(), "certificate loaded"); n != 2 || len(s.held) != 2 {
		t.Errorf("it holds %d certificates:\n%s", len(s.held), &s.logged)
	}
}

func TestTheSignerTakesAnExtensionAndNeverGoesBehindIt(t *testing.T) {
	t.Parallel()
	in := install(t)
	s, first := in.start(t), signertest.Content(in.Stable)
	want := in.extend(t)
	wantExtended := func(s *started) {
		t.Helper()
		if end, _ := s.look(t, in).Certificate.Expires(); !end.Equal(want) {
			t.Errorf("the signer's certificate expires %v:\n%s", end, &s.logged)
		}
	}
	wantExtended(s)
	signertest.Write(t, in.Stable, first)
	wantExtended(s)
	signertest.WantText(t, s.logged.String(), "certificate refused", "key merge "+in.Stable)
	wantExtended(in.start(t))
	if _, err := readCertificate(in.Stable, in.machine.settings); err == nil {
		t.Error("check accepts the file")
	}
	in.merge(t, in.Stable, in.Path("state/certificates/"+signertest.Certificate(in.Stable).Fingerprint()+".asc"), "")
	if _, err := readCertificate(in.Stable, in.machine.settings); err != nil {
		t.Errorf("after the merge that the log names: %v", err)
	}
}

func TestARevocationCountsAlsoInAnOldCopyAndCannotBeUndone(t *testing.T) {
	t.Parallel()
	in := install(t)
	s := in.start(t)
	in.revoke(t, signingkey.RevokeOptions{Certificate: in.Stable, Reason: openpgp.Compromised})
	in.extend(t)
	if s.look(t, in).Revoked {
		t.Fatal("revoked before the signer got the file")
	}
	extended := signertest.Content(in.Stable)
	signertest.Write(t, in.Stable, signertest.Content(in.Path("revoked.asc")))
	if !s.look(t, in).Revoked {
		t.Error("not revoked")
	}
	signertest.Write(t, in.Stable, extended)
	if !s.look(t, in).Revoked || !in.start(t).look(t, in).Revoked {
		t.Error("the revocation was undone")
	}
}

func TestAnArmoredRevocationBehindABinaryCertificateStopsTheKey(t *testing.T) {
	t.Parallel()
	in := install(t)
	s := in.start(t)
	in.revoke(t, signingkey.RevokeOptions{Certificate: in.Stable, Reason: openpgp.Compromised})
	binary := s.look(t, in).Certificate.Binary()
	signertest.Write(t, in.Stable, string(binary)+signertest.Content(in.Path("revoked.asc")))
	if !s.look(t, in).Revoked {
		t.Error("the running signer goes on signing")
	}
	if !in.start(t).look(t, in).Revoked {
		t.Error("the signer signs after a restart")
	}
}

func TestACertificateForSecureBootIsLoadedOnceAndCounted(t *testing.T) {
	signertest.WithRSAKey(t, "secure_boot = [{file = 'absent.crt', key = 'boot'}, {file = 'boot.crt', key = 'boot'}]")
	m := testkit.Must(OpenMachine("signer.toml", nil, io.Discard))
	defer m.Close()
	var printed strings.Builder
	testkit.Check(t, m.Ceremony(&printed).CertifyX509(t.Context(), signingkey.CertifyX509Options{ID: "boot", Subject: "Example", Out: "boot.crt"}))
	fingerprint := strings.TrimSpace(printed.String())
	held, log := 0, slog.New(slog.DiscardHandler)
	l := loader{device: m.device, log: log, counts: newDeviceCounts(t.Context(), m.device, ".", nil, log)}
	l.holdSecureBoot = func(*authenticode.Certificate, key.SHA256Key) error { held++; return nil }
	for range 2 {
		signertest.WantText(t, fmt.Sprint(l.loadAll(t.Context(), m.settings)), "absent.crt")
	}
	if held != 1 || l.counts.keyOf(fingerprint) != "boot" {
		t.Errorf("it was loaded %d times, and is counted for key %q", held, l.counts.keyOf(fingerprint))
	}

	p := &policy.Policy{Suites: []policy.Suite{{Name: "stable", SecureBoot: []string{fingerprint}}}}
	for id, want := range map[string]health.Level{"boot": health.OK, "deleted": health.Problem} {
		uses := signingkey.Uses{SecureBoot: []signingkey.Key{{File: "boot.crt", ID: id}}}
		if found := (&examiner{device: m.device}).examineSecureBoot(t.Context(), p, uses, true); health.Worst(found) != want {
			t.Errorf("key %s: got %v, want %v", id, found, want)
		}
	}
}

// logCopy is a ledger that has read some revocations.
type logCopy struct {
	logged []translog.RevocationFact
	halted error
}

func (l logCopy) Revocations(context.Context) ([]translog.RevocationFact, error) {
	return l.logged, nil
}

func (l logCopy) Ready(context.Context) error { return l.halted }

// carryOnce starts a carrier beside a log with some revocations, and returns what it sends.
func (in *installation) carryOnce(t *testing.T, logged ...translog.RevocationFact) []bus.Revocation {
	t.Helper()
	return in.carryBeside(t, logCopy{logged: logged})
}

func (in *installation) carryBeside(t *testing.T, l logCopy) (sent []bus.Revocation) {
	t.Helper()
	c := revocations.Carrier{
		Keys: currentKeys(watchSettings(config.Source{File: in.Settings}), nil), State: signingkey.State(in.Path("state")), Ledger: l,
		Send: func(_ context.Context, r bus.Revocation) error {
			sent = append(sent, r)
			return nil
		},
	}
	testkit.Check(t, c.Carry(t.Context()))
	return sent
}

func TestARevocationIsSentUntilTheLogHasIt(t *testing.T) {
	in := install(t)
	in.revoke(t, signingkey.RevokeOptions{Certificate: in.Stable, Reason: openpgp.Compromised})
	if sent := in.carryOnce(t); len(sent) != 0 {
		t.Fatalf("%d revocations were sent before the signer got the file", len(sent))
	}
	signertest.Write(t, in.Stable, signertest.Content(in.Path("revoked.asc")))
	sent := in.carryOnce(t)
	if len(sent) != 1 {
		t.Fatalf("%d revocations were sent, want 1", len(sent))
	}
	key := testkit.Must(testkit.Must(openpgp.ParseCertificate(sent[0].Certificate)).RevokedKey(sent[0].Signature))
	if again := in.carryOnce(t, translog.RevocationFact{Certificate: key, Key: key, Signature: sent[0].Signature}); len(again) != 0 {
		t.Errorf("%d revocations were sent although the log has them", len(again))
	}
}

func TestARevocationFromTheLogIsKeptForALogThatHasLostIt(t *testing.T) {
	in := install(t)
	c := testkit.Must(signingkey.Read(in.Stable))
	signature := evidencetest.Revoke(t, c.Certificate(), in.Key(t, "stable"))
	in.carryOnce(t, translog.RevocationFact{Certificate: c.Fingerprint(), Key: c.Fingerprint(), Signature: signature})
	if !in.start(t).look(t, in).Revoked {
		t.Error("after a restart, the signer holds the certificate as not revoked")
	}
	testkit.Check(t, os.Remove(in.Stable)) // The operator has retired the key, but a restored policy may name it.
	if sent := in.carryOnce(t); len(sent) != 1 {
		t.Errorf("%d revocations were sent to the next log, want 1", len(sent))
	}
}

func TestASignerThatHasHaltedAtARestoreSendsTheRevocationsOfTheEndedLog(t *testing.T) {
	in := install(t)
	c := testkit.Must(signingkey.Read(in.Stable))
	fact := translog.RevocationFact{Certificate: c.Fingerprint(), Key: c.Fingerprint(), Signature: evidencetest.Revoke(t, c.Certificate(), in.Key(t, "stable"))}
	if sent := in.carryBeside(t, logCopy{logged: []translog.RevocationFact{fact}, halted: ledger.ErrNextLog}); len(sent) != 1 {
		t.Errorf("%d revocations were sent, want 1", len(sent))
	}
}

func TestASignerObeysAndSendsARevocationThatARestoreHasLeftForIt(t *testing.T) {
	in := install(t)
	c := testkit.Must(signingkey.Read(in.Stable)).Certificate()
	testkit.Check(t, os.MkdirAll(in.Path("state"), 0o700))
	testkit.Check(t, revoked.Carry(in.Path("state"), []revoked.Revocation{{Certificate: c, Signature: evidencetest.Revoke(t, c, in.Key(t, "stable"))}}))
	if sent := in.carryOnce(t); len(sent) != 1 {
		t.Errorf("%d revocations were sent, want 1", len(sent))
	}
	if !in.start(t).look(t, in).Revoked {
		t.Error("the signer holds the certificate as not revoked")
	}
}

// installSubkeys returns a signer that has imported two subkeys of one primary key, as stable and lapsed.
func installSubkeys(t *testing.T, k signertest.OldKey, secretKey string) *installation {
	t.Helper()
	_, device := signertest.HSM(t)
	in := &signertest.Installation{Dir: t.TempDir()}
	signertest.Write(t, in.Path("admin"), signertest.AdministratorPassphrase)
	in.Settings = in.Path("signer.toml")
	in.Stable = in.Path("stable.asc")
	in.Lapsed = in.Path("lapsed.asc")
	text := fmt.Appendf(nil, "state = %q\n%s\n", in.Path("state"), signertest.Content(device))
	for n, id := range []string{"stable", "lapsed"} {
		testkit.Check(t, Import{
			SecretKey: secretKey, Fingerprint: k.Fingerprints[1+n], Settings: device,
			Admin: "stable~admin", AdminPassphrase: in.Path("admin"), Key: id, Out: in.Path(id + ".asc"),
		}.Run(t.Context(), nil, io.Discard, io.Discard))
		text = fmt.Appendf(text, "[[certificate]]\nfile = %q\nkey = %q\n", in.Path(id+".asc"), id)
	}
	signertest.Write(t, in.Settings, string(text))
	return open(t, in)
}

func TestARevocationInOneFileHoldsForEveryFileWithThatKey(t *testing.T) {
	signs := [2]string{"ed25519", "sign"}
	k := signertest.NewOldKey(t, "", "ed25519", "cert", signs, signs)
	secretKey := k.Export(t, "--export-secret-subkeys")
	k.RevokeSubkey(t, 1)
	subkeyRevoked := k.Export(t, "--export")
	signertest.GPG(t, k.Home, "--import", k.Revocation(t))

	// Each gives the revocation only to the file of the second subkey.
	for name, test := range map[string]struct {
		revoke func(t *testing.T, in *installation)
		both   bool
	}{
		"key revoke": {both: true, revoke: func(t *testing.T, in *installation) {
			signertest.WantText(t, in.revoke(t, signingkey.RevokeOptions{Certificate: in.Lapsed, Stored: k.Revocation(t)}), "also holds for key "+k.Fingerprints[1])
			if in.start(t).look(t, in).Revoked {
				t.Error("revoked before the signer got the file")
			}
			signertest.Write(t, in.Lapsed, signertest.Content(in.Path("revoked.asc")))
		}},
		"a file that cannot be loaded": {both: true, revoke: func(t *testing.T, in *installation) {
			signertest.Write(t, in.Lapsed, signertest.Content(k.Export(t, "--export")))
		}},
		"only the first subkey": {revoke: func(t *testing.T, in *installation) {
			signertest.WantText(t, in.merge(t, in.Lapsed, subkeyRevoked, in.Path("copy.asc")), k.Fingerprints[1]+", which still signs")
			signertest.WantText(t, in.merge(t, in.Lapsed, subkeyRevoked, ""), "also holds for key "+k.Fingerprints[1])
		}},
	} {
		t.Run(name, func(t *testing.T) {
			in := installSubkeys(t, k, secretKey)
			want := func(when string, s *started) {
				t.Helper()
				if !s.held[k.Fingerprints[1]].Revoked || s.held[k.Fingerprints[2]].Revoked != test.both {
					t.Errorf("%s the signer holds %+v", when, s.held)
				}
			}
			running := in.start(t)
			before := signertest.Content(in.Lapsed)
			test.revoke(t, in)
			if _, err := readCertificate(in.Stable, in.machine.settings); err == nil {
				t.Error("check accepts the first subkey")
			}
			// It still holds a certificate whose table was removed.
			t.Log(running.loadAll(t.Context(), settings.Signer{Certificates: in.machine.settings.Certificates[1:]}))
			want("after a reload", running)

			signertest.Write(t, in.Lapsed, before)
			testkit.Check(t, os.Remove(in.Path(k.Fingerprints[0]+".all.asc")))
			want("after a restart with the old files", in.start(t))
		})
	}
}

func TestASubkeyOfARevokedKeyIsRevokedWhenItIsFirstLoaded(t *testing.T) {
	signs := [2]string{"ed25519", "sign"}
	k := signertest.NewOldKey(t, "", "ed25519", "cert", signs, signs)
	in := installSubkeys(t, k, k.Export(t, "--export-secret-subkeys"))
	in.merge(t, in.Lapsed, k.Revocation(t), "")
	s := in.start(t)
	if logged := s.logged.String(); !s.held[k.Fingerprints[1]].Revoked || strings.Contains(logged, "valid until") {
		t.Errorf("it could sign:\n%s", logged)
	}
}
