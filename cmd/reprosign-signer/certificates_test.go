package main

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer"
)

// started is a loader with what it has handed over and logged.
type started struct {
	loader

	held   map[string]signer.Certificate
	logged bytes.Buffer
}

func (in *installation) start(t *testing.T) *started {
	t.Helper()
	s := &started{held: map[string]signer.Certificate{}}
	s.state, s.device, s.log = signingkey.State(in.path("state")), in.machine.device, slog.New(slog.NewTextHandler(&s.logged, nil))
	s.counts, s.waiting = newDeviceCounts(t.Context(), s.device, s.state, nil, s.log), &waitingSigner{}
	s.replace = func(c signer.Certificate) error {
		s.held[c.Certificate.Fingerprint()] = c
		return nil
	}
	s.look(t, in)
	return s
}

// look loads the settings' certificates, and returns the one that is held as stable.
func (s *started) look(t *testing.T, in *installation) signer.Certificate {
	t.Helper()
	if err := s.loadAll(t.Context(), in.machine.settings); err != nil {
		t.Fatal(err)
	}
	return s.held[published(t, in.stable).Fingerprint()]
}

func TestACertificateIsLoadedOnceEvenBesideWrongOnes(t *testing.T) {
	t.Parallel()
	in := install(t)
	s := in.start(t)
	other := install(t)
	write(t, other.lapsed, "damaged")
	list := append([]settings.Certificate{
		{File: other.stable, Key: "deleted"}, {File: other.lapsed, Key: "lapsed"}, {File: in.path("absent.asc"), Key: "stable"}, {File: in.stable, Key: "lapsed"},
	}, in.machine.settings.Certificates...)
	for range 2 {
		err := s.loadAll(t.Context(), settings.Signer{Certificates: list})
		if err == nil {
			t.Fatal("got no error")
		}
		wantText(t, err.Error(), "deleted", other.lapsed, "absent.asc", "named twice")
	}
	if n := strings.Count(s.logged.String(), "certificate loaded"); n != 2 || len(s.held) != 2 {
		t.Errorf("it holds %d certificates:\n%s", len(s.held), &s.logged)
	}
}

func TestTheSignerTakesAnExtensionAndNeverGoesBehindIt(t *testing.T) {
	t.Parallel()
	in := install(t)
	s, first := in.start(t), content(t, in.stable)
	wantExtended := func(s *started) {
		t.Helper()
		if end, _ := s.look(t, in).Certificate.Expires(); end.Format(time.DateOnly) != inYears(5) {
			t.Errorf("the signer's certificate expires %v:\n%s", end, &s.logged)
		}
	}
	keyRun(t, "extend", in.stable, "--until", inYears(5))
	wantExtended(s)
	write(t, in.stable, first)
	wantExtended(s)
	wantText(t, s.logged.String(), "certificate refused", "key merge "+in.stable)
	wantExtended(in.start(t))
	if _, err := readCertificate(in.stable, in.machine.settings); err == nil {
		t.Error("check accepts the file")
	}
	keyRun(t, "merge", in.stable, in.path("state/certificates/"+published(t, in.stable).Fingerprint()+".asc"))
	if _, err := readCertificate(in.stable, in.machine.settings); err != nil {
		t.Errorf("after the merge that the log names: %v", err)
	}
}

func TestARevocationCountsAlsoInAnOldCopyAndCannotBeUndone(t *testing.T) {
	t.Parallel()
	in := install(t)
	s := in.start(t)
	keyRun(t, "revoke", in.stable, "--reason", "compromised", "--out", in.path("revoked.asc"))
	keyRun(t, "extend", in.stable, "--until", inYears(5))
	if s.look(t, in).Revoked {
		t.Fatal("revoked before the signer got the file")
	}
	extended := content(t, in.stable)
	write(t, in.stable, content(t, in.path("revoked.asc")))
	if !s.look(t, in).Revoked {
		t.Error("not revoked")
	}
	write(t, in.stable, extended)
	if !s.look(t, in).Revoked || !in.start(t).look(t, in).Revoked {
		t.Error("the revocation was undone")
	}
}
