package hsm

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

// planSealing notes that the passphrases are to be sealed, if the person named holders.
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

// checkSameHolders lets a command be run again with the same flags.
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

// seal writes the sealed file. People have seen the passphrases that a device has already, so they
// become an old generation.
func (s *survey) seal(ctx context.Context, holders sealed.Group) error {
	content := secrets{Generations: []generation{newGeneration()}}
	var old []generation // several if a file can be read in several ways
	for _, kind := range kinds {
		// Files may also hold what the backups of an earlier device need.
		if _, known := s.given[kind]; known || s.sourceOf(kind).file != "" || kind == Unlock && !s.isNew {
			given, err := s.read(ctx, kind, false)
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
	if !s.isNew { // a mistake is found now, while correcting it needs no shares
		admin, err := s.Admin(ctx)
		if err != nil {
			return err
		}
		keep := func(passphrase string) error { return admin.SetUnlockPassphrase(ctx, passphrase, passphrase) }
		if _, err := tryEach(ctx, s.given[Unlock], nethsm.ErrWrongPassphrase, keep); err != nil {
			return err
		}
	}
	return s.createVault(content, holders)
}

// compareSealedPassphrases compares the device's passphrases with the sealed ones.
func (s *survey) compareSealedPassphrases(ctx context.Context) error {
	if !s.sealsNow && !s.isSealed() {
		return nil
	}
	outdated := s.sealsNow && !s.isNew
	if s.asAdmin && !s.sealsNow && !s.isNew {
		v, err := s.openVault(ctx)
		if err != nil {
			return err
		}
		inner, loggedIn := s.accepted[s.Wanted.NamespaceAdmin]
		outdated = s.accepted[administrator] != v.Generations[0][Admin] || s.Wanted.Namespace != "" && loggedIn && inner != v.Generations[0][NamespaceAdmin]
	}
	if exists(s.place.HSMRotating()) || s.vault != nil && s.vault.Next != nil {
		s.addProblem("a rotation was interrupted, so the old shares still open the passphrases", "run reprosign hsm rotate again")
	}
	if outdated {
		s.addChange("the HSM does not have the newest sealed passphrases", "give the HSM the sealed passphrases", s.applyNewestPassphrases)
	}
	for _, file := range s.place.HSMAdminFiles() {
		if osfile.Exists(file) {
			s.addChange("a passphrase lies in "+file, "remove "+file, func(context.Context) error { return remove(file) })
		}
	}
	return nil
}

// applyNewestPassphrases gives the device the newest sealed passphrases. It sets the administrator's
// passphrase last, so a device that has this passphrase has all the others too.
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
		inside, err := d.NamespaceAdmin(ctx)
		if err != nil {
			return err
		}
		delete(d.accepted, user) // if the answer is lost, either may be right
		if err := inside.SetUserPassphrase(ctx, user, newest[NamespaceAdmin]); err != nil {
			return err
		}
	}
	delete(d.accepted, administrator)
	return admin.SetUserPassphrase(ctx, administrator, newest[Admin])
}

// replacePassphrase gives the device the newest sealed unlock or backup passphrase. That requires
// the current one. If it is not sealed, the person is asked, and it is sealed for older backups.
func (d *Device) replacePassphrase(ctx context.Context, kind Kind, set func(ctx context.Context, current, next string) error) error {
	v, err := d.openVault(ctx)
	if err != nil {
		return err
	}
	list, next := append(v.all(kind), d.exposure.Former[kind]...), v.Generations[0][kind]
	if kind == Backup {
		list = slices.Insert(list, 1, "") // the device may have none
	}
	_, err = tryEach(ctx, list, nethsm.ErrWrongPassphrase, func(current string) error { return set(ctx, current, next) })
	if !errors.Is(err, nethsm.ErrWrongPassphrase) {
		return err
	}
	var current string
	given, err := d.read(ctx, kind, false)
	if err == nil {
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
