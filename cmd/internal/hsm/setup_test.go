package hsm_test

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

	"github.com/reprosign/reprosign/cmd/internal/hsm"
	"github.com/reprosign/reprosign/internal/operate/setup"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

func (s *site) expectPlan(o hsm.SetupOptions, expected ...string) {
	s.Helper()
	var changes []string
	s.unchanged(func() {
		s.must(s.command(func(d *hsm.Device) error {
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
	s := newSite(t)
	s.expectPlan(hsm.SetupOptions{}, "provision the HSM, with the user admin", "add namespace releases with its administrator releases~admin",
		"add operator releases~signer with the tag releases", "set up backups, with the user releasesBackup", "create key stable and certificates/stable.asc")
	s.must(s.setup(hsm.SetupOptions{}, s.withHolders))
	s.expectSaid("backed up to")
	s.expectOnlyNewest()
	s.unchanged(func() { s.must(s.setup(hsm.SetupOptions{}, s.withHolders)) })
	s.expectComplete()
}

func TestSetupUndoesChangesByHand(t *testing.T) {
	t.Parallel()
	s, ctx := newSealedSite(t), t.Context()
	s.as((*hsm.Device).NamespaceAdmin, func(c *nethsm.Admin) error {
		return errors.Join(c.AddKeyTag(ctx, "stable", "other"), c.AddUserTag(ctx, "releases~signer", "more"), c.RemoveUserTag(ctx, "releases~signer", "releases"),
			c.AddUser(ctx, "releases~guest", "guest", nethsm.Operator, knownPassphrase))
	})
	s.as((*hsm.Device).Admin, func(c *nethsm.Admin) error {
		return errors.Join(c.SetClock(ctx, time.Now().Add(time.Hour)), c.SetUserPassphrase(ctx, "releasesBackup", knownPassphrase))
	})
	s.edit("[nethsm]\n", "[nethsm]\nboot = 'unattended'\n")
	o := hsm.SetupOptions{RemoveUsers: []string{"releases~guest"}}
	s.expectPlan(o, "remove user releases~guest", "set the clock", "switch to unattended boot", "give user releasesBackup a new passphrase",
		"give operator releases~signer the tag releases", "remove the tag other from key stable", "let the signer use key stable",
		"remove the tag more from operator releases~signer")
	s.must(s.setup(o))
	s.expectSaid("backed up to")
	s.expectComplete()
}

func TestAnotherTagIsAddedEverywhereBeforeTheOldOneIsRemoved(t *testing.T) {
	t.Parallel()
	s := newSealedSite(t)
	s.edit("[nethsm]\n", "[nethsm]\ntag = 'packages'\n")
	s.expectPlan(hsm.SetupOptions{}, "give operator releases~signer the tag packages", "give key stable the tag packages",
		"remove the tag releases from key stable", "remove the tag releases from operator releases~signer")
}

func TestFirmwareThatWouldCopyAKeyKeepsItsTags(t *testing.T) {
	t.Parallel()
	s := newSealedSite(t, nethsmtest.WithVersion("2.2"))
	s.as((*hsm.Device).NamespaceAdmin, func(c *nethsm.Admin) error { return c.AddKeyTag(t.Context(), "stable", "other") })
	s.unchanged(func() { s.refused(s.setup(hsm.SetupOptions{}), "update the firmware") })
}

func TestAnIDThatOldFirmwareRefusesChangesNothing(t *testing.T) {
	t.Parallel()
	s := newSealedSite(t, nethsmtest.WithVersion("2.2"))
	add := func(id string) error {
		return s.command(func(d *hsm.Device) error {
			_, err := d.Certify(t.Context(), setup.SigningKey{ID: id, UserID: "Example"}, time.Hour)
			return err
		})
	}
	s.unchanged(func() { s.refused(add("stable.apt"), "3.1 or later") })
	s.must(add("testing"))
}

func TestAKeyThatLeavesTheSettingsStaysAndCanBeRetiredAndTakenBack(t *testing.T) {
	t.Parallel()
	s, retire := newSealedSite(t), hsm.SetupOptions{RetireKeys: []string{"stable"}}
	s.refused(s.setup(retire), "remove its table")
	s.edit(s.table("stable"), "")
	s.unchanged(func() { s.refused(s.setup(hsm.SetupOptions{}), "can use key stable", "--retire-key stable") })
	s.expectSigning(s.read(passphraseFile))
	s.must(s.setup(retire), s.setup(hsm.SetupOptions{}))
	s.write(setup.SignerFile, s.read(setup.SignerFile)+s.table("stable"))
	s.expectPlan(hsm.SetupOptions{}, "give key stable the tag releases", "remove the tag retired from key stable", "let the signer use key stable")
}

func TestALostCertificateIsWrittenAgainWithoutASignature(t *testing.T) {
	t.Parallel()
	s := newSealedSite(t)
	certificate := s.read("certificates/stable.asc")
	s.must(os.Remove(s.path("certificates/stable.asc")), s.setup(hsm.SetupOptions{}))
	if made := s.device.Signatures()["releases~stable"]; made != 2 || s.read("certificates/stable.asc") != certificate {
		t.Errorf("the certificate differs, or the key has made %d signatures, expected 2", made)
	}
}

func TestALostKeyIsNeverReplaced(t *testing.T) {
	t.Parallel()
	s := newSealedSite(t)
	s.replaceDevice()
	s.unchanged(func() { s.refused(s.setup(hsm.SetupOptions{}), "not the expected device", "hsm restore") })
	s.refused(s.setup(hsm.SetupOptions{NewDevice: true}), "does not have key stable of")
	s.must(os.Remove(s.path("certificates/stable.asc")))
	s.refused(s.setup(hsm.SetupOptions{}), "does not have key stable", "choose another id")
	s.refused(s.command(func(d *hsm.Device) error {
		_, err := d.Certify(t.Context(), setup.SigningKey{ID: "stable", UserID: "Example"}, time.Hour)
		return err
	}), "shows that the key existed")
	if keys := s.device.Signatures(); len(keys) > 0 {
		t.Errorf("the device has %v, expected no key", keys)
	}
}

func TestAnEarlierInstallationKnowsItsDeviceByItsCertificates(t *testing.T) {
	t.Parallel()
	s := newEarlierSite(t)
	s.replaceDevice()
	s.unchanged(func() { s.refused(s.setup(hsm.SetupOptions{}, s.withKnown), "not the expected device", "stable.asc") })
}

func TestAFileWithABlankLineLogsInHoweverItsPassphraseWasSet(t *testing.T) {
	t.Parallel()
	for how, passphrase := range map[string]string{"typed": knownPassphrase, "by an earlier version": knownPassphrase + "\r\n"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			s := newEarlierSiteWith(t, passphrase, "\ufeff"+knownPassphrase+"\r\n\r\n")
			s.must(s.setup(hsm.SetupOptions{}, s.withKnown), s.setup(hsm.SetupOptions{}, s.withKnown, s.withHolders))
		})
	}
}

func TestBadInputIsRefusedWithItsReasonAndChangesNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		spoil  func(*site)
		reason string
	}{
		"locked":        {func(s *site) { s.as((*hsm.Device).Admin, func(c *nethsm.Admin) error { return c.Lock(s.Context()) }) }, "reprosign hsm unlock"},
		"without store": {func(s *site) { s.device.LoseStore(true) }, "cannot reach its store"},
		"no answer": {func(s *site) {
			gone := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
			s.Cleanup(gone.Close)
			s.edit(s.url, gone.URL)
		}, "reprosign hsm restore"},
		"another device": {func(s *site) { s.write("hsm-device-id", "OTHER\n") }, `hsm-device-id has "OTHER"`},
		"readable":       {func(s *site) { s.must(os.Chmod(s.path(passphraseFile), 0o640)) }, "others can read it"},
		"outdated file":  {func(s *site) { s.write(passphraseFile, knownPassphrase) }, "--new-signer-passphrase"},
		"another type":   {func(s *site) { s.edit("user_id", "type = 'rsa4096'\nuser_id") }, "has the type ed25519"},
		"unknown type":   {func(s *site) { s.edit("user_id", "type = 'dsa'\nuser_id") }, `key type "dsa"`},
		"unknown boot":   {func(s *site) { s.edit("[nethsm]\n", "[nethsm]\nboot = 'on'\n") }, "nethsm.boot"},
		"administrator":  {func(s *site) { s.edit("~signer", "~admin") }, "NAMESPACE~signer"},
		"id with slash":  {func(s *site) { s.edit(`key = "stable"`, `key = "../stable"`) }, "../stable"},
		"no user id": {func(s *site) {
			s.edit("[[certificate]]", strings.Replace(s.table("new"), "user_id =", "#", 1)+"[[certificate]]")
		}, "set user_id"},
		"another key": {func(s *site) {
			s.write("certificates/stable.asc", newEarlierSite(s.T).read("certificates/stable.asc"))
		}, "is not the key of"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSealedSite(t)
			c.spoil(s)
			s.unchanged(func() { s.refused(s.setup(hsm.SetupOptions{}), c.reason) })
		})
	}
}

func TestSetupContinuesWhenTheDeviceIsNoLongerFullAndWritesNoCertificateWithoutABackup(t *testing.T) {
	t.Parallel()
	s := newSealedSite(t)
	s.write(setup.SignerFile, s.read(setup.SignerFile)+s.table("testing"))
	s.device.SetFault(nethsmtest.Full)
	s.refused(s.setup(hsm.SetupOptions{}), "full")
	s.device.SetFault(func(r *http.Request) *nethsmtest.Fault {
		return &nethsmtest.Fault{CutAnswer: strings.HasSuffix(r.URL.Path, "/backup")}
	})
	s.refused(s.setup(hsm.SetupOptions{}), "has no backup")
	s.expectPlan(hsm.SetupOptions{}, "write certificates/testing.asc for key testing") // not before the key has a backup
	s.must(s.setup(hsm.SetupOptions{}))
	s.expectSaid("backed up to")
	s.expectComplete()
}

func TestANewDeviceIsToldOfAttendedBoot(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.edit("[nethsm]\n", "[nethsm]\nboot = 'attended'\n")
	s.must(s.setup(hsm.SetupOptions{}, s.withHolders))
	s.expectSaid("switch to attended boot") // the software HSM is not locked after a restart otherwise
	s.expectComplete()
}

func TestAChangeThatWasNotBackedUpIsADifference(t *testing.T) {
	t.Parallel()
	s := newSealedSite(t)
	s.edit("[nethsm]\n", "[nethsm]\nboot = 'unattended'\n")
	s.must(s.command(func(d *hsm.Device) error { return d.Prepare(t.Context()) }))
	s.expectPlan(hsm.SetupOptions{}, "make a backup")
	s.must(s.setup(hsm.SetupOptions{}))
	s.expectComplete()
}

func TestASecondChangeWaitsAndSaysWhy(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	s.must(s.command(func(first *hsm.Device) error {
		s.must(first.Lock(ctx))
		s.unchanged(func() {
			err := s.command(func(d *hsm.Device) error { return d.Setup(ctx, hsm.SetupOptions{}) }, s.withHolders, func(a *hsm.Access) {
				a.Note = func(format string, _ ...any) { s.said = append(s.said, format); giveUp() }
			})
			s.refused(err, "taking the lock")
		})
		return nil
	}))
	s.expectSaid("waiting for another reprosign command")
}

func TestAnOperatorOutsideOfNamespacesIsSetUpToo(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.edit("releases~signer", "signer")
	s.must(s.setup(hsm.SetupOptions{}, s.withHolders), s.rotate())
	s.unchanged(func() { s.must(s.setup(hsm.SetupOptions{})) })
}

func TestAChangeThatWaitedForARestoreLeavesTheOldDeviceAlone(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.must(s.command(func(first *hsm.Device) error {
		s.must(first.Lock(t.Context()))
		s.refused(s.setup(hsm.SetupOptions{}, s.withHolders, func(a *hsm.Access) {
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
			s := newSite(t)
			s.device.SetFault(func(r *http.Request) *nethsmtest.Fault {
				if strings.HasSuffix(r.URL.Path, "/keys/generate") {
					return &fault
				}
				return nil
			})
			err := s.setup(hsm.SetupOptions{}, s.withHolders)
			s.refused(err, reason)
			if !errors.Is(err, key.ErrUnavailable) {
				t.Errorf("got %v, expected that the device is unavailable", err)
			}
			s.device.SetFault(nil)
			s.must(s.setup(hsm.SetupOptions{}))
			s.expectSaid("backed up to")
			if keys := s.device.Signatures(); len(keys) != 1 {
				t.Errorf("the device has %v, expected one key", keys)
			}
			s.expectComplete()
		})
	}
}
