package hsmadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// Rehearse tests a backup of the NetHSM: it restores the backup to a spare device, unlocks
// that device, compares its keys with the certificates, and locks it again. It makes no
// signature and writes no file, so the signer keeps using its own device. It ignores
// o.DryRun.
func (d *Device) Rehearse(ctx context.Context, o RestoreOptions) (Restored, error) {
	if o.URL == "" {
		return Restored{}, failure.Usagef("a rehearsal requires --url with the address of a spare device")
	}
	if err := d.useDevice(o.URL, cmp.Or(o.Trust, d.Settings.NetHSM.Trust)); err != nil {
		return Restored{}, err
	}
	state, err := d.state(ctx)
	if err != nil {
		return Restored{}, err
	}
	if state != unprovisioned {
		return Restored{}, inUseError(o.URL, state)
	}
	var p restoreProgress
	b, err := d.chooseBackup(&p, o.File)
	if err != nil {
		return Restored{}, err
	}
	if err := d.readPassphrases(ctx); err != nil {
		return Restored{}, err
	}
	err = d.sendBackup(ctx, p, b.Data)
	// A usage error means that the device rejected the backup. After any other result it
	// may hold a copy of the keys.
	if failure.StatusOf(err) == failure.Usage {
		return Restored{}, err
	}
	defer d.access.Warn("reset the NetHSM at %s to its factory state now: no monitor sees what its copy of the keys signs, "+
		"and at its next restart it takes the address of the signer's device", o.URL)
	if err != nil {
		return Restored{}, err
	}
	keys, err := d.examineSpare(ctx)
	if err != nil {
		return Restored{}, fmt.Errorf("rehearsing a restore of %s: %w", p.File, err)
	}
	return Restored{File: p.File, Backup: p.Backup, Keys: keys}, nil
}

// examineSpare unlocks the restored spare device and logs in as its administrators, which
// tests those passphrases. It returns the IDs of the keys that match their certificates.
// After the administrator's login has succeeded, it locks the device before it returns.
func (d *Device) examineSpare(ctx context.Context) (keys []string, err error) {
	if err := d.Unlock(ctx); err != nil {
		return nil, err
	}
	admin, err := d.Admin(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, admin.Lock(context.WithoutCancel(ctx))) }()
	// Use the survey only to compare keys with certificates. It collects the mismatches in
	// s.found.
	s := &survey{Device: d}
	if s.reader, err = d.NamespaceAdmin(ctx); err != nil {
		return nil, err
	}
	if s.keyIDs, err = s.reader.ListKeys(ctx); err != nil {
		return nil, err
	}
	for _, k := range d.Wanted.Keys {
		info, err := s.keyInfo(ctx, k.Key)
		if err != nil {
			return nil, err
		}
		if exists(k.File) && s.matches(k, info) {
			keys = append(keys, k.Key)
		}
	}
	for _, difference := range s.found { // omit their advice, which applies to the signer's device
		err = errors.Join(err, errors.New(difference.Problem))
	}
	if err != nil {
		return nil, failure.Advise(err, "run reprosign hsm check and reprosign hsm backup, and rehearse with the new backup")
	}
	return slices.Compact(slices.Sorted(slices.Values(keys))), nil
}
