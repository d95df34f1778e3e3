package hsm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/secrettext"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// BackupOptions say what [Device.Backup] does.
type BackupOptions struct {
	// Passphrase is the file of the user who makes backups. Empty means the one that setup wrote.
	Passphrase string
	// Keep is how many backups stay, besides those that ended a change. Zero keeps all.
	Keep int
}

// Backup stores a backup of the device. It needs no administrator, and no file that only root can
// read other than the passphrase. If an interrupted change has left a backup due, this is that one.
func (d *Device) Backup(ctx context.Context, o BackupOptions) (hsmbackup.Stored, error) {
	if o.Keep < 0 {
		return hsmbackup.Stored{}, failure.Usagef("--keep is %d, expected 0 or more", o.Keep)
	}
	// The timer's user can see neither this file nor the lock. A backup in the middle of a change can
	// be restored too, because the passphrases of before and after are both stored.
	if _, err := os.Stat(d.place.HSMBackupDue()); err != nil {
		return d.storeBackup(ctx, o, false)
	}
	if err := d.Lock(ctx); err != nil {
		return hsmbackup.Stored{}, err
	}
	stored, err := d.storeBackup(ctx, BackupOptions{o.Passphrase, hsmbackup.DefaultKeep}, true)
	if err != nil {
		return stored, err
	}
	return stored, remove(d.place.HSMBackupDue())
}

func (d *Device) storeBackup(ctx context.Context, o BackupOptions, afterChange bool) (hsmbackup.Stored, error) {
	user, err := d.backupUserWith(o.Passphrase)
	if err != nil {
		return hsmbackup.Stored{}, err
	}
	// Before the backup, so that it names no key that is newer.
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

func (d *Device) backupUserWith(file string) (*nethsm.Admin, error) {
	if file == "" {
		return d.BackupUser()
	}
	passphrase, err := config.ReadPassphraseFile(file)
	if err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	return d.client(d.Wanted.BackupUser, string(secrettext.Passphrase(passphrase)))
}

// describeBackup says what a backup of the device has now.
func (d *Device) describeBackup(ctx context.Context) (hsmbackup.Description, error) {
	b := hsmbackup.Description{Time: time.Now(), URL: d.Settings.NetHSM.URL, Trust: d.Settings.NetHSM.Trust, Keys: d.certifiedKeyIDs()}
	var err error
	if b.Device, err = d.Expected(); err != nil {
		return b, err
	}
	// Nobody is asked to log in for this, and a backup with fewer details is better than none.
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

// certifiedKeyIDs returns the ids of the keys that have a certificate. The others are still to be made.
func (d *Device) certifiedKeyIDs() []string {
	var ids []string
	for _, k := range keysOf(d.Settings) {
		if exists(k.File) {
			ids = append(ids, k.Key)
		}
	}
	return ids
}
