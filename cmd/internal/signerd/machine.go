package signerd

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/ledger"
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
