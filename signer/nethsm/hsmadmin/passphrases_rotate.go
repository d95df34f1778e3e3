package hsmadmin

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// Rotate replaces the NetHSM's secrets, for example after an administrator has left. It
// requires a sealed file: the encrypted file with the administrative passphrases, whose key
// is split into shares among several holders. It replaces these passphrases, those of the
// signer and of the backup user, and the shares. It only warns about other users of the
// device.
//
// The shares are replaced last. Until then the old shares open the sealed file, which holds
// the old and the new passphrases and the new holders. So the same people can run an
// interrupted rotation again.
func (d *Device) Rotate(ctx context.Context) error {
	if !d.isSealed() {
		return failure.Advise(errors.New("the HSM's passphrases are not sealed"),
			"reprosign hsm setup --new-signer-passphrase, with --holder and --threshold, replaces and seals them")
	}
	if err := d.Lock(ctx); err != nil {
		return err
	}
	// Use a survey only to read the device's namespaces and users. It logs in as the
	// administrator, which also opens the sealed file and sets d.vault.
	s := &survey{Device: d, asAdmin: true}
	if err := s.identify(ctx); err != nil {
		return err
	}
	if !s.hasNamespace || !s.hasUser(d.Wanted.Operator) || !s.hasUser(d.Wanted.BackupUser) {
		return failure.Advise(errors.New("the HSM is not completely set up"), "run reprosign hsm setup first")
	}
	holders, err := d.nextHolders()
	if err != nil {
		return err
	}
	if err := d.prepareRenewal(ctx); err != nil {
		return err
	}
	if err := d.warnOfOtherUsers(ctx); err != nil {
		return err
	}
	if err := d.rotate(ctx, holders); err != nil {
		return failure.Advise(err, "nothing is lost: run the same command again, with the same shares")
	}
	d.access.Sealed(d.place.HSMSecrets(), d.vault.File)
	d.access.Warn("the old passphrases still open the earlier backups, which contain the keys; when every holder has tested the new share, "+
		"delete the earlier backups in %s, and all copies of them", d.Settings.HSMBackups())
	return removeDurably(d.place.HSMRotating())
}

// warnOfOtherUsers prints a warning that lists the device's users that the settings do not
// account for. It ignores users in other namespaces.
func (d *Device) warnOfOtherUsers(ctx context.Context) error {
	admin, err := d.Admin(ctx)
	if err != nil {
		return err
	}
	users, err := admin.ListUsers(ctx)
	if err != nil {
		return err
	}
	w := d.Wanted
	others := slices.DeleteFunc(users, func(user string) bool {
		namespace := nethsm.Namespace(user)
		return namespace != "" && namespace != w.Namespace || slices.Contains([]string{administrator, w.NamespaceAdmin, w.Operator, w.BackupUser}, user)
	})
	slices.Sort(others)
	if len(others) > 0 {
		d.access.Warn("the HSM has other users, whose passphrases stay: %s; reprosign hsm setup --remove-user removes a user", strings.Join(others, ", "))
	}
	return nil
}

// nextHolders returns the holders of the new shares: those that the user named, or else
// those of an interrupted rotation, or else the current holders. d.vault must be open,
// because the file's list of holders is authenticated only by opening it.
func (d *Device) nextHolders() (sealed.Group, error) {
	holders := d.vault.File.Group
	if next := d.vault.Next; next != nil {
		holders = *next
		d.access.Note("continuing a rotation that was begun for %v", holders)
	}
	if d.access.Holders == nil {
		return holders, nil
	}
	return d.access.Holders(holders)
}

// rotate makes the changes of [Device.Rotate]. d.vault must be open.
func (d *Device) rotate(ctx context.Context, holders sealed.Group) error {
	// Log in before adding the new generation (set of passphrases). Afterwards the login
	// would try the new passphrase first, and the device blocks logins for a second after a
	// failure.
	if _, err := d.NamespaceAdmin(ctx); err != nil {
		return err
	}

	// Store the new passphrases and holders under the old shares before the device changes,
	// so that an interruption loses no passphrase.
	v, path := d.vault, d.place.HSMSecrets()
	v.Generations, v.Next = slices.Insert(v.Generations, 0, newGeneration()), &holders
	if err := v.save(path); err != nil {
		return err
	}
	if err := errors.Join(writePrivate(d.place.HSMRotating(), "A rotation is unfinished. Run reprosign hsm rotate.\n"), d.markBackupDue()); err != nil {
		return err
	}

	// Change the device: the administrative passphrases first, and then the backup user's.
	if err := d.applyNewestPassphrases(ctx); err != nil {
		return err
	}
	d.step("the HSM has new unlock, backup and administrator passphrases")
	admin, err := d.Admin(ctx)
	if err != nil {
		return err
	}
	if err := d.renewBackupUser(ctx, admin); err != nil {
		return err
	}
	// With this flag, Finish renews the signer's passphrase before it makes the backup.
	d.access.NewSignerPassphrase = true
	if err := d.Finish(ctx); err != nil {
		return err
	}

	// Resealing issues the new shares. The old shares do not open the new file.
	v.Next = nil
	return v.write(path, func(content []byte) error { return v.Reseal(content, holders) })
}
