package nethsm_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

func TestAPassphraseOfTheDeviceIsReplacedOnlyWithTheCurrentOne(t *testing.T) {
	const next = "the next passphrase"
	c := backedUp(t)
	ctx := t.Context()
	admin, inner := as(t, c, "admin", nethsmtest.DefaultPassphrase), as(t, c, "stable~admin", nethsmtest.DefaultPassphrase)
	for name, err := range map[string]error{
		"unlock":       admin.SetUnlockPassphrase(ctx, "not the current one", next),
		"backup":       admin.SetBackupPassphrase(ctx, "not the current one", next),
		"first backup": admin.SetBackupPassphrase(ctx, "", next),
	} {
		if !errors.Is(err, nethsm.ErrWrongPassphrase) {
			t.Errorf("%s: got %v, expected ErrWrongPassphrase", name, err)
		}
	}
	if err := inner.SetBackupPassphrase(ctx, backupPassphrase, next); !errors.Is(err, key.ErrMisconfigured) || errors.Is(err, nethsm.ErrWrongPassphrase) {
		t.Errorf("from a namespace: got %v, expected a refusal that does not blame the passphrase", err)
	}

	testkit.Check(t, admin.SetUnlockPassphrase(ctx, nethsmtest.DefaultPassphrase, next))
	testkit.Check(t, admin.SetBackupPassphrase(ctx, backupPassphrase, next))
	other := as(t, serve(t, nethsmtest.New()), "", "")
	testkit.Check(t, other.Restore(ctx, backupOf(t, c), next, someTime))
	testkit.Check(t, other.Unlock(ctx, next))
	testkit.Check(t, admin.Lock(ctx))
	if err := admin.Unlock(ctx, nethsmtest.DefaultPassphrase); !errors.Is(err, nethsm.ErrWrongPassphrase) {
		t.Errorf("unlocking with the former passphrase: got %v, expected ErrWrongPassphrase", err)
	}
}

func TestTheClockOfALockedDeviceIsReadWithoutCredentials(t *testing.T) {
	c := backedUp(t, frozen())
	admin := as(t, c, "admin", nethsmtest.DefaultPassphrase)
	testkit.Check(t, admin.SetClock(t.Context(), someTime.In(time.FixedZone("east", 3600))))
	testkit.Check(t, admin.Lock(t.Context()))
	if now, err := as(t, c, "", "").Clock(t.Context()); err != nil || !now.Equal(someTime) {
		t.Errorf("got %v, %v, expected %v", now, err, someTime)
	}
}

func TestAFullDeviceSaysSoAndIsStillBackedUp(t *testing.T) {
	s, err := nethsmtest.Provisioned(nethsmtest.Setup{BackupPassphrase: backupPassphrase, Users: []nethsmtest.User{{ID: "backup", Role: "Backup"}}})
	testkit.Check(t, err)
	s.SetFault(nethsmtest.Full)
	c := serve(t, s)
	err = as(t, c, "admin", nethsmtest.DefaultPassphrase).AddUser(t.Context(), "new", "new", nethsm.Operator, operatorPassphrase)
	if !errors.Is(err, key.ErrUnavailable) || !strings.Contains(err.Error(), "full") {
		t.Errorf("got %v, expected ErrUnavailable because it is full", err)
	}
	backupOf(t, c)
}

func TestADeviceThatDoesNotAnswerInTimeMayBeBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := nethsmtest.Provisioned(nethsmtest.Setup{})
		testkit.Check(t, err)
		s.SetFault(func(*http.Request) *nethsmtest.Fault { return &nethsmtest.Fault{Delay: time.Hour} })
		admin := as(t, config(t, "http://nethsm.invalid", "insecure-plain-http"), "admin", nethsmtest.DefaultPassphrase)
		admin.SetTransport(&memoryTransport{server: s})
		if _, err := admin.SystemInfo(t.Context()); !errors.Is(err, key.ErrUnavailable) || !strings.Contains(err.Error(), "busy") {
			t.Errorf("got %v, expected ErrUnavailable because it is busy", err)
		}
	})
}
