package hsmadmin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
)

// Lock takes a file lock that keeps other reprosign commands of this installation from
// changing the NetHSM or its passphrases until [Device.Close]. If another command holds the
// lock, Lock prints a note and waits. It then returns an error if the device's URL or TLS
// trust in the settings has changed in the meantime. Calling Lock again does nothing.
func (d *Device) Lock(ctx context.Context) error {
	if d.lock != nil {
		return nil
	}
	if err := d.awaitLock(ctx, d.place.Private("hsm", "lock")); err != nil {
		return fmt.Errorf("taking the lock for changes of the HSM: %w", err)
	}
	return nil
}

func (d *Device) awaitLock(ctx context.Context, file string) error {
	if err := os.MkdirAll(filepath.Dir(file), privateDirMode); err != nil {
		return err
	}
	waited := false
	lock, err := durable.Lock(ctx, file, privateMode, func() {
		waited = true
		d.access.Note("waiting for another reprosign command that changes the HSM; it has locked %s", file)
	})
	if err != nil {
		return err
	}
	d.lock = lock
	if waited && d.Settings.DeviceReplaced() {
		return failure.Advise(errors.New("the configuration now names another device"), "run this command again")
	}
	return nil
}

// markBackupDue creates a marker file, and must be called before the device is changed. If
// the command is then interrupted, the next command sees that a backup is due.
func (d *Device) markBackupDue() error {
	if err := writePrivate(d.place.HSMBackupDue(), "A change of the HSM was begun and has no backup yet. Run reprosign hsm setup.\n"); err != nil {
		return fmt.Errorf("noting that the HSM needs a backup: %w", err)
	}
	return nil
}

// Finish completes a change of the device. It renews the signer's passphrase if the user
// requested that, or if the device was changed and this machine is set up to renew after
// each change. Then it makes a backup if [Device.markBackupDue] has marked one as due, or
// warns if backups are not set up.
func (d *Device) Finish(ctx context.Context) error {
	renewsAfterChange := exists(d.place.Private("hsm", "renew-signer-passphrase")) // the signer's image creates this file
	// The marker file of a due backup shows that the device was changed.
	if d.access.NewSignerPassphrase || renewsAfterChange && exists(d.place.HSMBackupDue()) {
		if err := d.renewOperator(ctx); err != nil {
			return err
		}
		d.access.NewSignerPassphrase = false // the user's request is fulfilled
	}
	if !exists(d.place.HSMBackupDue()) {
		return nil
	}
	if !exists(d.place.HSMBackupUser()) { // only the device's administrator can add that user
		d.access.Warn("the HSM was changed and has no backup of this change; run reprosign hsm setup, which sets up backups")
		return nil
	}
	stored, err := d.storeBackup(ctx, BackupOptions{Keep: hsmbackup.DefaultKeep}, true)
	if err != nil {
		return failure.Advise(fmt.Errorf("the HSM was changed, but has no backup of this change: %w", err), "run reprosign hsm setup when this is fixed")
	}
	d.access.Step("backed up to %s", stored.File)
	return removeDurably(d.place.HSMBackupDue())
}
