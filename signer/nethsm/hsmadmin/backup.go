package hsmadmin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// BackupOptions configures [Device.Backup], which backs up the signer's NetHSM.
type BackupOptions struct {
	// Passphrase is the file with the passphrase of the backup user, the NetHSM account
	// that may download backups. If it is empty, the file that setup wrote is used.
	Passphrase string
	// Keep is how many routine backups to retain. Zero retains all. Backups that complete a
	// change of the device are counted separately, and Keep does not apply to them.
	Keep int
}

// Backup downloads and stores a backup of the device. It needs no administrator login.
//
// A command that changes the device leaves a marker file until the change is backed up. If
// Backup can see that file, its backup completes the change, and it removes the file.
// Otherwise it makes a routine backup.
func (d *Device) Backup(ctx context.Context, o BackupOptions) (hsmbackup.Stored, error) {
	if o.Keep < 0 {
		return hsmbackup.Stored{}, failure.Usagef("--keep is %d, expected 0 or more", o.Keep)
	}
	// The user that runs the backup timer can access neither the marker file nor the lock,
	// so it backs up without locking. A backup made during a change can still be restored,
	// because the old and the new passphrases are both stored.
	if _, err := os.Stat(d.place.HSMBackupDue()); err != nil {
		// No marker is visible, so this is a routine backup.
		return d.storeBackup(ctx, o, false)
	}

	// This backup completes a change, so the default retention replaces o.Keep.
	if err := d.Lock(ctx); err != nil {
		return hsmbackup.Stored{}, err
	}
	stored, err := d.storeBackup(ctx, BackupOptions{o.Passphrase, hsmbackup.DefaultKeep}, true)
	if err != nil {
		return stored, err
	}
	return stored, removeDurably(d.place.HSMBackupDue())
}

// storeBackup downloads a backup as the backup user and stores it. afterChange marks it as
// the backup that completes a change of the device.
func (d *Device) storeBackup(ctx context.Context, o BackupOptions, afterChange bool) (hsmbackup.Stored, error) {
	user, err := d.backupUserWith(o.Passphrase)
	if err != nil {
		return hsmbackup.Stored{}, err
	}
	// Describe the device first, so that the description lists no key that is newer than
	// the backup.
	description, err := d.describeBackup(ctx)
	if err != nil {
		return hsmbackup.Stored{}, err
	}
	var data []byte
	err = retryThrottled(ctx, func() (err error) {
		data, err = user.Backup(ctx)
		return err
	})
	switch {
	case errors.Is(err, nethsm.ErrNoBackupPassphrase):
		return hsmbackup.Stored{}, failure.Advise(err, "reprosign hsm setup sets one")
	case errors.Is(err, key.ErrUnauthorized):
		return hsmbackup.Stored{}, failure.Advise(err, "reprosign hsm setup gives the user %s the passphrase in its file", d.Wanted.BackupUser)
	case errors.Is(err, key.ErrLocked):
		return hsmbackup.Stored{}, failure.Advise(err, "reprosign hsm unlock unlocks a device, and reprosign hsm restore restores the last backup to a new device")
	case err != nil:
		return hsmbackup.Stored{}, err
	}
	stored, err := d.Settings.HSMBackups().Store(ctx, hsmbackup.Backup{Description: description, Data: data}, afterChange, o.Keep)
	if err != nil {
		err = fmt.Errorf("storing the backup of the HSM: %w", err)
	} else if shrunk := d.Settings.HSMBackups().Shrunk(); shrunk != "" {
		d.access.Warn("the backup may lack keys: %s; %s", shrunk, hsmbackup.ShrunkAdvice)
	}
	if errors.Is(err, fs.ErrPermission) {
		err = failure.Advise(err, "run the command as the user who installed the signer")
	}
	return stored, err
}

// backupUserWith returns a client for the backup user with the passphrase in file, or with
// the stored passphrase if file is empty.
func (d *Device) backupUserWith(file string) (*nethsm.Admin, error) {
	if file == "" {
		return d.BackupUser()
	}
	passphrase, err := config.ReadPassphraseFile(file)
	if err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	return d.client(d.Wanted.BackupUser, string(input.Passphrase(passphrase)))
}

// describeBackup returns the metadata for a backup that is made now.
func (d *Device) describeBackup(ctx context.Context) (hsmbackup.Description, error) {
	b := hsmbackup.Description{Time: time.Now(), URL: d.Settings.NetHSM.URL, Trust: d.Settings.NetHSM.Trust, Keys: d.certifiedKeyIDs()}
	var err error
	if b.Device, err = d.ExpectedID(); err != nil {
		return b, err
	}
	// Add details only if an administrator has already logged in, and ignore errors: a
	// backup with fewer details is better than none.
	if passphrase, known := d.accepted[administrator]; known {
		if admin, err := d.client(administrator, passphrase); err == nil {
			info, _ := admin.SystemInfo(ctx)
			b.Firmware = info.SoftwareVersion
		}
	}
	if passphrase, known := d.accepted[d.Wanted.NamespaceAdmin]; known {
		if admin, err := d.client(d.Wanted.NamespaceAdmin, passphrase); err == nil {
			if ids, err := admin.ListKeys(ctx); err == nil { // a new key has no certificate yet
				b.Keys = ids
			}
		}
	}
	return b, nil
}

// certifiedKeyIDs returns the IDs of the configured keys whose certificate files exist, and
// which the device should therefore have.
func (d *Device) certifiedKeyIDs() []string {
	var ids []string
	for _, k := range keysOf(d.Settings) {
		if exists(k.File) {
			ids = append(ids, k.Key)
		}
	}
	return ids
}
