package signerd

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// Machine gives administrative commands access to the settings, state and device of the
// signer on this machine.
type Machine struct {
	file     string // settings file; empty if this machine has no signer
	settings settings.Signer
	stderr   io.Writer
	device   key.Device // nil until a key is needed
}

// OpenMachine reads the signer's settings. Call Close after use.
func OpenMachine(file string, environ []string, stderr io.Writer) (*Machine, error) {
	s, err := config.Load(config.Source{File: file, Environ: environ}, Defaults())
	if err != nil {
		return nil, &daemon.UsageError{Err: err}
	}
	// Settings can name a secret as a systemd credential, which only the service receives.
	// A command that is run by hand reads the file from which the unit loads that
	// credential.
	for _, d := range settings.Devices() {
		if _, err := config.SecretFile(d.Secret(s)); err != nil {
			d.SetSecret(&s, filepath.Join(filepath.Dir(file), "private", "signer", "passphrase"))
		}
	}
	return &Machine{file: file, settings: s, stderr: stderr}, nil
}

// FindMachine searches for signer.toml where reprosign init puts it, and opens it as
// [OpenMachine] does. It prefers settings that list the certificate in the given file, and
// otherwise uses the first that it finds. If it finds none, it returns a Machine without
// settings. It ignores files that a user other than root or the current user could change.
func FindMachine(certificate string, environ []string, stderr io.Writer) (*Machine, error) {
	fingerprint, err := signingkey.Fingerprint(certificate)
	if err != nil {
		return nil, err
	}
	dirs := []string{filepath.Join(filepath.Dir(certificate), ".."), filepath.Dir(certificate), ".", "reprosign"}
	if i := slices.IndexFunc(environ, func(v string) bool { return strings.HasPrefix(v, config.FileVariable+"=") }); i >= 0 {
		dirs = append(dirs, filepath.Dir(strings.TrimPrefix(environ[i], config.FileVariable+"=")))
	}
	var first *Machine
	for _, dir := range append(dirs, "/etc/reprosign") {
		file, err := settingsIn(dir)
		if err != nil {
			continue
		}
		if err := checkTrusted(file); err != nil {
			fmt.Fprintf(stderr, "ignoring %s: %v; to use it, name it with --config\n", file, err)
			continue
		}
		m, err := OpenMachine(file, environ, stderr)
		if err != nil {
			return nil, err
		}
		if keyUses(m.settings).Has(fingerprint) {
			return m, nil
		}
		first = cmp.Or(first, m)
	}
	return cmp.Or(first, &Machine{stderr: stderr}), nil
}

// settingsIn returns the absolute path of signer.toml in dir, with symlinks in dir
// resolved. It returns an error if the file does not exist.
func settingsIn(dir string) (file string, err error) {
	dir, err = filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	dir, err = filepath.EvalSymlinks(dir)
	if err != nil {
		return "", err
	}
	file = filepath.Join(dir, "signer.toml")
	_, err = os.Lstat(file)
	return file, err
}

// checkTrusted returns an error if a user other than root or the current user could change
// or replace the file at the absolute path. The settings determine where a passphrase is
// sent, so a file that another user planted in a directory such as /tmp must not be used.
// The path is checked from the root down, so that no component can be replaced after its
// check.
func checkTrusted(path string) error {
	if parent := filepath.Dir(path); parent != path {
		if err := checkTrusted(parent); err != nil {
			return err
		}
	}
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	sticky := info.IsDir() && info.Mode()&os.ModeSticky != 0 // others can replace only their own files
	switch owner, ok := info.Sys().(*syscall.Stat_t); {
	case info.Mode()&os.ModeSymlink != 0:
		return fmt.Errorf("%s is a link", path)
	case !ok || owner.Uid != 0 && int(owner.Uid) != os.Geteuid():
		return fmt.Errorf("%s belongs to another user", path)
	case info.Mode()&0o022 != 0 && !sticky:
		return fmt.Errorf("other users can write to %s", path)
	}
	return nil
}

// Ceremony returns the [signingkey.Ceremony] with which commands create and change this
// signer's certificates.
func (m *Machine) Ceremony(stdout io.Writer) signingkey.Ceremony {
	return signingkey.Ceremony{
		Settings: m.file, Keys: keyUses(m.settings).OpenPGP, State: signingkey.State(m.settings.State),
		Open: m.openKey, OpenSecureBoot: m.openSecureBootKey, Facts: m.readFacts, Policy: sync.OnceValue(m.newestPolicy),
		Now: time.Now().Truncate(time.Second), Out: stdout, Notes: m.stderr,
	}
}

// newestPolicy returns the newest policy that the signer knows. It returns an empty policy
// if that cannot be read, because the failure must not block a revocation.
func (m *Machine) newestPolicy() *policy.Policy {
	trust, err := config.LoadPolicy(m.settings.Policy)
	if err != nil || ledger.RecallPolicies(m.settings.State, trust) != nil {
		return &policy.Policy{}
	}
	return &trust.Newest().Policy
}

// openKey opens a key for OpenPGP.
func (m *Machine) openKey(ctx context.Context, id string) (crypto.Signer, error) {
	if err := m.connect(); err != nil {
		return nil, err
	}
	k, err := m.device.Open(ctx, id)
	if err != nil {
		return nil, adviseStart(err)
	}
	if err := keyUses(m.settings).CheckOpenPGP(id, k.Public()); err != nil {
		return nil, err
	}
	return key.Signer(ctx, k), nil
}

func (m *Machine) openSecureBootKey(ctx context.Context, id string) (crypto.Signer, error) {
	if err := m.connect(); err != nil {
		return nil, err
	}
	k, err := openSecureBoot(ctx, m.device, keyUses(m.settings), id)
	if err != nil {
		return nil, adviseStart(err)
	}
	return key.SHA256Signer(ctx, k), nil
}

func (m *Machine) connect() (err error) {
	if m.device == nil {
		m.device, err = openDevice(m.settings, slog.New(slog.NewTextHandler(m.stderr, nil)))
	}
	return err
}

func adviseStart(err error) error {
	if errors.Is(err, key.ErrUnavailable) {
		return fmt.Errorf("%w; start the HSM and retry: a software HSM runs only while its installation does", err)
	}
	return err
}

// readFacts calls take for each entry in the signer's copy of the log.
func (m *Machine) readFacts(take func(translog.Fact) error) error {
	return ledger.ReadFacts(m.settings.State, take)
}

// Close closes the device, if it was opened.
func (m *Machine) Close() {
	if m.device != nil {
		_ = m.device.Close() // only releases connections
	}
}

// Import holds the operator's options for importing an existing OpenPGP key into a NetHSM.
type Import struct {
	SecretKey, Fingerprint, Passphrase string // key file, which key in it, and passphrase file
	Settings                           string // the signer's settings file
	Admin, AdminPassphrase             string // device user who may add keys, and passphrase file
	Key, Out                           string // key id in the device, and output file for the certificate
}

// Run imports the key, writes its certificate to i.Out, and prints its fingerprint. If it
// is interrupted, running it again completes the import.
func (i Import) Run(ctx context.Context, environ []string, stdout, stderr io.Writer) error {
	m, err := OpenMachine(i.Settings, environ, stderr)
	if err != nil {
		return err
	}
	s := m.settings
	if s.NetHSM.URL == "" {
		return errors.New("no NetHSM is configured: set nethsm.url; importing into a software device would only make another copy of the key")
	}
	operatorConfig, err := netHSMDevice(s.NetHSM).config(slog.New(slog.NewTextHandler(stderr, nil)))
	if err != nil {
		return err
	}
	existing, err := signingkey.ReadExisting(signingkey.ExistingSource{File: i.SecretKey, Fingerprint: i.Fingerprint, Passphrase: func(ctx context.Context, question string) ([]byte, error) {
		return readPassphrase(ctx, i.Passphrase, "passphrase", question)
	}})
	if err != nil {
		return err
	}
	defer existing.Forget()

	// Check the key and the output file before the device is changed.
	if err := keyUses(s).CheckOpenPGP(i.Key, existing.Certificate().SigningKey()); err != nil {
		return err
	}
	written, err := i.isWritten(existing.Certificate())
	if err != nil {
		return err
	}
	existing.Describe(stderr)
	session, err := nethsm.Enter(nethsm.Users{Operator: operatorConfig, Admin: i.Admin, Record: m.Ceremony(stdout).Record, AdminPassphrase: func() (string, error) {
		text, err := readPassphrase(ctx, i.AdminPassphrase, "admin-passphrase", "Passphrase of "+i.Admin+" on the device")
		return parsePassphrase(text), err
	}})
	if err != nil {
		return err
	}
	defer session.Close()
	// If the certificate file exists (written), an earlier run has made the test signature.
	// Import then skips it, provided that the device still has the key.
	if err := session.Import(ctx, i.Key, existing, written); err != nil {
		return err
	}
	if err := existing.KeepSubkeys(i.Out, func(format string, args ...any) { fmt.Fprintf(stderr, format+"\n", args...) }); err != nil {
		return err
	}
	if !written { // written last, so that its existence proves that the device has signed
		const mode = 0o644
		if err := durable.Install(i.Out, existing.Certificate().Armor(), mode); err != nil {
			return fmt.Errorf("the key is imported, but writing the certificate failed; run the command again: %w", err)
		}
	}
	fmt.Fprintf(stderr, `The device signs with this key, and %s contains its certificate. What you have to do now:
- Add a table [[certificate]] with this file and key = %q to the signer's configuration, and the fingerprint on standard output to the policy.
`, i.Out, i.Key)
	existing.Advise(stderr)
	_, err = fmt.Fprintln(stdout, existing.Certificate().Fingerprint())
	return err
}

// isWritten reports whether i.Out already contains c. It returns an error if the file has
// other content.
func (i Import) isWritten(c *openpgp.Certificate) (bool, error) {
	found, err := os.ReadFile(i.Out)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("looking for an earlier import: %w", err)
	case !bytes.Equal(found, c.Armor()):
		return false, fmt.Errorf("%s exists already, is not this key's current certificate, and is not replaced: name another file", i.Out)
	}
	return true, nil
}

// readPassphrase reads a passphrase from file, the value of the named flag. If file is
// empty, it prompts with question on the terminal. It does not use standard input, which
// may carry the key.
func readPassphrase(ctx context.Context, file, flag, question string) ([]byte, error) {
	if file != "" {
		if err := config.CheckSecretFlag(flag, file); err != nil {
			return nil, err
		}
		return config.ReadPassphraseFile(file)
	}
	text, err := input.AskSecret(ctx, question)
	if errors.Is(err, input.ErrNoTerminal) {
		return nil, fmt.Errorf("no terminal to ask for a passphrase, and no file named with --passphrase or --admin-passphrase: %w", err)
	}
	return text, err
}
