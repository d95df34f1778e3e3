package nethsm_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

const backupPassphrase = "the backup passphrase"

var someTime = time.Date(2031, 2, 3, 4, 5, 6, 0, time.UTC)

// backedUp is a device that can make backups.
func backedUp(tb testing.TB, options ...nethsmtest.Option) nethsm.Config {
	tb.Helper()
	s, err := nethsmtest.Provisioned(nethsmtest.Setup{
		BackupPassphrase: backupPassphrase,
		Namespaces:       []string{"stable"},
		Users: []nethsmtest.User{
			{ID: operatorID, Role: "Operator", Passphrase: operatorPassphrase, Tags: []string{"artifacts"}},
			{ID: "stable~admin", Role: "Administrator"},
			{ID: "backup", Role: "Backup"},
		},
		Keys: []nethsmtest.Key{{Namespace: "stable", ID: "ed", Tags: []string{"artifacts"}}},
	}, options...)
	testkit.Check(tb, err)
	return serve(tb, s)
}

func serve(tb testing.TB, s *nethsmtest.Server) nethsm.Config {
	tb.Helper()
	url, pin := nethsmtest.Start(tb, s)
	return config(tb, url, "sha256:"+pin)
}

func backupOf(tb testing.TB, c nethsm.Config) []byte {
	tb.Helper()
	file, err := as(tb, c, "backup", nethsmtest.DefaultPassphrase).Backup(tb.Context())
	testkit.Check(tb, err)
	return file
}

func TestABackupBringsTheKeysToAnotherDevice(t *testing.T) {
	for _, version := range []string{"3.1", "4.0"} {
		lost := backedUp(t, nethsmtest.WithVersion(version))
		ctx := t.Context()
		before, err := as(t, lost, operatorID, operatorPassphrase).Key(ctx, "ed")
		testkit.Check(t, err)
		lostInfo, err := as(t, lost, "admin", nethsmtest.DefaultPassphrase).SystemInfo(ctx)
		testkit.Check(t, err)

		s := nethsmtest.New(frozen())
		c := serve(t, s)
		public := as(t, c, "", "")
		testkit.Check(t, public.Restore(ctx, backupOf(t, lost), backupPassphrase, someTime))
		testkit.Check(t, public.Unlock(ctx, nethsmtest.DefaultPassphrase))

		after, err := as(t, c, operatorID, operatorPassphrase).Key(ctx, "ed")
		testkit.Check(t, err)
		if diff := cmp.Diff(before, after); diff != "" {
			t.Error(diff)
		}
		if now, err := public.Clock(ctx); err != nil || !now.Equal(someTime) {
			t.Errorf("clock shows %v, %v, expected %v", now, err, someTime)
		}
		if info, err := as(t, c, "admin", nethsmtest.DefaultPassphrase).SystemInfo(ctx); err != nil || info.DeviceID == lostInfo.DeviceID {
			t.Errorf("got %+v, %v, expected another id than that of the lost device", info, err)
		}
		if restarted := serve(t, s); restarted.Trust.String() != lost.Trust.String() {
			t.Errorf("after a restart it shows %v, expected the lost device's %v", restarted.Trust, lost.Trust)
		}
		backupOf(t, c)
	}
}

func TestARefusedBackupLeavesTheDeviceUnprovisioned(t *testing.T) {
	lost := backedUp(t)
	file := backupOf(t, lost)
	changed := bytes.Clone(file)
	changed[len(changed)-40] ^= 1
	for name, c := range map[string]struct {
		file       []byte
		passphrase string
		firmware   string
		expected   error
	}{
		"wrong passphrase": {file, "another passphrase", "4.0", nethsm.ErrWrongPassphrase},
		"older firmware":   {file, backupPassphrase, "3.1", nethsm.ErrNewerBackup},
		"truncated":        {file[:len(file)-1], backupPassphrase, "4.0", nethsm.ErrBadBackup},
		"changed byte":     {changed, backupPassphrase, "4.0", nethsm.ErrBadBackup},
	} {
		public := as(t, serve(t, nethsmtest.New(nethsmtest.WithVersion(c.firmware))), "", "")
		err := public.Restore(t.Context(), c.file, c.passphrase, someTime)
		if !errors.Is(err, c.expected) || !errors.Is(err, key.ErrMisconfigured) || strings.Contains(err.Error(), c.passphrase) {
			t.Errorf("%s: got %v, expected %v", name, err, c.expected)
		}
		if state, err := public.State(t.Context()); state != "Unprovisioned" {
			t.Errorf("%s: state is %q, %v", name, state, err)
		}
	}
}

func TestARestoreDoesNotTouchAnOperationalDevice(t *testing.T) {
	other := backedUp(t)
	c := backedUp(t)
	err := as(t, c, "admin", nethsmtest.DefaultPassphrase).Restore(t.Context(), backupOf(t, other), backupPassphrase, someTime)
	if !errors.Is(err, nethsm.ErrProvisioned) {
		t.Errorf("got %v, expected ErrProvisioned", err)
	}
}

func TestABackupThatFailsSaysWhy(t *testing.T) {
	c := backedUp(t)
	user := as(t, c, "backup", nethsmtest.DefaultPassphrase)
	testkit.Check(t, as(t, c, "admin", nethsmtest.DefaultPassphrase).Lock(t.Context()))
	if _, err := user.Backup(t.Context()); !errors.Is(err, key.ErrLocked) {
		t.Errorf("locked: got %v, expected ErrLocked", err)
	}

	s, err := nethsmtest.Provisioned(nethsmtest.Setup{Users: []nethsmtest.User{{ID: "backup", Role: "Backup"}}})
	testkit.Check(t, err)
	if _, err := as(t, serve(t, s), "backup", nethsmtest.DefaultPassphrase).Backup(t.Context()); !errors.Is(err, nethsm.ErrNoBackupPassphrase) {
		t.Errorf("got %v, expected ErrNoBackupPassphrase", err)
	}
}
