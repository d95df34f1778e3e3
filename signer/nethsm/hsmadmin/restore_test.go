package hsmadmin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/keys/sealed/sealedtest"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

// backedUpSigner is a signer with sealed passphrases, whose device has the key stable and a backup.
type backedUpSigner struct {
	dir     string
	holders *sealedtest.Holders
	first   listening
	warned  []string
}

// listening is a device on a port.
type listening struct {
	*nethsmtest.Server
	RestoreOptions
}

func listen(t *testing.T, device *nethsmtest.Server) listening {
	t.Helper()
	url, pin := nethsmtest.Start(t, device)
	return listening{device, RestoreOptions{URL: url, Trust: "sha256:" + pin}}
}

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func newBackedUpSigner(t *testing.T, options ...nethsmtest.Option) *backedUpSigner {
	t.Helper()
	s := &backedUpSigner{dir: t.TempDir(), holders: sealedtest.NewHolders(t, 2, "first", "second", "third"), first: listen(t, nethsmtest.New(options...))}
	succeed(t, os.MkdirAll(s.path("state/signer"), 0o700), os.WriteFile(s.path(setup.SignerFile), fmt.Appendf(nil,
		"state = %q\n[nethsm]\nurl = %q # in the rack\ntrust = %q\nuser = 'releases~signer'\npassphrase = %q\n",
		s.path("state/signer"), s.first.URL, s.first.Trust, s.path("private/signer/passphrase")), 0o600))
	s.addKey(t, "stable")
	return s
}

func (s *backedUpSigner) path(name string) string { return filepath.Join(s.dir, name) }

func (s *backedUpSigner) text(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(s.path(setup.SignerFile))
	succeed(t, err)
	return string(text)
}

// command is one run of a command, to which these holders give their shares.
func (s *backedUpSigner) command(t *testing.T, work func(*Device) error, holders ...string) error {
	t.Helper()
	settings, err := setup.ReadSigner(s.path(setup.SignerFile))
	succeed(t, err)
	a := Access{
		Step: t.Logf, Note: t.Logf, Hint: t.Logf, Sealed: func(string, *sealed.File) {},
		Warn: func(format string, args ...any) { s.warned = append(s.warned, fmt.Sprintf(format, args...)) },
		Read: func(_ context.Context, _, flag, _ string, _ bool) ([]byte, error) {
			return nil, errors.New("asked for " + flag)
		},
	}
	if file := settings.Place().HSMSecrets(); exists(file) {
		a.Shares = s.holders.Shares(t, file, holders...)
	} else {
		a.Holders = func(sealed.Group) (sealed.Group, error) { return s.holders.Group, nil }
	}
	d, err := Open(settings, a)
	succeed(t, err)
	defer d.Close()
	return work(d)
}

func (s *backedUpSigner) addKey(t *testing.T, id string) {
	t.Helper()
	text := fmt.Appendf(nil, "%s[[certificate]]\nfile = %q\nkey = %q\nuser_id = 'Example'\n", s.text(t), s.path("certificates/"+id+".asc"), id)
	succeed(t, os.WriteFile(s.path(setup.SignerFile), text, 0o600))
	succeed(t, s.command(t, func(d *Device) error { return d.Setup(t.Context(), SetupOptions{}) }, "first", "second"))
}

func (s *backedUpSigner) newest(t *testing.T) string {
	t.Helper()
	stored, err := hsmbackup.Dir(s.path("state/hsm-backup")).Newest()
	succeed(t, err)
	return stored.File
}

func (s *backedUpSigner) restore(t *testing.T, o RestoreOptions) (r Restored, err error) {
	t.Helper()
	err = s.command(t, func(d *Device) error { r, err = d.Restore(t.Context(), o); return err }, "second", "third")
	return r, err
}

func (s *backedUpSigner) recorded(t *testing.T) signingkey.Restore {
	t.Helper()
	r, err := signingkey.State(s.path("state/signer")).Restore()
	succeed(t, err)
	return r
}

// expectRestored checks that the device of the settings matches them, and that monitors are told.
func (s *backedUpSigner) expectRestored(t *testing.T, to listening) {
	t.Helper()
	succeed(t, s.command(t, func(d *Device) error {
		list, err := d.Plan(t.Context(), SetupOptions{})
		if len(list) > 0 || d.Settings.NetHSM.URL != to.URL || d.Settings.NetHSM.Trust != to.Trust+","+s.first.Trust || exists(d.restoringFile()) {
			t.Errorf("settings %+v, differences %+v", d.Settings.NetHSM, list)
		}
		return err
	}, "first", "third"))
	if r := s.recorded(t); !r.Begun.IsZero() || !maps.Equal(r.Counts, map[string]uint64{"stable": to.Signatures()["releases~stable"]}) {
		t.Errorf("recorded %+v, and the device has %v", r, to.Signatures())
	}
}

func TestABackupFromBeforeARotationIsRestoredWithTodaysPassphrases(t *testing.T) {
	t.Parallel()
	s, spare := newBackedUpSigner(t), listen(t, nethsmtest.New())
	spare.File = s.newest(t)
	succeed(t, s.command(t, func(d *Device) error { return d.Rotate(t.Context()) }, "first", "second"))
	before := s.newest(t)
	r, err := s.restore(t, spare.RestoreOptions)
	if err != nil || !r.Moved || !slices.Equal(r.Keys, []string{"stable"}) {
		t.Fatalf("got %+v, %v", r, err)
	}
	s.expectRestored(t, spare)
	if !strings.Contains(s.text(t), "# in the rack") || s.newest(t) == before {
		t.Errorf("the comment is lost, or there is no new backup:\n%s", s.text(t))
	}
	// After a restart it has the TLS certificate of the lost device.
	restarted := listen(t, spare.Server)
	succeed(t, os.WriteFile(s.path(setup.SignerFile), []byte(strings.Replace(s.text(t), spare.URL, restarted.URL, 1)), 0o600))
	succeed(t, s.command(t, func(d *Device) error { _, err := d.Backup(t.Context(), BackupOptions{}); return err }))
}

func TestBadInputOfARestoreChangesNeitherDeviceNorSettings(t *testing.T) {
	t.Parallel()
	s := newBackedUpSigner(t)
	whole, err := os.ReadFile(s.newest(t))
	truncated := filepath.Join(t.TempDir(), "truncated.bkp")
	succeed(t, err, os.WriteFile(truncated, whole[:len(whole)-30], 0o600))
	used, err := nethsmtest.Provisioned(nethsmtest.Setup{Keys: []nethsmtest.Key{{ID: "other"}}})
	succeed(t, err)
	settings, spare, old := s.text(t), listen(t, nethsmtest.New()), listen(t, nethsmtest.New(nethsmtest.WithVersion("3.1")))
	for expected, o := range map[string]RestoreOptions{
		"is in use":                       listen(t, used).RestoreOptions,
		s.first.URL + " is in use":        {},
		"truncated":                       {File: truncated, URL: spare.URL, Trust: spare.Trust},
		"not a backup of a NetHSM":        {File: s.path(setup.SignerFile), URL: spare.URL, Trust: spare.Trust},
		"another backup passphrase":       {File: newBackedUpSigner(t).newest(t), URL: spare.URL, Trust: spare.Trust},
		"the device shows " + spare.Trust: {URL: spare.URL, Trust: old.Trust},
		nethsm.ErrNewerBackup.Error():     old.RestoreOptions,
	} {
		if _, err := s.restore(t, o); err == nil || !strings.Contains(err.Error(), expected) || len(failure.Advice(err)) == 0 {
			t.Errorf("got %v, advice %q, expected %q", err, failure.Advice(err), expected)
		}
	}
	err = s.command(t, func(d *Device) error { _, err := d.Restore(t.Context(), spare.RestoreOptions); return err }, "first")
	if !errors.Is(err, sealed.ErrTooFewShares) {
		t.Errorf("with one share: %v", err)
	}
	dry := spare.RestoreOptions
	dry.DryRun = true
	_, err = s.restore(t, dry)
	succeed(t, err)
	if r := s.recorded(t); !r.Begun.IsZero() || !r.Finished.IsZero() || s.text(t) != settings || len(used.Signatures()) != 1 || len(spare.Signatures()) != 0 {
		t.Errorf("recorded %+v, keys %v and %v, settings:\n%s", r, used.Signatures(), spare.Signatures(), s.text(t))
	}
	if _, err := os.Stat(s.path("private/hsm/restoring.json")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a restore is unfinished: %v", err)
	}
}

func TestARestoreNamesTheKeyThatAnOldBackupLacksAndDoesNotReplaceIt(t *testing.T) {
	t.Parallel()
	s, spare := newBackedUpSigner(t, nethsmtest.WithVersion("3.1")), listen(t, nethsmtest.New())
	spare.File = s.newest(t)
	s.addKey(t, "testing")
	r, err := s.restore(t, spare.RestoreOptions)
	if err == nil || !strings.Contains(err.Error(), "restored, but the HSM does not have key testing") || !r.Moved || len(spare.Signatures()) != 1 {
		t.Errorf("got %+v, %v, keys %v", r, err, spare.Signatures())
	}
	if len(s.warned) != 2 || !strings.Contains(s.warned[0], "key testing") || !strings.Contains(s.warned[1], "may lack keys") {
		t.Errorf("warned %q", s.warned)
	}
}

func TestABackupNeedsNoSharesAndCountsOnlyIfItIsComplete(t *testing.T) {
	t.Parallel()
	s := newBackedUpSigner(t)
	// The timer's user has a copy of one passphrase, and nothing else that is private.
	passphrase := filepath.Join(t.TempDir(), "passphrase")
	succeed(t, os.Rename(s.path("private/hsm-backup/passphrase"), passphrase), os.RemoveAll(s.path("private")))
	backUp := func(d *Device) error {
		_, err := d.Backup(t.Context(), BackupOptions{Passphrase: passphrase, Keep: 1})
		return err
	}
	succeed(t, s.command(t, backUp))
	good := s.newest(t)
	s.first.SetFault(func(*http.Request) *nethsmtest.Fault { return &nethsmtest.Fault{CutAnswer: true} })
	if err := s.command(t, backUp); err == nil || !strings.Contains(err.Error(), "truncated") || s.newest(t) != good {
		t.Errorf("got %v, and the newest backup %s, expected %s", err, s.newest(t), good)
	}
	b, err := hsmbackup.Read(good)
	if err != nil || b.Device == "" || b.URL != s.first.URL || !slices.Equal(b.Keys, []string{"stable"}) {
		t.Errorf("got %+v, %v", b.Description, err)
	}
}

func TestAnOlderPassphraseIsTriedWhateverTheDeviceSaysOfAWrongOne(t *testing.T) {
	t.Parallel()
	s, spare := newBackedUpSigner(t), listen(t, nethsmtest.New())
	spare.File = s.newest(t)
	succeed(t, s.command(t, func(d *Device) error { return d.Rotate(t.Context()) }, "first", "second"))
	var tries atomic.Int32
	spare.SetFault(func(r *http.Request) *nethsmtest.Fault {
		if strings.HasSuffix(r.URL.Path, "/restore") && slices.Contains([]int32{1, 2, 3}, tries.Add(1)) {
			return &nethsmtest.Fault{Status: http.StatusBadRequest, Message: "Other words."}
		}
		return nil
	})
	if _, err := s.restore(t, spare.RestoreOptions); !errors.Is(err, nethsm.ErrBadBackup) || !s.recorded(t).Begun.IsZero() {
		t.Errorf("got %v and recorded %+v, expected the device's refusal of both passphrases", err, s.recorded(t))
	}
	_, err := s.restore(t, spare.RestoreOptions)
	succeed(t, err)
	s.expectRestored(t, spare)
}

func TestARestoreNamesTheUsersThatTheBackupBringsBack(t *testing.T) {
	t.Parallel()
	s, spare, ctx := newBackedUpSigner(t), listen(t, nethsmtest.New()), t.Context()
	succeed(t, s.command(t, func(d *Device) error {
		admin, err := d.Admin(ctx)
		succeed(t, err)
		succeed(t, admin.AddUser(ctx, "former", "former", nethsm.Administrator, "known to one who has left"))
		stored, err := d.Backup(ctx, BackupOptions{})
		spare.File = stored.File
		return errors.Join(err, d.Setup(ctx, SetupOptions{RemoveUsers: []string{"former"}}))
	}, "first", "second"))
	if _, err := s.restore(t, spare.RestoreOptions); err != nil || !strings.Contains(strings.Join(s.warned, "\n"), "passphrases stay: former;") {
		t.Errorf("got %v and the warnings %q, expected one about the user", err, s.warned)
	}
}

func TestARehearsalChecksTheKeysLocksTheSpareAndLeavesTheSignerAlone(t *testing.T) {
	t.Parallel()
	s := newBackedUpSigner(t)
	old := s.newest(t)
	s.addKey(t, "testing")
	settings, newest := s.text(t), s.newest(t)
	rehearse := func(o RestoreOptions) (r Restored, err error) {
		err = s.command(t, func(d *Device) error { r, err = d.Rehearse(t.Context(), o); return err }, "first", "third")
		return r, err
	}
	good, lacking := listen(t, nethsmtest.New()), listen(t, nethsmtest.New())
	if r, err := rehearse(good.RestoreOptions); err != nil || !slices.Equal(r.Keys, []string{"stable", "testing"}) || !strings.Contains(s.warned[0], "factory state") {
		t.Errorf("got %+v, %v and the warnings %q", r, err, s.warned)
	}
	lacking.File = old
	for _, c := range []struct {
		RestoreOptions

		expected string
	}{
		{RestoreOptions{}, "requires --url"},
		{s.first.RestoreOptions, "is in use"},
		{good.RestoreOptions, `state "Locked"`},
		{lacking.RestoreOptions, "does not have key testing"},
		{lacking.RestoreOptions, `state "Locked"`},
	} {
		if _, err := rehearse(c.RestoreOptions); err == nil || !strings.Contains(err.Error(), c.expected) {
			t.Errorf("got %v, expected %q", err, c.expected)
		}
	}
	if r := s.recorded(t); !r.Begun.IsZero() || !r.Finished.IsZero() || s.text(t) != settings || s.newest(t) != newest {
		t.Errorf("recorded %+v, newest backup %s, settings:\n%s", r, s.newest(t), s.text(t))
	}
}

func TestARestoreThatThePersonInterruptsSaysWhetherItHasBegun(t *testing.T) {
	t.Parallel()
	s, spare := newBackedUpSigner(t), listen(t, nethsmtest.New())
	for _, c := range [][2]string{{"/state", "nothing was changed"}, {"/unlock", "unfinished"}, {"/state", "unfinished"}} {
		ctx, interrupt := context.WithCancel(t.Context())
		spare.SetFault(func(r *http.Request) *nethsmtest.Fault {
			if !strings.HasSuffix(r.URL.Path, c[0]) {
				return nil
			}
			interrupt()
			return &nethsmtest.Fault{Drop: true}
		})
		err := s.command(t, func(d *Device) error { _, err := d.Restore(ctx, spare.RestoreOptions); return err }, "first", "second")
		if advice := failure.Advice(err); !errors.Is(err, context.Canceled) || len(advice) != 1 || !strings.Contains(advice[0], c[1]) {
			t.Errorf("at %s: got %v and the advice %q, expected %q", c[0], err, advice, c[1])
		}
	}
}

func TestAnUnfinishedRestoreIsContinuedOnNoOtherDevice(t *testing.T) {
	t.Parallel()
	s, spare := newBackedUpSigner(t), listen(t, nethsmtest.New())
	spare.SetFault(func(r *http.Request) *nethsmtest.Fault {
		if strings.HasSuffix(r.URL.Path, "/unlock") {
			return &nethsmtest.Fault{Status: http.StatusInternalServerError}
		}
		return nil
	})
	if _, err := s.restore(t, spare.RestoreOptions); !slices.Contains(failure.Advice(err), unfinishedAdvice) {
		t.Fatalf("got %v, want an unfinished restore", err)
	}
	if _, err := s.restore(t, s.first.RestoreOptions); err == nil || !strings.Contains(err.Error(), "is in use") {
		t.Fatalf("on the signer's own device: got %v, want a refusal", err)
	}
	spare.SetFault(nil)
	_, err := s.restore(t, RestoreOptions{})
	succeed(t, err)
	s.expectRestored(t, spare)
}
