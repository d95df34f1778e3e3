package hsm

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
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/secrettext"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// exposure says who has seen the passphrases of a new installation. A person may correct the address
// or the TLS fingerprint of the device until there is a key. Whoever has answered before then knows
// the passphrases, so the corrected device must get others. But it may be the same device, partly set
// up, so the old passphrases must still log in.
type exposure struct {
	// URL and Trust name the only device that has seen the newest passphrases.
	URL   string `json:"url"`
	Trust string `json:"trust"`
	// Renewed says that the passphrases were replaced, and that the device may still have old ones.
	Renewed bool `json:"renewed,omitzero"`
	// Former are the replaced passphrases that were in plain files, the newest first. A sealed file keeps its own.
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

// renewIfExposed is called before the device of a new installation gets any passphrase. It replaces
// the passphrases if another address or TLS key has seen them.
func (d *Device) renewIfExposed(ctx context.Context) error {
	if err := d.loadExposure(); err != nil {
		return err
	}
	now := d.Settings.NetHSM
	if d.exposure.URL == now.URL && d.exposure.Trust == now.Trust {
		return nil
	}
	// An address that does not answer sees nothing, so correcting it must not replace anything.
	state, err := d.state(ctx)
	if err != nil {
		return err
	}
	// Earlier versions have not recorded the address.
	exposed := d.exposure.URL != "" || exists(d.place.HSMBackupDue()) || exists(d.place.HSMDeviceID())
	if exists(d.place.HSMAdmin()) { // The software HSM cannot be corrected.
		exposed = false
	}
	if exposed {
		if err := d.renewExposed(ctx); err != nil {
			return fmt.Errorf("replacing the passphrases that another address may have seen: %w", err)
		}
	}
	d.exposure.URL = now.URL
	d.exposure.Trust = now.Trust
	if err := d.saveExposure(); err != nil || !exposed {
		return err
	}
	return d.checkChosenPassphrases(state)
}

// renewExposed replaces the generated passphrases on this machine. The survey then gives them to the device.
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
	// Administrators can set the passphrases of the signer and the backup user without the old ones.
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

// keepFormer notes the passphrase in a file that is about to be replaced.
func (d *Device) keepFormer(kind Kind, file string) error {
	if !exists(file) {
		return nil
	}
	text, err := config.ReadPassphraseFile(file)
	if err != nil {
		return err
	}
	d.exposure.Former[kind] = slices.Concat(secrettext.ForNetHSM(text), d.exposure.Former[kind])
	return nil
}

// clearExpectedID drops the id that the earlier address has reported, unless that device has a key of ours.
func (d *Device) clearExpectedID() error {
	certificates, err := os.ReadDir(d.place.Public("certificates"))
	if osfile.IgnoreMissing(err) != nil || len(certificates) > 0 {
		return err
	}
	return removeDurably(d.place.HSMDeviceID())
}

// checkChosenPassphrases is about the passphrases that a person has chosen, which only that person can
// replace. It stops the command once if a new device would be provisioned with the content of a file.
func (d *Device) checkChosenPassphrases(state string) error {
	if d.isSealed() || d.access.Holders != nil {
		return nil
	}
	const seen = "the earlier address may have seen the administrator, unlock and backup passphrases that you entered"
	switch {
	case state != unprovisioned:
		d.access.Warn(seen + "; reprosign hsm setup with --holder and --threshold replaces and seals them")
	case d.access.Files[Admin]+d.access.Files[Unlock]+d.access.Files[Backup] == "":
		d.access.Warn(seen + "; choose new passphrases now")
	default:
		return failure.Advise(failure.Usagef(seen), "write new passphrases into their files, and run the command again")
	}
	return nil
}

// planUnfinishedNamespace notes an administrator whose namespace was never added. That user cannot log
// in yet, so nobody can tell whether it has a former passphrase.
func (s *survey) planUnfinishedNamespace(context.Context) error {
	user := s.Wanted.NamespaceAdmin
	if s.exposure.Renewed && !s.hasNamespace && s.hasUser(user) {
		s.addChangeAs(s.Admin, "user "+user+" may have a former passphrase", "remove user "+user+", to add it again",
			func(ctx context.Context, c *nethsm.Admin) error { return c.DeleteUser(ctx, user) })
	}
	return nil
}

// planFormerPassphrases notes what a partly prepared device has from before the passphrases were
// renewed. [survey.compareSealedPassphrases] does that for sealed passphrases.
func (s *survey) planFormerPassphrases(ctx context.Context) error {
	if !s.exposure.Renewed || s.isNew {
		return nil
	}
	if err := s.warnOfOtherUsers(ctx); err != nil { // Whoever knew the passphrases may have added one.
		return err
	}
	if s.sealsNow || s.isSealed() {
		return nil
	}
	user := s.Wanted.NamespaceAdmin
	if slices.Contains(s.exposure.Former[NamespaceAdmin], s.accepted[user]) {
		s.addChangeAs(s.NamespaceAdmin, "user "+user+" has a former passphrase", "give user "+user+" a new passphrase", s.renewNamespaceAdmin)
	}
	if len(s.exposure.Former[Backup]) > 0 && exists(s.place.HSMBackupPassphrase()) {
		s.addChangeAs(s.Admin, "the HSM may have a former backup passphrase", "give the HSM the new backup passphrase", s.renewBackupPassphrase)
	}
	return nil
}

func (d *Device) renewNamespaceAdmin(ctx context.Context, inside *nethsm.Admin) error {
	given, err := d.readPassphrase(ctx, NamespaceAdmin, false)
	if err != nil {
		return err
	}
	delete(d.accepted, d.Wanted.NamespaceAdmin) // If the answer is lost, either passphrase may be right.
	return inside.SetUserPassphrase(ctx, d.Wanted.NamespaceAdmin, given[0])
}

func (d *Device) renewBackupPassphrase(ctx context.Context, admin *nethsm.Admin) error {
	given, err := d.readPassphrase(ctx, Backup, false)
	if err != nil {
		return err
	}
	possible := slices.Concat(d.exposure.Former[Backup], given, []string{""})
	_, err = tryEach(ctx, possible, nethsm.ErrWrongPassphrase, func(current string) error { return admin.SetBackupPassphrase(ctx, current, given[0]) })
	if !errors.Is(err, nethsm.ErrWrongPassphrase) {
		return err
	}
	// The device has its owner's backup passphrase, so the file was of use only for the earlier address.
	delete(d.given, Backup)
	return removeDurably(d.place.HSMBackupPassphrase())
}
