// Package hsmadmin implements the reprosign hsm commands: it compares a NetHSM, a hardware
// security module on the network, with the signer's settings, makes it match them, changes
// its passphrases, backs it up and restores it.
//
// The signer logs in as an operator, the NetHSM's role for users who sign. Its user and
// keys usually live in a namespace, which has its own administrator. The administrative
// passphrases may be stored in a sealed file: an encrypted file whose key is split into
// shares, which several holders keep.
//
// Call [Open] first, and [Device.Close] at the end.
//
// An interrupted command can be run again, because commands begin by reading the device's
// state, and a generated passphrase is stored on disk before it is set on the device.
package hsmadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// Modes of files and directories.
const (
	publicMode     fs.FileMode = 0o644
	privateMode    fs.FileMode = 0o600
	privateDirMode fs.FileMode = 0o700
)

// administrator is the user that provisioning creates on a device.
const administrator = "admin"

// Wanted is the state of the device that the signer's settings require.
type Wanted struct {
	Namespace      string // empty if the operator is not in a namespace
	Operator       string // the signer's user
	NamespaceAdmin string // the user who adds keys; without a namespace, the device's administrator
	BackupUser     string
	Tag            string // the tag that the operator and its keys share, which lets it use them
	Keys           []settings.Certificate
}

func (w Wanted) hasKey(id string) bool {
	return slices.ContainsFunc(w.Keys, func(k settings.Certificate) bool { return k.Key == id })
}

// Access holds the input and the callbacks through which a [Device] interacts with the user
// of the command. All functions except Holders are required.
type Access struct {
	// Files maps a kind of passphrase to the file that the user named for it.
	Files map[Kind]string
	// Shares specifies where to get the shares that open the sealed file.
	Shares sealed.Shares
	// Holders returns the new holders of shares, given the current holders. It is nil if
	// the user named no holders.
	Holders func(old sealed.Group) (sealed.Group, error)
	// NewSignerPassphrase makes [Device.Finish] give the signer a new passphrase.
	NewSignerPassphrase bool
	// Read reads a passphrase from file, or prompts for it with question if file is empty.
	// flag is the command-line flag that would name the file. If isNew is true, the user
	// must type the passphrase twice.
	Read func(ctx context.Context, file, flag, question string, isNew bool) ([]byte, error)

	// Sealed is called after the sealed file at path was written with new shares.
	Sealed func(path string, f *sealed.File)
	// Step reports progress, such as a change of the device. Note reports other
	// information, Hint suggests a next step, and Warn reports a problem.
	Step, Note, Hint, Warn func(format string, args ...any)
}

// Device is the NetHSM of a signer. It is not safe for concurrent use.
type Device struct {
	Settings *setup.Signer
	Wanted   Wanted

	access Access
	// place locates the installation's files.
	place setup.Place
	trust nethsm.Trust
	// public is a client without credentials, for requests that need no login.
	public  *nethsm.Admin
	clients []*nethsm.Admin // to be closed
	held    []*nethsm.Held  // logins for adding keys, to be closed
	lock    *durable.Locked // nil until Lock

	vault     *vault            // nil until the sealed file is opened
	given     map[Kind][]string // passphrases read from files or the terminal
	typed     string            // the operator's passphrase as typed, if it has no file
	typedNext string            // the operator's next passphrase as typed, during a renewal
	accepted  map[string]string // by user: the passphrase with which an administrator has logged in
	exposure  exposure          // which server has seen the passphrases; zero unless Prepare was called
}

// Open prepares access to the device of a signer. It sends nothing, and reads no secret.
func Open(s *setup.Signer, a Access) (*Device, error) {
	trust, err := nethsm.ParseTrust(s.NetHSM.Trust)
	if err != nil {
		return nil, failure.Advise(failure.New(failure.Usage, err), "this is nethsm.trust in the signer's configuration; reprosign hsm pin %s shows what the device presents", s.NetHSM.URL)
	}
	d := &Device{Settings: s, Wanted: wantedBy(s), access: a, place: s.Place(), trust: trust, given: map[Kind][]string{}, accepted: map[string]string{}}
	if d.public, err = d.client("", ""); err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	return d, nil
}

func wantedBy(s *setup.Signer) Wanted {
	w := Wanted{
		Namespace: nethsm.Namespace(s.NetHSM.User), Operator: s.NetHSM.User, NamespaceAdmin: administrator,
		Tag: cmp.Or(s.NetHSM.Tag, nethsm.DefaultTag), Keys: keysOf(s),
	}
	// Only users outside of namespaces can make backups, so installations that share a
	// device each get their own backup user. Before firmware 3.0, user names may have only
	// letters and digits.
	w.BackupUser = cmp.Or(w.Namespace, w.Operator) + "Backup"
	if w.Namespace != "" {
		w.NamespaceAdmin = w.Namespace + "~" + administrator
	}
	return w
}

// keysOf returns the keys from the settings' tables [[certificate]] and [[secure_boot]].
func keysOf(s *setup.Signer) []settings.Certificate {
	keys := slices.Clone(s.Certificates)
	for _, k := range s.SecureBoot {
		keys = append(keys, settings.Certificate{File: k.File, Key: k.Key})
	}
	return keys
}

// Close closes the connections, releases the lock, and discards the key of the sealed file.
func (d *Device) Close() {
	for _, c := range d.clients {
		_ = c.Close() // it only closes connections
	}
	for _, h := range d.held {
		h.Close()
	}
	if d.vault != nil {
		d.vault.Close()
	}
	if d.lock != nil {
		_ = d.lock.Close() // nothing was written
	}
}

// ExpectedID returns the id of the device that was set up or restored, or "" if none is recorded.
func (d *Device) ExpectedID() (string, error) {
	const maxID = 1 << 10
	data, err := userfile.ReadFile(d.place.HSMDeviceID(), maxID)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("reading the id of the expected HSM: %w", err)
	}
	return strings.TrimSpace(string(data)), nil
}

// SetExpectedID records id as the ID of the signer's device.
func (d *Device) SetExpectedID(id string) error {
	if err := durable.Install(d.place.HSMDeviceID(), []byte(id+"\n"), publicMode); err != nil {
		return fmt.Errorf("recording the id of the HSM: %w", err)
	}
	return nil
}

// exists reports false only if file is known to be missing. After any other error it
// reports true, so that the error surfaces when the caller reads the file.
func exists(file string) bool {
	_, err := os.Stat(file)
	return !errors.Is(err, fs.ErrNotExist)
}

// writePrivate replaces file with text, readable only by its owner. It creates missing
// directories.
func writePrivate(file, text string) error {
	if err := os.MkdirAll(filepath.Dir(file), privateDirMode); err != nil {
		return err
	}
	return setup.Rewrite(durable.File{Path: file, Data: []byte(text), Mode: privateMode})
}

// removeDurably removes file, if it exists, and syncs its directory.
func removeDurably(file string) error {
	if err := os.Remove(file); err != nil {
		return osfile.IgnoreMissing(err)
	}
	return durable.SyncDirectory(filepath.Dir(file))
}
