package signerd

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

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
