package hsmadmin_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/keys/sealed/sealedtest"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/hsmadmin"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

func (s *fixture) rotate(flags ...func(*hsmadmin.Access)) error {
	return s.command(func(d *hsmadmin.Device) error { return d.Rotate(s.Context()) }, flags...)
}

func (s *fixture) client(user, passphrase string) *nethsm.Admin {
	c, err := nethsm.OpenAdmin(s.config(user, passphrase))
	s.must(err)
	s.Cleanup(func() { s.must(c.Close()) })
	return c
}

func (s *fixture) logIn(user, passphrase string) error {
	_, err := s.client(user, strings.TrimSpace(passphrase)).ListKeys(s.Context())
	return err
}

// expectOnlyNewest fails unless the device has the newest sealed passphrases, and no file and no
// message has any sealed one.
func (s *fixture) expectOnlyNewest() {
	s.Helper()
	texts, ctx, newest := s.files(), s.Context(), map[hsmadmin.Kind]string{}
	texts["the output"] = strings.Join(s.output, "\n")
	delete(texts, "known")
	delete(texts, passphraseFile) // a legacy fixture has one passphrase for everything
	s.must(s.command(func(d *hsmadmin.Device) error {
		for _, kind := range []hsmadmin.Kind{hsmadmin.Unlock, hsmadmin.Backup, hsmadmin.Admin, hsmadmin.NamespaceAdmin} {
			list, err := d.Passphrases(ctx, kind)
			s.must(err)
			newest[kind] = list[0]
			for _, passphrase := range list {
				for name, text := range texts {
					// The backups of the soft HSM hide nothing.
					if strings.Contains(text, passphrase) && !strings.HasSuffix(name, ".bkp") {
						s.Errorf("%s has the %s passphrase", name, kind)
					}
				}
			}
		}
		return nil
	}))
	admin := s.client("admin", newest[hsmadmin.Admin])
	s.must(admin.SetUnlockPassphrase(ctx, newest[hsmadmin.Unlock], newest[hsmadmin.Unlock]), admin.SetBackupPassphrase(ctx, newest[hsmadmin.Backup], newest[hsmadmin.Backup]),
		s.logIn("releases~admin", newest[hsmadmin.NamespaceAdmin]))
}

func TestAnEarlierInstallationGetsBackupsAndLaterSealedPassphrases(t *testing.T) {
	t.Parallel()
	s := newLegacyFixture(t)
	s.must(s.command(func(d *hsmadmin.Device) error {
		_, err := d.Certify(t.Context(), setup.SigningKey{ID: "testing", UserID: "Example"}, time.Hour)
		return errors.Join(err, d.Finish(t.Context()))
	}))
	s.expectOutput("has no backup")
	s.write(setup.SignerFile, s.read(setup.SignerFile)+s.certificateTable("testing"))
	s.expectError(s.rotate(), "not sealed", "--holder")
	s.must(s.setup(hsmadmin.SetupOptions{}, s.withKnown))
	s.expectOutput("store copies elsewhere")

	s.write("typo", "not the unlock passphrase")
	s.expectError(s.setup(hsmadmin.SetupOptions{}, s.withHolders, s.withKnown, func(a *hsmadmin.Access) { a.Files[hsmadmin.Unlock] = s.path("typo") }), "another unlock passphrase")
	if _, err := os.Stat(s.path(sealedFile)); err == nil {
		t.Error("a wrong passphrase was sealed")
	}
	s.must(s.setup(hsmadmin.SetupOptions{}, s.withHolders, s.withKnown))
	s.expectOnlyNewest()
	s.expectError(s.logIn("admin", knownPassphrase), "401")
	s.expectComplete()
}

func TestABackupFromBeforeTheSealedFileIsRestoredWithAndWithoutIt(t *testing.T) {
	t.Parallel()
	s := newLegacyFixture(t)
	var o hsmadmin.RestoreOptions
	restore := func(d *hsmadmin.Device) error {
		s.replaceDevice()
		r, err := d.Restore(t.Context(), o)
		o.File = r.File
		return err
	}
	s.must(s.setup(hsmadmin.SetupOptions{}, s.withKnown))
	s.must(s.command(restore, s.withKnown))
	s.must(s.setup(hsmadmin.SetupOptions{}, s.withHolders, s.withKnown))
	s.must(s.rotate())
	s.must(s.command(restore))
	s.expectOnlyNewest()
	s.must(s.rotate())
	s.expectComplete()
}

func TestABackupPassphraseThatWasSetByHandStaysUntilItIsNamed(t *testing.T) {
	t.Parallel()
	s := newLegacyFixture(t)
	s.write("by hand", "set with another tool")
	s.must(s.client("admin", knownPassphrase).SetBackupPassphrase(t.Context(), "", s.read("by hand")), s.setup(hsmadmin.SetupOptions{}, s.withKnown))
	s.expectOutput("has a backup passphrase already")
	s.expectError(s.setup(hsmadmin.SetupOptions{}, s.withHolders, s.withKnown), "does not match any sealed passphrase", "--hsm-backup-passphrase")
	s.must(s.setup(hsmadmin.SetupOptions{}, func(a *hsmadmin.Access) { a.Files = map[hsmadmin.Kind]string{hsmadmin.Backup: s.path("by hand")} }))
	s.must(os.Remove(s.path("by hand")))
	s.expectOnlyNewest()
}

func TestARotationLeavesAnAdministratorWithNothing(t *testing.T) {
	t.Parallel()
	s := newSealedFixture(t)
	before, oldShares := s.files(), s.holders.Shares(t, s.path(sealedFile), "first", "second")
	s.asAdmin((*hsmadmin.Device).Admin, func(c *nethsm.Admin) error {
		return c.AddUser(t.Context(), "own", "own", nethsm.Administrator, knownPassphrase)
	})
	next := sealedtest.NewHolders(t, 2, "first", "third", "fourth")
	replace := func(a *hsmadmin.Access) {
		a.Holders = func(sealed.Group) (sealed.Group, error) { return next.Group, nil }
	}
	s.expectError(s.setup(hsmadmin.SetupOptions{}, replace), "sealed already", "hsm rotate")
	s.must(s.rotate(replace))
	s.expectOutput("other users, whose passphrases stay: own;")
	s.expectOutput("still open the earlier backups")
	old := s.holders
	s.holders = next
	s.expectOnlyNewest()
	s.expectError(s.setup(hsmadmin.SetupOptions{}, func(a *hsmadmin.Access) { a.Shares = oldShares }), "first.share", "second.share")
	s.expectError(s.logIn("releases~signer", before[passphraseFile]), "401")
	s.expectError(s.logIn("releasesBackup", before["private/hsm-backup/passphrase"]), "401")
	s.expectComplete()

	s.write(sealedFile, before[sealedFile])
	s.holders = old
	s.expectError(s.rotate(), "logging in to the HSM as admin", "from before a rotation")
}

func TestARotationTakesItsHoldersOnlyFromTheFileThatTheSharesOpen(t *testing.T) {
	t.Parallel()
	s := newSealedFixture(t)
	own, other := s.read(sealedFile), newSealedFixture(t).read(sealedFile)
	err := s.rotate(func(a *hsmadmin.Access) {
		s.write(sealedFile, other)
		a.Holders = func(old sealed.Group) (sealed.Group, error) {
			t.Errorf("got the holders %v of a file that no share opens", old)
			return old, nil
		}
	})
	s.expectError(err, "first.share")
	s.write(sealedFile, own)
	s.expectComplete()
}

func TestAnInterruptedRotationIsReportedAndRemembersItsHolders(t *testing.T) {
	t.Parallel()
	s, next := newSealedFixture(t), sealedtest.NewHolders(t, 2, "first", "third", "fourth")
	s.device.SetFault(nethsmtest.Full)
	s.expectError(s.rotate(func(a *hsmadmin.Access) {
		a.Holders = func(sealed.Group) (sealed.Group, error) { return next.Group, nil }
	}), "with the same shares")
	s.device.SetFault(nil)
	s.expectError(s.setup(hsmadmin.SetupOptions{}), "rotation was interrupted")
	s.expectOnlyNewest()
	s.must(s.command(func(d *hsmadmin.Device) error {
		r, err := d.Check(t.Context(), false)
		if !strings.Contains(fmt.Sprint(r), "rotation was interrupted") {
			t.Errorf("without shares, the check found %v, expected the rotation", r)
		}
		return err
	}))
	s.must(s.rotate())
	s.expectOutput("begun for 2 of first, third, fourth")
	s.holders = next
	s.expectComplete()
}

// systemd copies a credential when the signer starts, which is before the device is changed.
func TestASignerGoesOnWithItsCredentialWhateverBecomesOfANewPassphrase(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]nethsmtest.Fault{"request lost": {Drop: true}, "answer lost": {DropAnswer: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSealedFixture(t)
			s.edit("passphrase = ", "passphrase = 'credential:passphrase' # ")
			old := s.read(passphraseFile)
			s.device.SetFault(func(r *http.Request) *nethsmtest.Fault {
				if strings.HasSuffix(r.URL.Path, "~signer/passphrase") {
					return &fault
				}
				return nil
			})
			s.expectError(s.setup(hsmadmin.SetupOptions{}, withNewPassphrase), "no answer")
			s.expectOutput("restart the signer")
			s.expectOutput("credential is encrypted")
			credential := s.read(passphraseFile)
			s.expectSigning(credential)
			s.device.SetFault(nil)
			s.must(s.setup(hsmadmin.SetupOptions{}))
			s.expectSigning(credential)
			s.expectError(s.logIn("releases~signer", old), "401")
			s.expectComplete()
		})
	}
}

func TestARotationAsksForThePassphraseOfAnEncryptedCredentialBeforeAnyChange(t *testing.T) {
	t.Parallel()
	s := newSealedFixture(t)
	s.edit("passphrase = ", "passphrase = 'credential:passphrase' # ")
	old := strings.TrimSpace(s.read(passphraseFile))
	s.must(os.Remove(s.path(passphraseFile)))
	typing := func(text string) func(*hsmadmin.Access) {
		return func(a *hsmadmin.Access) {
			a.Read = func(context.Context, string, string, string, bool) ([]byte, error) { return []byte(text), nil }
		}
	}
	s.expectUnchanged(func() {
		s.expectError(s.rotate(), "nethsm.passphrase is required")
		s.expectError(s.rotate(typing(old)), "has this passphrase already")
		s.expectError(s.rotate(typing("short")), "passphrase")
	})
	s.must(s.rotate(typing(knownPassphrase)))
	s.expectOutput("put the new passphrase into its credential")
	s.expectSigning(knownPassphrase)
	if _, err := os.Stat(s.path(passphraseFile)); err == nil {
		t.Error("the passphrase is in a file")
	}
}

func TestAPassphraseFileThatTheDeviceRefusesIsReplacedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	s := newSealedFixture(t)
	s.write(passphraseFile, knownPassphrase)
	s.expectUnchanged(func() { s.expectError(s.rotate(), "first run reprosign hsm setup --new-signer-passphrase") })
	s.must(s.setup(hsmadmin.SetupOptions{}, withNewPassphrase))
	s.expectOutput("if further signers use this NetHSM, they cannot sign until they join again")
	s.expectError(s.logIn("releases~signer", knownPassphrase), "401")
	s.expectComplete()
}

func TestUnlockNeedsEnoughSharesAndOnlyIfTheDeviceIsLocked(t *testing.T) {
	t.Parallel()
	s := newSealedFixture(t)
	unlock := func(d *hsmadmin.Device) error { return d.Unlock(t.Context()) }
	one := func(a *hsmadmin.Access) { a.Shares.Files = a.Shares.Files[:1] }
	s.must(s.command(unlock, one))
	s.asAdmin((*hsmadmin.Device).Admin, func(c *nethsm.Admin) error { return c.Lock(t.Context()) })
	s.expectError(s.command(unlock, one), "second", "third")
	s.must(s.command(unlock))
	s.expectComplete()
}

func TestInTheImageEachChangeAndNothingElseRenewsTheSignersPassphrase(t *testing.T) {
	t.Parallel()
	s := newSealedFixture(t)
	old := s.read(passphraseFile)
	s.write("private/hsm/renew-signer-passphrase", "")
	s.expectUnchanged(func() { s.must(s.setup(hsmadmin.SetupOptions{})) })
	s.edit("[[certificate]]", s.certificateTable("further")+"[[certificate]]")
	s.must(s.setup(hsmadmin.SetupOptions{}))
	s.expectError(s.logIn("releases~signer", old), "401")
	s.expectComplete()
}
