package statement

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// The scripts in cmd/reprosign/testdata/online test this package against a coordinator.

func TestAnExemptionEndsInTheFutureAndWithinNinetyDays(t *testing.T) {
	t.Parallel()
	now := attest.At(time.Date(2030, time.January, 1, 0, 0, 0, 0, time.UTC))
	for until, want := range map[string]int{
		"2030-01-01":           failure.Usage,
		"2030-01-01T00:00:01Z": failure.OK,
		"2030-04-01":           failure.OK,
		"2030-04-01T00:00:01Z": failure.Usage,
		"tomorrow":             failure.Usage,
	} {
		if _, _, err := newExemption([]string{attest.Digest{1}.String()}, until, "a driver", now); failure.StatusOf(err) != want {
			t.Errorf("until %s: got %v, want status %d", until, err, want)
		}
	}
}

func TestAPublisherWithdrawsOnlyItsOwnReleaseOfAFile(t *testing.T) {
	t.Parallel()
	first, second := attest.Digest{1}, attest.Digest{2}
	for name, c := range map[string]struct {
		withdrawal attest.Withdrawal
		want       attest.Digest // zero if it is refused
	}{
		"admin":             {attest.Withdrawal{Role: attest.RoleAdmin, By: "alice"}, first},
		"admin, one of two": {attest.Withdrawal{Role: attest.RoleAdmin, By: "alice", OnlyRelease: true}, attest.Digest{}},
		"second publisher":  {attest.Withdrawal{Role: attest.RolePublisher, By: "other", OnlyRelease: true}, second},
		"third publisher":   {attest.Withdrawal{Role: attest.RolePublisher, By: "third"}, attest.Digest{}},
	} {
		holders := []bus.Holder{{Release: first, Publisher: "press"}, {Release: second, Publisher: "other"}}
		candidates, err := withdrawableHolders(holders, query.Target{}, c.withdrawal)
		var got bus.Holder
		if err == nil {
			got = newestOfFirstSource(candidates)
		}
		if got.Release != c.want || (err != nil) != c.want.IsZero() {
			t.Errorf("%s: got %v, %v; want %v", name, got.Release, err, c.want)
		}
	}
}

func TestAWithdrawalReportsAMissingKeyWithoutWaitingForTheBus(t *testing.T) {
	t.Parallel()
	c := Client{Connect: func(context.Context) (*bus.Conn, error) { return nil, errors.New("connecting") }}
	if _, err := c.Withdraw(t.Context(), Withdrawal{Key: filepath.Join(t.TempDir(), "missing.pem")}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v", err)
	}
}

func TestAKeySignsOnlyInItsOwnRole(t *testing.T) {
	t.Parallel()
	p := evidencetest.New(t, evidencetest.Options{}).Version
	file := filepath.Join(t.TempDir(), "publisher.pem")
	if err := config.WriteKey(file, evidencetest.Ed25519("publisher publisher")); err != nil {
		t.Fatal(err)
	}
	if key, err := LoadKey(file, p, attest.RolePublisher); err != nil || key.Name() != "publisher" {
		t.Errorf("as publisher: %v", err)
	}
	if _, err := LoadKey(file, p, attest.RoleAdmin); err == nil {
		t.Error("a publisher's key was accepted as an admin's")
	}
}
