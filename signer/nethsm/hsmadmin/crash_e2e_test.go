//go:build e2e

package hsmadmin_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/signer/nethsm/hsmadmin"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

// crashAtEachRequest runs work on a new fixture for each of its requests. The command ends
// at that request: once before the device gets it, and for a change also before the answer
// arrives.
func crashAtEachRequest(t *testing.T, start func(*testing.T) *fixture, work func(context.Context, *fixture) error, after func(*fixture)) {
	t.Helper()
	var requests []string
	whole := start(t)
	whole.device.SetFault(func(r *http.Request) *nethsmtest.Fault {
		requests = append(requests, r.Method+" "+strings.ReplaceAll(strings.TrimPrefix(r.URL.Path, "/api/v1/"), "/", " "))
		return nil
	})
	whole.must(work(t.Context(), whole))
	for n, request := range requests {
		faults := map[string]nethsmtest.Fault{"before": {Drop: true}}
		if !strings.HasPrefix(request, http.MethodGet) {
			faults["after"] = nethsmtest.Fault{DropAnswer: true}
		}
		for when, fault := range faults {
			t.Run(fmt.Sprint(n, " ", when, " ", request), func(t *testing.T) {
				t.Parallel()
				s, seen := start(t), 0
				ctx, crash := context.WithCancel(t.Context())
				defer crash()
				s.device.SetFault(func(*http.Request) *nethsmtest.Fault {
					seen++
					if seen != n+1 {
						return nil
					}
					crash()
					return &fault
				})
				if err := work(ctx, s); err == nil {
					t.Fatal("the command did not notice the crash")
				}
				after(s)
			})
		}
	}
}

func TestE2ESetupContinuesAfterACrashAtAnyRequest(t *testing.T) {
	t.Parallel()
	work := func(ctx context.Context, s *fixture) error {
		return s.command(func(d *hsmadmin.Device) error { return d.Setup(ctx, hsmadmin.SetupOptions{}) }, s.withHolders)
	}
	crashAtEachRequest(t, func(t *testing.T) *fixture { t.Helper(); return newFixture(t) }, work, func(s *fixture) {
		s.must(work(s.Context(), s))
		c, err := signingkey.Read(s.path("certificates/stable.asc"))
		s.must(err)
		s.must(signingkey.CheckRevocationCertificate(c.Certificate(), s.path("private/revocations/stable.asc")))
		recorded, err := signingkey.State(s.path("state")).Recorded()
		s.must(err)
		if made := s.device.Signatures(); len(made) != 1 || made["releases~stable"] > uint64(recorded["stable"]) {
			s.Errorf("the device has made %v signatures, and %v are recorded", made, recorded)
		}
		s.expectComplete()
	})
}

func TestE2ESealingContinuesAfterACrashAtAnyRequest(t *testing.T) {
	t.Parallel()
	work := func(ctx context.Context, s *fixture) error {
		return s.command(func(d *hsmadmin.Device) error { return d.Setup(ctx, hsmadmin.SetupOptions{}) }, s.withHolders, s.withKnown)
	}
	crashAtEachRequest(t, newLegacyFixture, work, func(s *fixture) {
		s.expectSigning(knownPassphrase)
		s.must(work(s.Context(), s))
		s.expectOnlyNewest()
		s.expectComplete()
	})
}

func TestE2EARotationContinuesAfterACrashAtAnyRequestAndNeverStopsTheSigner(t *testing.T) {
	t.Parallel()
	work := func(ctx context.Context, s *fixture) error {
		return s.command(func(d *hsmadmin.Device) error { return d.Rotate(ctx) })
	}
	crashAtEachRequest(t, func(t *testing.T) *fixture { t.Helper(); return newSealedFixture(t) }, work, func(s *fixture) {
		s.expectSigning(s.read(passphraseFile))
		s.must(work(s.Context(), s))
		s.expectOnlyNewest()
		s.expectComplete()
	})
}
