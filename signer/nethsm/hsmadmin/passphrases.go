package hsmadmin

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprosign/reprosign/internal/base/input"
)

// Kind identifies an administrative passphrase of the NetHSM, which the signer does not
// need. Such passphrases are typed, read from plain files, or kept in the sealed file: an
// encrypted file whose key is split into shares among several people. A Kind's value is the
// passphrase's name in that file.
type Kind string

// The passphrases of a device and its administrators.
const (
	Unlock         Kind = "unlock"          // opens the device after a restart
	Backup         Kind = "backup"          // encrypts its backups
	Admin          Kind = "admin"           // logs in the user admin
	NamespaceAdmin Kind = "namespace_admin" // logs in the user NAMESPACE~admin, who manages the signer's keys
)

// passphraseSource describes where to read a passphrase that is not in the sealed file.
type passphraseSource struct {
	file           string // named by the user or written by reprosign; if empty, the user is prompted
	flag, question string
}

func (d *Device) sourceOf(kind Kind) passphraseSource {
	// Unlock and Admin default to the same file. Only the software HSM has that file, and
	// it uses one passphrase for both.
	s, stored := passphraseSource{}, d.place.HSMAdmin()
	switch kind {
	case Unlock:
		s.flag, s.question = "--hsm-unlock-passphrase", "Unlock passphrase of the NetHSM"
	case Admin:
		s.flag, s.question = "--hsm-admin-passphrase", "Passphrase of the NetHSM's user admin"
	case Backup:
		s.flag = "--hsm-backup-passphrase"
		s.question = "Backup passphrase of the NetHSM"
		stored = d.place.HSMBackupPassphrase()
	case NamespaceAdmin:
		s.flag = "--namespace-passphrase"
		s.question = "Passphrase of the HSM's user " + d.Wanted.NamespaceAdmin
		stored = d.place.HSMNamespaceAdmin()
	}
	if !exists(stored) {
		stored = ""
	}
	s.file = cmp.Or(d.access.Files[kind], stored)
	return s
}

// isSealed reports whether the installation has a sealed file.
func (d *Device) isSealed() bool { return exists(d.place.HSMSecrets()) }

// HasAdmin reports whether the administrator's credentials were provided: shares if the
// passphrases are sealed, and otherwise a passphrase file.
func (d *Device) HasAdmin() bool {
	if d.isSealed() {
		return len(d.access.Shares.Files) > 0
	}
	return d.sourceOf(Admin).file != ""
}

// Passphrases returns candidates for the passphrase of the given kind: those in the sealed
// file, newest first, followed by those from the user's file. Without a sealed file, they
// come from a file or the terminal. There is at least one candidate. Prompts for shares or
// the passphrase are not repeated after they have succeeded.
func (d *Device) Passphrases(ctx context.Context, kind Kind) ([]string, error) {
	return d.passphrases(ctx, kind, false)
}

// passphrases implements [Device.Passphrases]. If isNew is true, the passphrase is about to
// be set on the device, so a prompt asks for it twice.
func (d *Device) passphrases(ctx context.Context, kind Kind, isNew bool) ([]string, error) {
	var list []string
	if d.isSealed() {
		v, err := d.openVault(ctx)
		if err != nil {
			return nil, err
		}
		list = v.all(kind)
		if d.access.Files[kind] == "" {
			return list, nil
		}
	}
	given, err := d.readPassphrase(ctx, kind, isNew)
	if err != nil {
		return nil, err
	}
	for _, passphrase := range given {
		if !slices.Contains(list, passphrase) {
			list = append(list, passphrase)
		}
	}
	return list, nil
}

// readPassphrase reads the passphrase of the given kind from its file or the terminal. It
// returns several candidates if the text is ambiguous, for example because of surrounding
// white space; see [input.NetHSMPassphrase]. It caches the result, because a pipe can be read
// only once.
func (d *Device) readPassphrase(ctx context.Context, kind Kind, isNew bool) ([]string, error) {
	if _, known := d.given[kind]; !known {
		s := d.sourceOf(kind)
		if isNew && kind == Unlock {
			s.question = "New unlock passphrase of the NetHSM"
		}
		text, err := d.access.Read(ctx, s.file, s.flag, s.question, isNew)
		if err != nil {
			return nil, err
		}
		d.given[kind] = input.NetHSMPassphrase(text)
	}
	return d.given[kind], nil
}
