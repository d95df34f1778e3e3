package hsmadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/keys/hsmbackup"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// RestoreOptions configures [Device.Restore] and [Device.Rehearse]. In Restore, an empty
// File, URL or Trust takes its value from an interrupted restore, if there is one.
type RestoreOptions struct {
	File string // the backup; by default the newest
	// URL is the new device's address. Trust is how its TLS certificate is verified, such as
	// by a list of pinned fingerprints. They default to the signer's settings, but Rehearse
	// requires URL.
	URL, Trust string
	// DryRun makes Restore check the backup, the device and the shares, and change nothing.
	// Rehearse ignores it.
	DryRun bool
}

// Restored is the result of a restore.
type Restored struct {
	File   string
	Backup hsmbackup.Description
	// Keys holds the IDs of the configured keys that were found on the restored device.
	// Rehearse lists only keys that have a certificate. Keys is empty after a dry run or an
	// error.
	Keys []string
	// Moved is true if the restore changed the URL or the trust in the settings, so the
	// signer needs a restart.
	Moved bool
}

// Restore uploads a backup to an unprovisioned (new or reset) NetHSM, and makes that the
// signer's device. It rejects a device that is in use, because a restore would delete its
// keys. After an interruption, the same call continues the restore.
//
// If the administrative passphrases are sealed (kept in an encrypted file that the shares
// of several people open), the device ends up with the newest ones, however old the backup
// is. If differences from the settings remain, such as a missing key, Restore completes all
// other steps, and returns both a result and an error that describes them.
func (d *Device) Restore(ctx context.Context, o RestoreOptions) (Restored, error) {
	r, err := d.restore(ctx, o)
	// If ctx ended before the restore was complete, report that instead of err, with
	// advice. r.File is set once the restore is complete.
	switch {
	case err == nil || ctx.Err() == nil || r.File != "":
		return r, err
	case exists(d.restoringFile()):
		return r, failure.Advise(ctx.Err(), unfinishedAdvice)
	default:
		return r, failure.Advise(ctx.Err(), "nothing was changed; run the same command again")
	}
}

const unfinishedAdvice = "the restore is unfinished; run reprosign hsm restore again, and it continues"

func (d *Device) restore(ctx context.Context, o RestoreOptions) (Restored, error) {
	if err := d.Lock(ctx); err != nil {
		return Restored{}, err
	}
	progress, backup, err := d.planRestore(ctx, o)
	if err != nil {
		return Restored{}, err
	}
	// Prompt for all secrets before the first change.
	if err := d.readPassphrases(ctx); err != nil {
		return Restored{}, err
	}
	if _, _, err := d.operatorPassphrases(ctx, false); err != nil {
		return Restored{}, err
	}
	if o.DryRun {
		return Restored{File: progress.File, Backup: progress.Backup}, nil
	}
	if backup != nil {
		if err := d.upload(ctx, progress, backup); err != nil {
			return Restored{}, err
		}
	}
	keys, differences, err := d.adoptRestored(ctx)
	if err != nil {
		return Restored{}, failure.Advise(err, unfinishedAdvice)
	}
	d.warnOfRestart(progress.Backup)
	r := Restored{File: progress.File, Backup: progress.Backup, Moved: progress.Moved}
	if err := Unfixed(differences); err != nil {
		return r, failure.Advise(fmt.Errorf("the HSM is restored, but %w", err), "to restore a newer backup, reset the device to its factory state, and name that file")
	}
	r.Keys = keys
	return r, nil
}

// readPassphrases loads the passphrases of every [Kind] that the device uses, so that no
// later step prompts for them or for shares.
func (d *Device) readPassphrases(ctx context.Context) error {
	for _, kind := range kinds {
		if kind != NamespaceAdmin || d.Wanted.Namespace != "" {
			if _, err := d.Passphrases(ctx, kind); err != nil {
				return err
			}
		}
	}
	return nil
}

// planRestore switches d to the target device and chooses the backup. It returns the
// restore's progress record and the backup's content. The result depends on the device:
//
//   - It is unprovisioned: backup is the content to upload.
//   - It is provisioned, and a restore to its address was interrupted: that restore is taken
//     to have uploaded its backup, so backup is nil. Naming a different backup is an error.
//   - It is provisioned otherwise: it is in use, which is an error.
func (d *Device) planRestore(ctx context.Context, o RestoreOptions) (progress restoreProgress, backup []byte, err error) {
	interrupted, err := d.readRestoreProgress()
	if err != nil {
		return progress, nil, err
	}
	// interrupted is zero unless a restore was interrupted. The user's options override its
	// values, which in turn override the settings.
	configured := d.Settings.NetHSM
	progress = interrupted
	progress.URL = cmp.Or(o.URL, interrupted.URL, configured.URL)
	progress.Trust = joinPins(cmp.Or(o.Trust, interrupted.Trust, configured.Trust), interrupted.Trust, configured.Trust)
	progress.Moved = interrupted.Moved || progress.URL != configured.URL || progress.Trust != configured.Trust
	if err := d.useDevice(progress.URL, progress.Trust); err != nil {
		return progress, nil, err
	}
	state, err := d.state(ctx)
	switch {
	case err != nil:
		return progress, nil, failure.Advise(err, "name the new device with --url and --hsm-trust; reprosign hsm pin URL shows its TLS certificate")
	case state != unprovisioned && progress.URL != interrupted.URL:
		return progress, nil, inUseError(progress.URL, state)
	case state != unprovisioned && o.File == "": // continue after the upload
		return progress, nil, nil
	}
	b, err := d.chooseBackup(&progress, cmp.Or(o.File, interrupted.File))
	switch {
	case err != nil:
		return progress, nil, err
	case state == unprovisioned:
		return progress, b.Data, nil
	case progress.SHA256 != interrupted.SHA256:
		return progress, nil, failure.Advise(failure.Usagef("the NetHSM at %s has the backup %s already", progress.URL, interrupted.File),
			"finish that restore with reprosign hsm restore and no file, or reset the device to its factory state")
	}
	// The user has named the backup that the interrupted restore already uploaded.
	return progress, nil, nil
}

func inUseError(address, state string) error {
	return failure.Advise(
		failure.Usagef("the NetHSM at %s is in use (state %.40q), and a restore would delete its keys; nothing was changed", address, state),
		"name a new device with --url, or reset this one to its factory state; if it is the signer's own, run reprosign hsm check")
}

// joinPins returns trust, a value of the setting nethsm.trust, extended with the pins (TLS
// fingerprints) in others. If trust is not a list of pins, it is returned unchanged.
// Several pins are needed because a restored device presents its own TLS certificate until
// its next restart, and then the one from the backup.
func joinPins(trust string, others ...string) string {
	if !isPinned(trust) {
		return trust
	}
	pins := strings.Split(trust, ",")
	for _, other := range others {
		for pin := range strings.SplitSeq(other, ",") {
			if isPinned(pin) && !slices.Contains(pins, pin) {
				pins = append(pins, pin)
			}
		}
	}
	return strings.Join(pins, ",")
}

func isPinned(trust string) bool { return strings.HasPrefix(trust, "sha256:") }

// useDevice directs all further requests to the device at address. It changes the settings
// in memory, but not their file.
func (d *Device) useDevice(address, trust string) (err error) {
	if d.trust, err = nethsm.ParseTrust(trust); err != nil {
		return failure.Usagef("--hsm-trust: %w", err)
	}
	d.Settings.NetHSM.URL, d.Settings.NetHSM.Trust = address, trust
	if d.public, err = d.client("", ""); err != nil {
		return failure.Advise(failure.New(failure.Usage, err), "check --url and --hsm-trust")
	}
	return nil
}

// chooseBackup reads the backup in file, or the newest backup if file is empty, and records
// it in p.
func (d *Device) chooseBackup(p *restoreProgress, file string) (b hsmbackup.Backup, err error) {
	if file == "" {
		newest, err := d.Settings.HSMBackups().Newest()
		if errors.Is(err, fs.ErrNotExist) {
			err = failure.Advise(failure.Usagef("%s has no backup of the HSM", d.Settings.HSMBackups()), "name the file: reprosign hsm restore FILE")
		}
		if err != nil {
			return b, err
		}
		file = newest.File
	}
	if b, err = hsmbackup.Read(file); err != nil {
		return b, err
	}
	if p.File, err = filepath.Abs(file); err != nil {
		return b, err
	}
	p.Backup, p.SHA256 = b.Description, attest.SHA256(b.Data)
	for _, id := range d.certifiedKeyIDs() {
		if !b.Time.IsZero() && !slices.Contains(b.Keys, id) {
			d.access.Warn("the backup probably lacks key %s: its description does not name it", id)
		}
	}
	return b, nil
}

// upload records the start of a restore on disk, and sends the backup to the device. If the
// device definitely rejects the backup, upload abandons the restore.
func (d *Device) upload(ctx context.Context, p restoreProgress, backup []byte) error {
	if err := d.writeRestoreProgress(p); err != nil {
		return err
	}
	state := d.Settings.KeyState()
	// A restore sets the device's signature counters back. Record it with the current end
	// of the log, so that monitors can account for that. If the end cannot be read, their
	// accounting is only less exact for a while.
	entries, leaf, _ := ledger.End(string(state))
	if err := state.BeginRestore(time.Now(), entries, leaf); errors.Is(err, signingkey.ErrNoState) {
		d.access.Warn("the signer has no state in %s to record the restore in; a monitor may report that the count of signatures went back", state)
	} else if err != nil {
		return errors.Join(err, removeDurably(d.restoringFile()))
	}
	switch err := d.sendBackup(ctx, p, backup); {
	case err == nil:
		return nil
	case failure.StatusOf(err) == failure.Usage: // the device has rejected the backup
		return errors.Join(err, ignoreNoState(state.AbandonRestore(time.Now())), removeDurably(d.restoringFile()))
	default:
		return failure.Advise(err, unfinishedAdvice)
	}
}

// sendBackup uploads the backup to a device that was just seen to be unprovisioned. It
// sends no credentials, so a device that has been provisioned since then rejects the
// backup. A rejection is a [failure.Usage]; after any other error the device may have
// restored the backup.
func (d *Device) sendBackup(ctx context.Context, p restoreProgress, backup []byte) error {
	passphrases, err := d.Passphrases(ctx, Backup)
	if err != nil {
		return err
	}
	// Only the device's error text distinguishes a wrong passphrase from a damaged backup,
	// and a firmware update may change that text. So try every passphrase in both cases.
	// With a wrong passphrase the device stores nothing.
	var damaged error
	_, err = tryEach(ctx, passphrases, nethsm.ErrWrongPassphrase, func(passphrase string) error {
		err := d.public.Restore(ctx, backup, passphrase, time.Now())
		if errors.Is(err, nethsm.ErrBadBackup) {
			damaged = err
			return nethsm.ErrWrongPassphrase
		}
		return err
	})
	// If one attempt found the backup damaged, report that instead of the last rejection.
	if errors.Is(err, nethsm.ErrWrongPassphrase) || errors.Is(err, nethsm.ErrProvisioned) {
		if damaged != nil {
			err = damaged
		}
	}
	switch {
	case err == nil:
		d.access.Step("restored %s", p.File)
		return nil
	case errors.Is(err, nethsm.ErrWrongPassphrase):
		err = failure.Advise(err, "the backup belongs to another installation, or is newer than the passphrases here: use a copy of %s that is at least as new as the backup, "+
			"or name the passphrase with --hsm-backup-passphrase", filepath.Base(d.place.HSMSecrets()))
	case errors.Is(err, nethsm.ErrNewerBackup):
		err = failure.Advise(err, "only a provisioned device can be updated: provision it with its maker's tools, install firmware %s, and reset it to its factory state",
			cmp.Or(words.Plain(p.Backup.Firmware), "as new as the lost device's"))
	case errors.Is(err, nethsm.ErrBadBackup):
		err = failure.Advise(err, "reset the device to its factory state before you try another backup")
	case !errors.Is(err, nethsm.ErrProvisioned): // not a rejection, so the outcome is unknown
		return err
	}
	return failure.New(failure.Usage, err)
}

func ignoreNoState(err error) error {
	if errors.Is(err, signingkey.ErrNoState) {
		return nil
	}
	return err
}

// adoptRestored makes a restored device the signer's device. It returns the IDs of the
// configured keys that the device has, and the differences that it found. Each step is safe
// to repeat.
func (d *Device) adoptRestored(ctx context.Context) (keys []string, found []Difference, err error) {
	if err := d.Unlock(ctx); err != nil {
		return nil, nil, err
	}
	countedAt := time.Now()
	counts, err := d.restoredCounts(ctx)
	if err != nil {
		return nil, nil, err
	}
	// Save the settings first: from them a running signer can tell that the recorded
	// signature counts belong to another device.
	if err := errors.Join(d.Settings.SaveDevice(), d.markBackupDue()); err != nil {
		return nil, nil, err
	}
	if err := ignoreNoState(d.Settings.KeyState().FinishRestore(counts, countedAt)); err != nil {
		return nil, nil, err
	}
	// The device is as it was at the time of the backup. Run setup to bring its users, tags
	// and passphrases up to date, and have Finish back up the result.
	if found, err = d.apply(ctx, SetupOptions{Restored: true}); err != nil {
		return nil, nil, err
	}
	if err := d.Finish(ctx); err != nil {
		return nil, nil, err
	}
	// The backup may contain users that were removed since, such as the accounts of a former administrator.
	if err := d.warnOfOtherUsers(ctx); err != nil {
		return nil, nil, err
	}
	return slices.Sorted(maps.Keys(counts)), found, removeDurably(d.restoringFile())
}

// restoredCounts returns the device's signature counter for each configured key that it
// has. It logs in as the namespace's administrator, because the operator may still have an
// old passphrase. The device persists its counters only once an hour, so they can be lower
// than they were when the backup was made.
func (d *Device) restoredCounts(ctx context.Context) (map[string]uint64, error) {
	admin, err := d.NamespaceAdmin(ctx)
	if err != nil {
		return nil, err
	}
	ids, err := admin.ListKeys(ctx)
	if err != nil {
		return nil, err
	}
	device, err := nethsm.Open(d.config(d.Wanted.NamespaceAdmin, d.accepted[d.Wanted.NamespaceAdmin]))
	if err != nil {
		return nil, err
	}
	defer device.Close()
	counts := map[string]uint64{}
	for _, k := range d.Wanted.Keys {
		if slices.Contains(ids, k.Key) {
			if counts[k.Key], err = device.Signatures(ctx, k.Key); err != nil {
				return nil, err
			}
		}
	}
	return counts, nil
}

// warnOfRestart warns if the address or the TLS certificate in backup b may make the device
// unreachable for the signer. They take effect only at the device's next restart, which may
// be months away.
func (d *Device) warnOfRestart(b hsmbackup.Description) {
	configured := d.Settings.NetHSM
	if hostOf(b.URL) != hostOf(configured.URL) {
		d.access.Warn("at its next restart a NetHSM takes the network settings from the backup, which was made at %s; "+
			"do not wait for a power cut: restart it, set nethsm.url to its address, and run reprosign hsm unlock", cmp.Or(words.Plain(b.URL), "an unknown address"))
	}
	// Warn if the backup has a pin that the settings lack, or if only one of the two uses
	// pins.
	if joinPins(configured.Trust, b.Trust) != configured.Trust || isPinned(configured.Trust) != isPinned(b.Trust) && b.Trust != "" {
		d.access.Warn("after its next restart the NetHSM presents the TLS certificate from the backup; nethsm.trust must then accept that certificate, and was %s", words.Plain(b.Trust))
	}
}

func hostOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Hostname()
}
