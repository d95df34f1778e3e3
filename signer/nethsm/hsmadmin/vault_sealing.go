package hsmadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// planSealing plans to seal the NetHSM's administrative passphrases if the user named
// holders and there is no sealed file yet. Sealing stores the passphrases in an encrypted
// file, and splits that file's key into one share for each holder.
func (s *survey) planSealing(context.Context) error {
	if s.access.Holders == nil {
		return nil
	}
	if s.isSealed() {
		return s.checkSameHolders()
	}
	holders, err := s.access.Holders(sealed.Group{})
	if err != nil {
		return err
	}
	s.sealsNow = true
	s.addChange("the passphrases are not sealed", fmt.Sprintf("generate the unlock, backup and administrator passphrases, and seal them for %v", holders),
		func(ctx context.Context) error { return s.seal(ctx, holders) })
	return nil
}

// checkSameHolders returns an error unless the holders that the user named equal those of
// the existing sealed file. Accepting equal holders lets a command be repeated with the
// same flags.
func (d *Device) checkSameHolders() error {
	file, err := sealed.Read(d.place.HSMSecrets())
	if err != nil {
		return err
	}
	holders, err := d.access.Holders(file.Group)
	if err == nil && !holders.Equal(file.Group) {
		return failure.Advise(failure.Usagef("the passphrases are sealed already, for %v", file.Group), "reprosign hsm rotate replaces holders and passphrases")
	}
	return err
}

// seal creates the sealed file with a new generation (set) of random passphrases. People
// may have seen the device's existing passphrases, so it stores them only as older
// generations.
func (s *survey) seal(ctx context.Context, holders sealed.Group) error {
	content := secrets{Generations: []generation{newGeneration()}}
	var old []generation // more than one if a file's content has several possible readings
	for _, kind := range kinds {
		// Keep a passphrase that was already entered, and the unlock passphrase of a
		// provisioned device, which is needed to replace it. Keep passphrases from files
		// even for a new device, because the backups of an earlier device may need them.
		if _, known := s.given[kind]; known || s.sourceOf(kind).file != "" || kind == Unlock && !s.isNew {
			given, err := s.readPassphrase(ctx, kind, false)
			if err != nil {
				return err
			}
			for i, passphrase := range given {
				if i == len(old) {
					old = append(old, generation{})
				}
				old[i][kind] = passphrase
			}
		}
	}
	content.Generations = append(content.Generations, old...)
	if !s.isNew { // test the unlock passphrase now, while correcting it needs no shares
		admin, err := s.Admin(ctx)
		if err != nil {
			return err
		}
		setUnchanged := func(passphrase string) error { return admin.SetUnlockPassphrase(ctx, passphrase, passphrase) }
		if _, err := tryEach(ctx, s.given[Unlock], nethsm.ErrWrongPassphrase, setUnchanged); err != nil {
			return err
		}
	}
	return s.createVault(content, holders)
}

// compareSealedPassphrases plans to give the device the newest sealed passphrases,
// Generations[0]. It does so if an existing device's passphrases are about to be sealed, or
// if an administrator has logged in with another passphrase. It also plans to delete the
// passphrase files that sealing makes obsolete, and reports an interrupted [Device.Rotate].
func (s *survey) compareSealedPassphrases(ctx context.Context) error {
	if !s.sealsNow && !s.isSealed() {
		return nil
	}
	// outdated is true if the device lacks the newest passphrases. A new device is not
	// outdated, because it gets them when it is provisioned.
	outdated := s.sealsNow && !s.isNew
	if s.asAdmin && !s.sealsNow && !s.isNew {
		v, err := s.openVault(ctx)
		if err != nil {
			return err
		}
		// The logins show whether the administrators have the newest passphrases. The unlock
		// and backup passphrases need no test, because applyNewestPassphrases sets them first.
		namespacePassphrase, loggedIn := s.accepted[s.Wanted.NamespaceAdmin]
		outdated = s.accepted[administrator] != v.Generations[0][Admin] || s.Wanted.Namespace != "" && loggedIn && namespacePassphrase != v.Generations[0][NamespaceAdmin]
	}
	// An unfinished rotation leaves a marker file, and its new holders in the sealed file.
	if exists(s.place.HSMRotating()) || s.vault != nil && s.vault.Next != nil {
		s.addProblem("a rotation was interrupted, so the old shares still open the passphrases", "run reprosign hsm rotate again")
	}
	if outdated {
		s.addChange("the HSM does not have the newest sealed passphrases", "give the HSM the sealed passphrases", s.applyNewestPassphrases)
	}
	for _, file := range s.place.HSMAdminFiles() {
		if osfile.Exists(file) {
			s.addChange("a passphrase lies in "+file, "remove "+file, func(context.Context) error { return removeDurably(file) })
		}
	}
	return nil
}

// applyNewestPassphrases sets the newest sealed passphrases on the device. It sets the
// administrator's passphrase last, so a device that has this passphrase has all the others
// too.
func (d *Device) applyNewestPassphrases(ctx context.Context) error {
	admin, err := d.Admin(ctx)
	if err != nil {
		return err
	}
	if err := d.replacePassphrase(ctx, Backup, admin.SetBackupPassphrase); err != nil {
		return err
	}
	if err := d.replacePassphrase(ctx, Unlock, admin.SetUnlockPassphrase); err != nil {
		return err
	}
	newest := d.vault.Generations[0]
	if user := d.Wanted.NamespaceAdmin; user != administrator {
		namespaceAdmin, err := d.NamespaceAdmin(ctx)
		if err != nil {
			return err
		}
		delete(d.accepted, user) // if the response is lost, either passphrase may be valid
		if err := namespaceAdmin.SetUserPassphrase(ctx, user, newest[NamespaceAdmin]); err != nil {
			return err
		}
	}
	delete(d.accepted, administrator)
	return admin.SetUserPassphrase(ctx, administrator, newest[Admin])
}

// replacePassphrase calls set to give the device the newest sealed unlock or backup
// passphrase. set needs the current passphrase, so each known passphrase is tried. If none
// works, the current passphrase is read from a file or the terminal, and added to the
// sealed file, because older backups need it.
func (d *Device) replacePassphrase(ctx context.Context, kind Kind, set func(ctx context.Context, current, next string) error) error {
	v, err := d.openVault(ctx)
	if err != nil {
		return err
	}
	// Try the sealed passphrases, and those from plain files that were since replaced.
	candidates, next := append(v.all(kind), d.exposure.Former[kind]...), v.Generations[0][kind]
	if kind == Backup {
		candidates = slices.Insert(candidates, 1, "") // the device may have none
	}
	_, err = tryEach(ctx, candidates, nethsm.ErrWrongPassphrase, func(current string) error { return set(ctx, current, next) })
	if !errors.Is(err, nethsm.ErrWrongPassphrase) {
		return err
	}

	// None of them worked, so get the current passphrase from the user.
	var current string
	given, err := d.readPassphrase(ctx, kind, false)
	if err == nil {
		// Only test the passphrase, by setting it to itself. It must be saved before it is
		// replaced.
		current, err = tryEach(ctx, given, nethsm.ErrWrongPassphrase, func(passphrase string) error { return set(ctx, passphrase, passphrase) })
	}
	if err != nil {
		return failure.Advise(fmt.Errorf("the HSM's %s passphrase does not match any sealed passphrase: %w", kind, err),
			"run the command again with shares, and name that passphrase with %s", d.sourceOf(kind).flag)
	}
	v.Generations = append(v.Generations, generation{kind: current})
	if err := v.save(d.place.HSMSecrets()); err != nil {
		return err
	}
	return set(ctx, current, next)
}
