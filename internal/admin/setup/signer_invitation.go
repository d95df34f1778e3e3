package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/format/rpmswitch"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// signerSecrets is the part of an invitation (the file with which a new party joins) that
// another signer cannot generate itself: access to the signing device, and the certificates
// of the keys. In a move, the new signer replaces the inviting one, and also gets the
// secrets that administer the device.
type signerSecrets struct {
	HSM string `json:"hsm"` // as in [Answers], but a URL for the software HSM
	// Trust, User, Tag and Boot are copied from the table [nethsm] of the signer's
	// settings.
	Trust string `json:"trust,omitzero"`
	User  string `json:"user,omitzero"`
	Tag   string `json:"tag,omitzero"`
	Boot  string `json:"boot,omitzero"`

	// Move is true if the invitation is for a move.
	Move bool `json:"move,omitzero"`
	// NextLog and ShortFrom are the signer's settings next_log and
	// short_rpm_signatures_from. Without the latter, ShortFrom is the time that the signer
	// has chosen, if any.
	NextLog      string       `json:"nextLog,omitzero"`
	ShortFrom    config.Time  `json:"shortRPMSignaturesFrom,omitzero"`
	Keys         []invitedKey `json:"keys"`
	Certificates namedFiles   `json:"certificates"`
	Revocations  namedFiles   `json:"revocations"` // revocation certificates; only in a move
	Items        namedFiles   `json:"items"`       // the other files, by [signerItem] name
}

// invitedKey is a key in the device, and the name of its certificate's file.
type invitedKey struct {
	ID         string `json:"id"`
	File       string `json:"file"`
	SecureBoot bool   `json:"secureBoot,omitzero"`
}

// signerItem is a file that an invitation carries if the inviting signer has it.
type signerItem struct {
	// name is the key in signerSecrets.Items, and what describes the file to the user.
	name, path, what string
	mode             fs.FileMode
	onlyMoved        bool // sent only in a move, because signing does not need it
}

// The names of the items that other code refers to.
const (
	passphraseItem = "passphrase"
	linkKeyItem    = "link.pem"
	recordItem     = "record"
	softHSMItem    = "softhsm"
	backupUserItem = "backup-user"
)

// signerItems returns the items of a signer whose state directory is state. The items in
// that directory have a world-readable mode, because root writes them for the signer's
// user.
func (p Place) signerItems(state string) []signerItem {
	return []signerItem{
		{passphraseItem, p.HSMOperator(), "passphrase or PIN of the signer in the device", private, false},
		{linkKeyItem, p.Private(signerName, linkKeyItem), "link key", private, false},
		{"device-id", p.HSMDeviceID(), "id of the HSM", public, false},
		{"sealed", p.HSMSecrets(), "sealed passphrases, with which their holders unlock the HSM", private, false},
		{"lost-names", filepath.Join(state, lostnames.FileName), "names that a restore has lost", public, false},
		{recordItem, filepath.Join(state, signingkey.RecordFile), "record of signatures outside the log", public, true},
		{softHSMItem, p.HSMState(), "keys of the software HSM", private, true},
		{"admin", p.HSMAdmin(), "passphrase of the HSM's administrator", private, true},
		{"namespace-admin", p.HSMNamespaceAdmin(), "passphrase of the HSM user who manages the signing keys", private, true},
		{"backup", p.HSMBackupPassphrase(), "passphrase of the HSM's backups", private, true},
		{backupUserItem, p.HSMBackupUser(), "passphrase of the HSM user who makes backups", private, true},
	}
}

func (x *signerSecrets) has(item string) bool {
	_, found := x.Items[item]
	return found
}

// check returns an error if the secrets are incomplete, or contain a file name that could
// escape its directory.
func (x *signerSecrets) check() error {
	if x.HSM == "" || x.HSM == NoHSM || !x.has(passphraseItem) || len(x.Keys) == 0 {
		return errors.New("it lacks the device, its passphrase or its keys")
	}
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(x.Certificates)), maps.Keys(x.Revocations)) {
		if !filepath.IsLocal(name) || name == "." || strings.ContainsAny(name, "/\x00") {
			return fmt.Errorf("%.80q is not the name of a file", name)
		}
	}
	for _, k := range x.Keys {
		if x.Certificates[k.File] == nil {
			return fmt.Errorf("it lacks the certificate of key %.80q", k.ID)
		}
	}
	return nil
}

// inviteSigner adds the secrets of the signer at p to invitation, which is for an
// additional signer.
func inviteSigner(_ context.Context, _ Installer, p Place, invitation *Invitation) (err error) {
	invitation.Signer, err = p.readSignerSecrets(false)
	return err
}

// readSignerSecrets reads the settings and files that another signer needs in order to
// sign. If move is true, it adds the secrets that administer the device, and the revocation
// certificates.
func (p Place) readSignerSecrets(move bool) (*signerSecrets, error) {
	s, err := ReadSigner(p.Public(SignerFile))
	if err != nil {
		return nil, err
	}
	if osfile.NameExists(p.HSMRotating()) {
		return nil, failure.Advise(errors.New("a rotation of the HSM's passphrases is unfinished"), "run reprosign hsm rotate first")
	}
	switched, err := rpmswitch.Read(s.State)
	if err != nil {
		return nil, err
	}
	x := &signerSecrets{
		HSM: s.hsmAnswer(), Trust: s.NetHSM.Trust, User: s.NetHSM.User, Tag: s.NetHSM.Tag, Boot: s.NetHSM.Boot, NextLog: s.NextLog, Move: move,
		ShortFrom: cmp.Or(s.ShortRPMSignaturesFrom, config.Time(switched)), Certificates: namedFiles{}, Revocations: namedFiles{}, Items: namedFiles{},
	}
	if err := x.readKeys(s.Uses()); err != nil {
		return nil, err
	}
	for _, item := range p.signerItems(s.State) {
		if move || !item.onlyMoved {
			if err := x.readItem(s, item); err != nil {
				return nil, err
			}
		}
	}
	if move {
		err = x.Revocations.readAll(p.Private(revocationsDir, ""), "")
	}
	return x, err
}

// readKeys adds the keys in uses and their certificates to x. From the certificates'
// directories it also adds the joined files, each of which holds a primary key with all its
// subkeys.
func (x *signerSecrets) readKeys(uses signingkey.Uses) error {
	for n, k := range slices.Concat(uses.OpenPGP, uses.SecureBoot) {
		name := filepath.Base(k.File)
		x.Keys = append(x.Keys, invitedKey{ID: k.ID, File: name, SecureBoot: n >= len(uses.OpenPGP)})
		if err := errors.Join(x.Certificates.read(name, k.File), x.Certificates.readAll(filepath.Dir(k.File), signingkey.JoinedEnding)); err != nil {
			return fmt.Errorf("reading the certificate of key %s: %w", k.ID, err)
		}
	}
	return nil
}

// readItem reads an item's file into x.Items. A missing file is an error only for the
// passphrase and the link key (which signs attestations for repro-threshold), and only if
// the settings name them. These two are read from the path in the settings, unless that is
// a systemd credential.
func (x *signerSecrets) readItem(s *Signer, item signerItem) error {
	switch {
	case item.name == passphraseItem && s.OperatorPassphrase() == "": // the device needs none
		x.Items[item.name] = []byte{}
		return nil
	case item.name == passphraseItem:
		item.path = s.OperatorPassphrase()
	case item.name != linkKeyItem || s.LinkKey == "":
		return osfile.IgnoreMissing(x.Items.read(item.name, item.path))
	case !strings.HasPrefix(s.LinkKey, "credential:"):
		item.path = s.LinkKey
	}
	return failure.Advise(x.Items.read(item.name, item.path),
		"run this as the user who installed the signer; decrypt an encrypted credential first (docs/operate/signer-host.md)")
}

// namedFiles maps file names to their contents.
type namedFiles map[string][]byte

func (f namedFiles) read(name, path string) error {
	data, err := userfile.ReadFile(path, maxInvitation)
	if err != nil {
		return err
	}
	if other, taken := f[name]; taken && !bytes.Equal(other, data) {
		return fmt.Errorf("%s has the same name as a file in another directory; rename one", path)
	}
	f[name] = data
	return nil
}

// readAll adds the files in dir whose names end in ending. dir need not exist.
func (f namedFiles) readAll(dir, ending string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if err == nil && strings.HasSuffix(e.Name(), ending) {
			err = f.read(e.Name(), filepath.Join(dir, e.Name()))
		}
	}
	return osfile.IgnoreMissing(err)
}
