package hsmadmin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// exposure records which server has seen the passphrases of a new installation. Until the
// first key exists, the user may correct the device's address or TLS fingerprint. The
// server that responded before the correction knows the passphrases, so the corrected
// device must get new ones. But it may be the same device, partly set up, so the old
// passphrases are kept for logging in.
type exposure struct {
	// URL and Trust name the only device that has seen the newest passphrases.
	URL   string `json:"url"`
	Trust string `json:"trust"`
	// Renewed is true if the passphrases were replaced. The device may still have the old
	// ones.
	Renewed bool `json:"renewed,omitzero"`
	// Former holds the replaced passphrases that were in plain files, newest first. The
	// sealed file, the encrypted store of the administrative passphrases, keeps its old
	// passphrases itself.
	Former map[Kind][]string `json:"former,omitempty"`
}

func (d *Device) exposureFile() string { return d.place.Private("hsm", "exposure.json") }

func (d *Device) loadExposure() error {
	d.exposure = exposure{Former: map[Kind][]string{}}
	if !exists(d.exposureFile()) {
		return nil
	}
	data, err := config.ReadSecretFile(d.exposureFile())
	if err != nil {
		return err
	}
	if json.Unmarshal(data, &d.exposure) != nil { // The decoder's error may quote a passphrase.
		return fmt.Errorf("%s is damaged; delete it, and run the command again", d.exposureFile())
	}
	return nil
}

func (d *Device) saveExposure() error {
	data, err := json.Marshal(d.exposure, json.Deterministic(true))
	if err != nil {
		return errors.New("storing the former passphrases of the HSM: one of them is not UTF-8") // err may quote it
	}
	return writePrivate(d.exposureFile(), string(data)+"\n")
}

// renewIfExposed replaces the generated passphrases if a server with another address or TLS
// key may have seen them. Call it before sending any passphrase to the device of a new
// installation.
func (d *Device) renewIfExposed(ctx context.Context) error {
	if err := d.loadExposure(); err != nil {
		return err
	}
	configured := d.Settings.NetHSM
	if d.exposure.URL == configured.URL && d.exposure.Trust == configured.Trust {
		return nil
	}
	// A server that does not respond sees no passphrase, so do not record its address:
	// correcting it must not replace anything.
	state, err := d.state(ctx)
	if err != nil {
		return err
	}
	// Earlier versions did not record the address, so also look for the files that an
	// earlier setup has left.
	exposed := d.exposure.URL != "" || exists(d.place.HSMBackupDue()) || exists(d.place.HSMDeviceID())
	if exists(d.place.HSMAdmin()) { // only the software HSM has this file, and its address cannot be corrected
		exposed = false
	}
	if exposed {
		if err := d.renewExposed(ctx); err != nil {
			return fmt.Errorf("replacing the passphrases that another address may have seen: %w", err)
		}
	}
	// From now on, the configured device counts as having seen the passphrases.
	d.exposure.URL = configured.URL
	d.exposure.Trust = configured.Trust
	if err := d.saveExposure(); err != nil || !exposed {
		return err
	}
	return d.checkChosenPassphrases(state)
}

// renewExposed replaces the generated passphrases that are stored on this machine. It does
// not contact the device. The [survey] that follows compares the device with the settings,
// and plans to set the new passphrases on it.
func (d *Device) renewExposed(ctx context.Context) error {
	if d.isSealed() {
		v, err := d.openVault(ctx)
		if err != nil {
			return err
		}
		v.Generations = slices.Insert(v.Generations, 0, newGeneration())
		if err := v.save(d.place.HSMSecrets()); err != nil {
			return err
		}
		d.access.Hint("%s has new passphrases; the shares stay valid, but replace all copies of the file", d.place.HSMSecrets())
	}

	// Save the passphrases of the plain files before overwriting these files, because the
	// device may still have them.
	d.exposure.Renewed = true
	if err := d.keepFormer(NamespaceAdmin, d.place.HSMNamespaceAdmin()); err != nil {
		return err
	}
	if err := d.keepFormer(Backup, d.place.HSMBackupPassphrase()); err != nil {
		return err
	}
	if err := d.saveExposure(); err != nil {
		return err
	}
	// The old passphrases of the signer and the backup user need not be kept, because
	// administrators can set new ones without them.
	for _, file := range []string{d.place.HSMNamespaceAdmin(), d.place.HSMBackupPassphrase(), d.Settings.OperatorPassphrase(), d.place.HSMBackupUser()} {
		if !exists(file) {
			continue
		}
		if err := writePrivate(file, rand.Text()+"\n"); err != nil {
			return err
		}
	}
	d.access.Warn("generated new passphrases, because another address or TLS key may have seen the earlier ones")
	return d.clearExpectedID()
}

// keepFormer adds the passphrase in file, which is about to be replaced, to the former
// passphrases of kind.
func (d *Device) keepFormer(kind Kind, file string) error {
	if !exists(file) {
		return nil
	}
	text, err := config.ReadPassphraseFile(file)
	if err != nil {
		return err
	}
	d.exposure.Former[kind] = slices.Concat(input.NetHSMPassphrase(text), d.exposure.Former[kind])
	return nil
}

// clearExpectedID deletes the device ID that the earlier address reported, unless a
// certificate shows that a key was already created.
func (d *Device) clearExpectedID() error {
	certificates, err := os.ReadDir(d.place.Public("certificates"))
	if osfile.IgnoreMissing(err) != nil || len(certificates) > 0 {
		return err
	}
	return removeDurably(d.place.HSMDeviceID())
}

// checkChosenPassphrases warns that the passphrases that the user chose may be exposed,
// since only the user can replace them. It does nothing if the passphrases are or will be
// sealed, because sealed passphrases are generated. If an unprovisioned device would get
// passphrases from files, it returns an error instead of the warning. The new address is
// already recorded by then, so the next run continues.
func (d *Device) checkChosenPassphrases(state string) error {
	if d.isSealed() || d.access.Holders != nil {
		return nil
	}
	const seen = "the earlier address may have seen the administrator, unlock and backup passphrases that you entered"
	switch {
	case state != unprovisioned:
		d.access.Warn(seen + "; reprosign hsm setup with --holder and --threshold replaces and seals them")
	// The user named no passphrase file.
	case d.access.Files[Admin]+d.access.Files[Unlock]+d.access.Files[Backup] == "":
		d.access.Warn(seen + "; choose new passphrases now")
	default:
		return failure.Advise(failure.Usagef(seen), "write new passphrases into their files, and run the command again")
	}
	return nil
}

// planUnfinishedNamespace plans to delete and recreate the namespace's administrator, if
// the passphrases were renewed and the namespace was never added. That user cannot log in
// yet, so there is no way to test whether it has a former passphrase.
func (s *survey) planUnfinishedNamespace(context.Context) error {
	user := s.Wanted.NamespaceAdmin
	if s.exposure.Renewed && !s.hasNamespace && s.hasUser(user) {
		s.addChangeAs(s.Admin, "user "+user+" may have a former passphrase", "remove user "+user+", to add it again",
			func(ctx context.Context, c *nethsm.Admin) error { return c.DeleteUser(ctx, user) })
	}
	return nil
}

// planFormerPassphrases plans to replace the exposed passphrases that a partly prepared
// device may still have, and warns about unknown users on that device. It covers only the
// passphrases in plain files; [survey.compareSealedPassphrases] covers the sealed ones.
func (s *survey) planFormerPassphrases(ctx context.Context) error {
	if !s.exposure.Renewed || s.isNew {
		return nil
	}
	if err := s.warnOfOtherUsers(ctx); err != nil { // anyone who knew the passphrases may have added a user
		return err
	}
	if s.sealsNow || s.isSealed() {
		return nil
	}
	user := s.Wanted.NamespaceAdmin
	// s.accepted[user] is the passphrase with which the survey has logged in.
	if slices.Contains(s.exposure.Former[NamespaceAdmin], s.accepted[user]) {
		s.addChangeAs(s.NamespaceAdmin, "user "+user+" has a former passphrase", "give user "+user+" a new passphrase", s.renewNamespaceAdmin)
	}
	if len(s.exposure.Former[Backup]) > 0 && exists(s.place.HSMBackupPassphrase()) {
		s.addChangeAs(s.Admin, "the HSM may have a former backup passphrase", "give the HSM the new backup passphrase", s.renewBackupPassphrase)
	}
	return nil
}

func (d *Device) renewNamespaceAdmin(ctx context.Context, admin *nethsm.Admin) error {
	candidates, err := d.readPassphrase(ctx, NamespaceAdmin, false)
	if err != nil {
		return err
	}
	delete(d.accepted, d.Wanted.NamespaceAdmin) // if the response is lost, either passphrase may be valid
	return admin.SetUserPassphrase(ctx, d.Wanted.NamespaceAdmin, candidates[0])
}

// renewBackupPassphrase gives the device the new backup passphrase. If the device has a
// backup passphrase that is unknown here, that passphrase stays, and the generated file is
// deleted.
func (d *Device) renewBackupPassphrase(ctx context.Context, admin *nethsm.Admin) error {
	candidates, err := d.readPassphrase(ctx, Backup, false)
	if err != nil {
		return err
	}
	// Setting the passphrase requires the current one, which is "" if the device has none.
	possible := slices.Concat(d.exposure.Former[Backup], candidates, []string{""})
	_, err = tryEach(ctx, possible, nethsm.ErrWrongPassphrase, func(current string) error { return admin.SetBackupPassphrase(ctx, current, candidates[0]) })
	if !errors.Is(err, nethsm.ErrWrongPassphrase) {
		return err
	}
	// The device already has a backup passphrase that its owner set, so the generated file
	// applied only to the earlier address.
	delete(d.given, Backup)
	return removeDurably(d.place.HSMBackupPassphrase())
}
