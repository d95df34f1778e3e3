package hsmadmin_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/hsmadmin"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

func (s *fixture) expectPlan(o hsmadmin.SetupOptions, expected ...string) {
	s.Helper()
	var changes []string
	s.expectUnchanged(func() {
		s.must(s.command(func(d *hsmadmin.Device) error {
			list, err := d.Plan(s.Context(), o)
			for _, difference := range list {
				changes = append(changes, strings.ReplaceAll(difference.Change, s.dir+"/", ""))
			}
			return err
		}))
	})
	if !slices.Equal(changes, expected) {
		s.Errorf("the plan is %q, expected %q", changes, expected)
	}
}

func TestANewDeviceIsSetUpOnceAndNoAdministratorsPassphraseIsInAFile(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.expectPlan(hsmadmin.SetupOptions{}, "provision the HSM, with the user admin", "add namespace releases with its administrator releases~admin",
		"add operator releases~signer with the tag releases", "set up backups, with the user releasesBackup", "create key stable and certificates/stable.asc")
	s.must(s.setup(hsmadmin.SetupOptions{}, s.withHolders))
	s.expectOutput("backed up to")
	s.expectOnlyNewest()
	s.expectUnchanged(func() { s.must(s.setup(hsmadmin.SetupOptions{}, s.withHolders)) })
	s.expectComplete()
}

func TestSetupUndoesChangesByHand(t *testing.T) {
	t.Parallel()
	s, ctx := newSealedFixture(t), t.Context()
	s.asAdmin((*hsmadmin.Device).NamespaceAdmin, func(c *nethsm.Admin) error {
		return errors.Join(c.AddKeyTag(ctx, "stable", "other"), c.AddUserTag(ctx, "releases~signer", "more"), c.RemoveUserTag(ctx, "releases~signer", "releases"),
			c.AddUser(ctx, "releases~guest", "guest", nethsm.Operator, knownPassphrase))
	})
	s.asAdmin((*hsmadmin.Device).Admin, func(c *nethsm.Admin) error {
		return errors.Join(c.SetClock(ctx, time.Now().Add(time.Hour)), c.SetUserPassphrase(ctx, "releasesBackup", knownPassphrase))
	})
	s.edit("[nethsm]\n", "[nethsm]\nboot = 'unattended'\n")
	o := hsmadmin.SetupOptions{RemoveUsers: []string{"releases~guest"}}
	s.expectPlan(o, "remove user releases~guest", "set the clock", "switch to unattended boot", "give user releasesBackup a new passphrase",
		"give operator releases~signer the tag releases", "remove the tag other from key stable", "let the signer use key stable",
		"remove the tag more from operator releases~signer")
	s.must(s.setup(o))
	s.expectOutput("backed up to")
	s.expectComplete()
}

func TestAnotherTagIsAddedEverywhereBeforeTheOldOneIsRemoved(t *testing.T) {
	t.Parallel()
	s := newSealedFixture(t)
	s.edit("[nethsm]\n", "[nethsm]\ntag = 'packages'\n")
	s.expectPlan(hsmadmin.SetupOptions{}, "give operator releases~signer the tag packages", "give key stable the tag packages",
		"remove the tag releases from key stable", "remove the tag releases from operator releases~signer")
}

func TestFirmwareThatWouldCopyAKeyKeepsItsTags(t *testing.T) {
	t.Parallel()
	s := newSealedFixture(t, nethsmtest.WithVersion("2.2"))
	s.asAdmin((*hsmadmin.Device).NamespaceAdmin, func(c *nethsm.Admin) error { return c.AddKeyTag(t.Context(), "stable", "other") })
	s.expectUnchanged(func() { s.expectError(s.setup(hsmadmin.SetupOptions{}), "update the firmware") })
}

func TestAnIDThatOldFirmwareRefusesChangesNothing(t *testing.T) {
	t.Parallel()
	s := newSealedFixture(t, nethsmtest.WithVersion("2.2"))
	add := func(id string) error {
		return s.command(func(d *hsmadmin.Device) error {
			_, err := d.Certify(t.Context(), setup.SigningKey{ID: id, UserID: "Example"}, time.Hour)
			return err
		})
	}
	s.expectUnchanged(func() { s.expectError(add("stable.apt"), "3.1 or later") })
	s.must(add("testing"))
}

func TestAKeyThatLeavesTheSettingsStaysAndCanBeRetiredAndTakenBack(t *testing.T) {
	t.Parallel()
	s, retire := newSealedFixture(t), hsmadmin.SetupOptions{RetireKeys: []string{"stable"}}
	s.expectError(s.setup(retire), "remove its table")
	s.edit(s.certificateTable("stable"), "")
	s.expectUnchanged(func() { s.expectError(s.setup(hsmadmin.SetupOptions{}), "can use key stable", "--retire-key stable") })
	s.expectSigning(s.read(passphraseFile))
	s.must(s.setup(retire), s.setup(hsmadmin.SetupOptions{}))
	s.write(setup.SignerFile, s.read(setup.SignerFile)+s.certificateTable("stable"))
	s.expectPlan(hsmadmin.SetupOptions{}, "give key stable the tag releases", "remove the tag retired from key stable", "let the signer use key stable")
}

func TestALostCertificateIsWrittenAgainWithoutASignature(t *testing.T) {
	t.Parallel()
	s := newSealedFixture(t)
	certificate := s.read("certificates/stable.asc")
	s.must(os.Remove(s.path("certificates/stable.asc")), s.setup(hsmadmin.SetupOptions{}))
	if made := s.device.Signatures()["releases~stable"]; made != 2 || s.read("certificates/stable.asc") != certificate {
		t.Errorf("the certificate differs, or the key has made %d signatures, expected 2", made)
	}
}

func TestALostKeyIsNeverReplaced(t *testing.T) {
	t.Parallel()
	s := newSealedFixture(t)
	s.replaceDevice()
	s.expectUnchanged(func() { s.expectError(s.setup(hsmadmin.SetupOptions{}), "not the expected device", "hsm restore") })
	s.expectError(s.setup(hsmadmin.SetupOptions{NewDevice: true}), "does not have key stable of")
	s.must(os.Remove(s.path("certificates/stable.asc")))
	s.expectError(s.setup(hsmadmin.SetupOptions{}), "does not have key stable", "choose another id")
	s.expectError(s.command(func(d *hsmadmin.Device) error {
		_, err := d.Certify(t.Context(), setup.SigningKey{ID: "stable", UserID: "Example"}, time.Hour)
		return err
	}), "shows that the key existed")
	if keys := s.device.Signatures(); len(keys) > 0 {
		t.Errorf("the device has %v, expected no key", keys)
	}
}

func TestAnEarlierInstallationKnowsItsDeviceByItsCertificates(t *testing.T) {
	t.Parallel()
	s := newLegacyFixture(t)
	s.replaceDevice()
	s.expectUnchanged(func() {
		s.expectError(s.setup(hsmadmin.SetupOptions{}, s.withKnown), "not the expected device", "stable.asc")
	})
}

func TestAFileWithABlankLineLogsInHoweverItsPassphraseWasSet(t *testing.T) {
	t.Parallel()
	for how, passphrase := range map[string]string{"typed": knownPassphrase, "by an earlier version": knownPassphrase + "\r\n"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			s := newLegacyFixtureWith(t, passphrase, "\ufeff"+knownPassphrase+"\r\n\r\n")
			s.must(s.setup(hsmadmin.SetupOptions{}, s.withKnown), s.setup(hsmadmin.SetupOptions{}, s.withKnown, s.withHolders))
		})
	}
}

func TestBadInputIsRefusedWithItsReasonAndChangesNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		spoil  func(*fixture)
		reason string
	}{
		"locked": {func(s *fixture) {
			s.asAdmin((*hsmadmin.Device).Admin, func(c *nethsm.Admin) error { return c.Lock(s.Context()) })
		}, "reprosign hsm unlock"},
		"without store": {func(s *fixture) { s.device.LoseStore(true) }, "cannot reach its store"},
		"no answer": {func(s *fixture) {
			gone := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
			s.Cleanup(gone.Close)
			s.edit(s.url, gone.URL)
		}, "reprosign hsm restore"},
		"another device": {func(s *fixture) { s.write("hsm-device-id", "OTHER\n") }, `hsm-device-id has "OTHER"`},
		"readable":       {func(s *fixture) { s.must(os.Chmod(s.path(passphraseFile), 0o640)) }, "others can read it"},
		"outdated file":  {func(s *fixture) { s.write(passphraseFile, knownPassphrase) }, "--new-signer-passphrase"},
		"another type":   {func(s *fixture) { s.edit("user_id", "type = 'rsa4096'\nuser_id") }, "has the type ed25519"},
		"unknown type":   {func(s *fixture) { s.edit("user_id", "type = 'dsa'\nuser_id") }, `key type "dsa"`},
		"unknown boot":   {func(s *fixture) { s.edit("[nethsm]\n", "[nethsm]\nboot = 'on'\n") }, "nethsm.boot"},
		"administrator":  {func(s *fixture) { s.edit("~signer", "~admin") }, "NAMESPACE~signer"},
		"id with slash":  {func(s *fixture) { s.edit(`key = "stable"`, `key = "../stable"`) }, "../stable"},
		"no user id": {func(s *fixture) {
			s.edit("[[certificate]]", strings.Replace(s.certificateTable("new"), "user_id =", "#", 1)+"[[certificate]]")
		}, "set user_id"},
		"another key": {func(s *fixture) {
			s.write("certificates/stable.asc", newLegacyFixture(s.T).read("certificates/stable.asc"))
		}, "is not the key of"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSealedFixture(t)
			c.spoil(s)
			s.expectUnchanged(func() { s.expectError(s.setup(hsmadmin.SetupOptions{}), c.reason) })
		})
	}
}

func TestSetupContinuesWhenTheDeviceIsNoLongerFullAndWritesNoCertificateWithoutABackup(t *testing.T) {
	t.Parallel()
	s := newSealedFixture(t)
	s.write(setup.SignerFile, s.read(setup.SignerFile)+s.certificateTable("testing"))
	s.device.SetFault(nethsmtest.Full)
	s.expectError(s.setup(hsmadmin.SetupOptions{}), "full")
	s.device.SetFault(func(r *http.Request) *nethsmtest.Fault {
		return &nethsmtest.Fault{CutAnswer: strings.HasSuffix(r.URL.Path, "/backup")}
	})
	s.expectError(s.setup(hsmadmin.SetupOptions{}), "has no backup")
	s.expectPlan(hsmadmin.SetupOptions{}, "write certificates/testing.asc for key testing") // not before the key has a backup
	s.must(s.setup(hsmadmin.SetupOptions{}))
	s.expectOutput("backed up to")
	s.expectComplete()
}

func TestANewDeviceIsToldOfAttendedBoot(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.edit("[nethsm]\n", "[nethsm]\nboot = 'attended'\n")
	s.must(s.setup(hsmadmin.SetupOptions{}, s.withHolders))
	s.expectOutput("switch to attended boot") // the software HSM is not locked after a restart otherwise
	s.expectComplete()
}

func TestAChangeThatWasNotBackedUpIsADifference(t *testing.T) {
	t.Parallel()
	s := newSealedFixture(t)
	s.edit("[nethsm]\n", "[nethsm]\nboot = 'unattended'\n")
	s.must(s.command(func(d *hsmadmin.Device) error { return d.Prepare(t.Context()) }))
	s.expectPlan(hsmadmin.SetupOptions{}, "make a backup")
	s.must(s.setup(hsmadmin.SetupOptions{}))
	s.expectComplete()
}

func TestASecondChangeWaitsAndSaysWhy(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	s.must(s.command(func(first *hsmadmin.Device) error {
		s.must(first.Lock(ctx))
		s.expectUnchanged(func() {
			err := s.command(func(d *hsmadmin.Device) error { return d.Setup(ctx, hsmadmin.SetupOptions{}) }, s.withHolders, func(a *hsmadmin.Access) {
				a.Note = func(format string, _ ...any) { s.output = append(s.output, format); giveUp() }
			})
			s.expectError(err, "taking the lock")
		})
		return nil
	}))
	s.expectOutput("waiting for another reprosign command")
}

func TestAnOperatorOutsideOfNamespacesIsSetUpToo(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.edit("releases~signer", "signer")
	s.must(s.setup(hsmadmin.SetupOptions{}, s.withHolders), s.rotate())
	s.expectUnchanged(func() { s.must(s.setup(hsmadmin.SetupOptions{})) })
}

func TestAChangeThatWaitedForARestoreLeavesTheOldDeviceAlone(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.must(s.command(func(first *hsmadmin.Device) error {
		s.must(first.Lock(t.Context()))
		s.expectError(s.setup(hsmadmin.SetupOptions{}, s.withHolders, func(a *hsmadmin.Access) {
			a.Note = func(string, ...any) {
				s.edit(s.url, s.url+"/")
				first.Close()
			}
		}), "now names another device")
		return nil
	}))
}

// The device may create the key after the client has stopped waiting for its answer.
func TestSetupSaysThatTheDeviceIsBusyAndCreatesOneKeyLater(t *testing.T) {
	t.Parallel()
	for reason, fault := range map[string]nethsmtest.Fault{"status 503": {Status: http.StatusServiceUnavailable}, "no answer": {DropAnswer: true}} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			s := newFixture(t)
			s.device.SetFault(func(r *http.Request) *nethsmtest.Fault {
				if strings.HasSuffix(r.URL.Path, "/keys/generate") {
					return &fault
				}
				return nil
			})
			err := s.setup(hsmadmin.SetupOptions{}, s.withHolders)
			s.expectError(err, reason)
			if !errors.Is(err, key.ErrUnavailable) {
				t.Errorf("got %v, expected that the device is unavailable", err)
			}
			s.device.SetFault(nil)
			s.must(s.setup(hsmadmin.SetupOptions{}))
			s.expectOutput("backed up to")
			if keys := s.device.Signatures(); len(keys) != 1 {
				t.Errorf("the device has %v, expected one key", keys)
			}
			s.expectComplete()
		})
	}
}
