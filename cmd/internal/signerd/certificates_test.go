package signerd

import (
	"bytes"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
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
