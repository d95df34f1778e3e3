// Package hsm does what the commands reprosign hsm do: it compares a NetHSM with the signer's
// settings, makes it match them, changes its passphrases, backs it up and restores it.
//
// Call [Open] first, and [Device.Close] at the end.
//
// Every change first looks at the device, and every passphrase is on disk before the device gets
// it. So a command that was interrupted can be run again.
package hsm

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

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/operate/setup"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/ceremony"
)

// Modes of files and directories.
const (
	publicMode     fs.FileMode = 0o644
	privateMode    fs.FileMode = 0o600
	privateDirMode fs.FileMode = 0o700
)

// administrator is the user that a device has when it is provisioned.
const administrator = "admin"

// Wanted is what the signer's settings say about the device.
type Wanted struct {
	Namespace      string // empty if the operator is in none
	Operator       string // the signer's user
	NamespaceAdmin string // who adds keys; without a namespace, the device's administrator
	BackupUser     string
	Tag            string // of the operator and its keys
	Keys           []settings.Certificate
}

func (w Wanted) hasKey(id string) bool {
	return slices.ContainsFunc(w.Keys, func(k settings.Certificate) bool { return k.Key == id })
}

// Access connects a [Device] with the person who runs the command. All functions but Holders are required.
type Access struct {
	// Files are those that the person named. They hold the passphrases that the device has now.
	Files map[Kind]string
	// Shares open the sealed file.
	Shares sealed.Shares
	// Holders returns who is to hold shares, given who does now. It is nil if the person named nobody.
	Holders func(old sealed.Group) (sealed.Group, error)
	// NewSignerPassphrase lets [Device.Finish] give the signer a new passphrase.
	NewSignerPassphrase bool
	// Read reads a passphrase from a file, or asks for it if file is empty. Flag is the one that
	// names the file. A new passphrase is typed twice.
	Read func(ctx context.Context, file, flag, question string, isNew bool) ([]byte, error)

	// Sealed is called when a file has new shares.
	Sealed func(path string, f *sealed.File)
	// Step is told each change of the device. Note gets other information, Hint what the person may do
	// next, and Warn what is wrong.
	Step, Note, Hint, Warn func(format string, args ...any)
}

// Device is the NetHSM of a signer. It is not safe for concurrent use.
type Device struct {
	Settings *setup.Signer
	Wanted   Wanted

	access  Access
	place   setup.Place
	trust   nethsm.Trust
	public  *nethsm.Admin
	clients []*nethsm.Admin  // to be closed
	held    []*ceremony.Held // to be closed
	lock    *durable.Locked  // nil until Lock

	vault     *vault            // nil until the sealed file is opened
	given     map[Kind][]string // passphrases from files or the terminal
	typed     string            // the operator's passphrase, if it is in no file
	typedNext string            // the one that it is to get then
	accepted  map[string]string // by user: the passphrase with which an administrator has logged in
	exposure  exposure          // zero unless Prepare was called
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
		Namespace: ceremony.Namespace(s.NetHSM.User), Operator: s.NetHSM.User, NamespaceAdmin: administrator,
		Tag: cmp.Or(s.NetHSM.Tag, ceremony.DefaultTag), Keys: keysOf(s),
	}
	// Only users outside of namespaces can make backups. Installations that share a device have one each.
	// Before firmware 3.0, names have only letters and digits.
	w.BackupUser = cmp.Or(w.Namespace, w.Operator) + "Backup"
	if w.Namespace != "" {
		w.NamespaceAdmin = w.Namespace + "~" + administrator
	}
	return w
}

// keysOf returns the tables [[certificate]] and [[secure_boot]].
func keysOf(s *setup.Signer) []settings.Certificate {
	keys := slices.Clone(s.Certificates)
	for _, k := range s.SecureBoot {
		keys = append(keys, settings.Certificate{File: k.File, Key: k.Key})
	}
	return keys
}

// Close gives up the connections and the lock, and forgets the key of the sealed file.
func (d *Device) Close() {
	for _, c := range d.clients {
		_ = c.Close() // it only gives up connections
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

// SetExpectedID records the id of the device.
func (d *Device) SetExpectedID(id string) error {
	if err := durable.Install(d.place.HSMDeviceID(), []byte(id+"\n"), publicMode); err != nil {
		return fmt.Errorf("recording the id of the HSM: %w", err)
	}
	return nil
}

// exists is false only if the file is known to be missing, so that reading it reports other errors.
func exists(file string) bool {
	_, err := os.Stat(file)
	return !errors.Is(err, fs.ErrNotExist)
}

// writePrivate replaces a file that only its owner can read. It creates the directories.
func writePrivate(file, text string) error {
	if err := os.MkdirAll(filepath.Dir(file), privateDirMode); err != nil {
		return err
	}
	return setup.Rewrite(durable.File{Path: file, Data: []byte(text), Mode: privateMode})
}

// removeDurably removes a file for good, if it exists.
func removeDurably(file string) error {
	if err := os.Remove(file); err != nil {
		return osfile.IgnoreMissing(err)
	}
	return durable.SyncDirectory(filepath.Dir(file))
}
