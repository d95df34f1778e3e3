package setup

import (
	"bytes"
	"context"
	"crypto"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// Driver is the NetHSM driver that an [Installer] uses. The command supplies it, so that
// this package does not depend on the device's client.
type Driver interface {
	// Trust returns the setting by which the signer authenticates the device at url. given
	// is the user's value for that setting, and may be empty.
	Trust(ctx context.Context, url, given string) (string, error)
	// CheckID returns an error if a key on the device cannot have this id. An id that it
	// accepts must be safe as a file name.
	CheckID(id string) error
	// Prepare makes the device of a new installation operational and adds the signer's users.
	// It skips the steps that are done.
	Prepare(context.Context, Installation) (HSM, error)
	// Open opens the prepared device of a signer.
	Open(context.Context, *Signer) (HSM, error)
	// CheckLogin returns an error if the device of s rejects passphrase, which is the
	// content of a passphrase file, or if it is not the expected device. If the device does
	// not respond, it only warns.
	CheckLogin(ctx context.Context, s *Signer, passphrase []byte) error
}

// HSM is a device that is open for new keys. Its methods can be called again after an interruption.
type HSM interface {
	// Certify creates the key k and its certificate, unless they already exist. A lifetime
	// of 0 means that the certificate does not expire.
	Certify(ctx context.Context, k SigningKey, lifetime time.Duration) (*openpgp.Certificate, error)
	// Import stores a key under an id, unless it is there already, and tests that it signs.
	Import(ctx context.Context, id string, key *signingkey.Existing) error
	// Signer returns a signer for a single signature by the key id. The signature is
	// recorded with purpose.
	Signer(ctx context.Context, id, purpose string) (crypto.Signer, error)
	// CertifyX509 creates an [RSA2048] key called name, unless an RSA key of that name
	// exists. It calls selfSign to create the key's certificate, unless the device stores
	// one, and records that signature. It returns the key's id in the device and the
	// certificate.
	CertifyX509(ctx context.Context, name string, selfSign SelfSign) (id string, c signingkey.X509, err error)
	// ImportX509 stores private, the key of c, under name, unless it is already there, and
	// tests that it signs. It returns the key's id in the device.
	ImportX509(ctx context.Context, name string, c signingkey.X509, private crypto.Signer) (id string, err error)
	// FindX509 returns the device's id for the key called name. It fails unless that is the
	// key of c.
	FindX509(ctx context.Context, name string, c signingkey.X509) (id string, err error)
	// Finish is called when a key is complete, before its certificate is written. For a
	// NetHSM it makes a backup.
	Finish(context.Context) error
	Close()
}

// SelfSign creates a self-signed Secure Boot certificate with the given key.
type SelfSign func(crypto.Signer) (signingkey.X509, error)

// KeyImport names an existing key that users already trust. The zero value means that there
// is no such key.
type KeyImport struct {
	File           string // from gpg --export-secret-keys
	Fingerprint    string // required if several keys in the file can sign
	PassphraseFile string // if empty, the user is prompted
	Certificate    string // instead of File: from gpg --export, for a key that the device holds already

	onDevice *signingkey.Existing // the content of Certificate, once it is read
}

func (k KeyImport) given() bool { return k.File != "" || k.Certificate != "" }

// readCertificate reads the file k.Certificate, if it is set, into k.onDevice. It reads the
// file only once, since it may be a pipe.
func (k *KeyImport) readCertificate() (err error) {
	if k.Certificate != "" && k.onDevice == nil {
		k.onDevice, err = signingkey.ReadExistingCertificate(k.Certificate, k.Fingerprint)
	}
	return err
}

// readKey reads the existing key that k names, or returns nil if k is zero. For a key that
// is already on the device, it reads only the certificate. Call
// [signingkey.Existing.Forget] after use.
func (i Installer) readKey(k KeyImport) (*signingkey.Existing, error) {
	if k.Certificate != "" {
		err := k.readCertificate()
		if err == nil {
			i.KeyRead(k.onDevice)
		}
		return k.onDevice, err
	}
	if k.File == "" {
		if k != (KeyImport{}) {
			return nil, failure.Usagef("--fingerprint and --import-passphrase require --import-key")
		}
		return nil, nil
	}
	existing, err := signingkey.ReadExisting(signingkey.ExistingSource{File: k.File, Fingerprint: k.Fingerprint, Passphrase: func(ctx context.Context, question string) ([]byte, error) {
		return i.KeyPassphrase(ctx, k.PassphraseFile, question)
	}})
	if err == nil {
		i.KeyRead(existing)
	}
	return existing, err
}

// provideKey creates the key k in hsm or, if k.Imported is set, imports the key existing.
// It returns the armored certificate.
func (i Installer) provideKey(ctx context.Context, hsm HSM, k SigningKey, existing *signingkey.Existing) ([]byte, error) {
	if !k.Imported {
		return certify(ctx, hsm, k)
	}
	if err := hsm.Import(ctx, k.ID, existing); err != nil {
		return nil, err
	}
	if err := hsm.Finish(ctx); err != nil {
		return nil, err
	}
	i.KeyImported(existing)
	return existing.Certificate().Armor(), nil
}

// certify creates the key k in hsm, and returns its armored certificate.
func certify(ctx context.Context, hsm HSM, k SigningKey) ([]byte, error) {
	certificate, err := hsm.Certify(ctx, k, k.lifetime())
	if err != nil {
		return nil, err
	}
	return certificate.Armor(), hsm.Finish(ctx)
}

// prepareHSM prepares and opens the device of a new installation. The result's Certify
// method also writes a revocation certificate.
func (i Installer) prepareHSM(ctx context.Context, in Installation) (HSM, error) {
	// The state directory receives the record of signatures. systemd later hands it to the
	// signer's user.
	if err := makeDirectory(Directory{string(in.SignerState()), privateDir}); err != nil {
		return nil, err
	}
	hsm, err := i.startHSM(ctx, in)
	if err != nil {
		return nil, err
	}
	return revocableHSM{hsm, in.Place, i.Hint}, nil
}

// SignerState returns the state directory of the installation's signer.
func (in Installation) SignerState() signingkey.State { return signingkey.State(in.state(signerName)) }

// startHSM opens the device of in, after preparing it if it is a NetHSM. For the software
// HSM it first starts the process, which runs until the result is closed.
func (i Installer) startHSM(ctx context.Context, in Installation) (HSM, error) {
	if in.device != nil {
		return in.device.Open(ctx, Attachment{Location: in.location(), PIN: in.pin, State: in.SignerState(), Place: in.Place})
	}
	if in.HSM != SoftwareHSM {
		return i.Driver.Prepare(ctx, in)
	}
	p, err := startSoftHSM(ctx, in.softHSMArgs())
	if err != nil {
		return nil, err
	}
	hsm, err := i.Driver.Prepare(ctx, in)
	if err != nil {
		p.Stop(softHSMStopTimeout)
		return nil, err
	}
	return softHSM{hsm, p}, nil
}

const softHSMStopTimeout = 10 * time.Second

// softHSM is the software HSM with its process.
type softHSM struct {
	HSM

	process *process.Process
}

// Close implements [HSM].
func (s softHSM) Close() {
	s.HSM.Close()
	s.process.Stop(softHSMStopTimeout)
}

// wakeSoftHSM starts the signer's software HSM if reprosign run would start one, and it is
// not running. Call stop after use.
func (s *Signer) wakeSoftHSM(ctx context.Context) (stop func(), err error) {
	dir := s.Place().Dir
	address := strings.TrimPrefix(s.NetHSM.URL, "http://")
	processes, _ := selectProcesses(dir, []string{hsmName}) // most installations have none
	// Start it only if it is the signer's device, and does not run already.
	needsStart := len(processes) > 0 && slices.Contains(processes[0].Args, address) && Process{Health: address}.checkStopped(ctx, dir) == nil
	if !needsStart {
		return func() {}, nil
	}
	release, err := LockRun(dir, []string{hsmName})
	if err != nil {
		return nil, err
	}
	p, err := startSoftHSM(ctx, processes[0].Args)
	if err != nil {
		release()
		return nil, err
	}
	return func() {
		p.Stop(softHSMStopTimeout)
		release()
	}, nil
}

// startSoftHSM starts the software HSM with args, and waits until it listens, which it
// signals by its first output.
func startSoftHSM(ctx context.Context, args []string) (*process.Process, error) {
	program, err := process.Beside(softHSMProgram)
	if err != nil {
		return nil, err
	}
	listening := make(chan struct{})
	var stderr bytes.Buffer
	p, err := process.Start(process.Command{
		Program: program, Args: args, Stdout: onWrite(sync.OnceFunc(func() { close(listening) })), Stderr: &stderr,
	})
	if err != nil {
		return nil, err
	}
	select {
	case <-listening:
		return p, nil
	case <-p.Exited():
		return nil, fmt.Errorf("the software HSM exited (%s): %s", p.Ended(), bytes.TrimSpace(stderr.Bytes()))
	case <-ctx.Done():
		p.Stop(softHSMStopTimeout)
		return nil, ctx.Err()
	}
}

// onWrite is an [io.Writer] that calls the function for each write, and discards the data.
type onWrite func()

// Write implements [io.Writer].
func (f onWrite) Write(data []byte) (int, error) {
	f()
	return len(data), nil
}

// revocableHSM wraps an [HSM] so that Certify also writes a revocation certificate for the
// key.
type revocableHSM struct {
	HSM

	place Place
	hint  func(format string, args ...any)
}

// Certify implements [HSM]. It writes the revocation certificate before the caller stores
// the key's certificate, so that an interruption cannot leave a certificate that nobody can
// revoke.
func (r revocableHSM) Certify(ctx context.Context, k SigningKey, lifetime time.Duration) (*openpgp.Certificate, error) {
	c, err := r.HSM.Certify(ctx, k, lifetime)
	if err != nil {
		return nil, err
	}
	file := r.place.Revocation(k.ID)
	plan := Plan{
		Directories: []Directory{{r.place.Public("private"), privateDir}, {filepath.Dir(file), privateDir}},
		Files: []File{{file, "revocation certificate", private, func(ctx context.Context) ([]byte, error) {
			key, err := r.Signer(ctx, k.ID, "revocation")
			if err != nil {
				return nil, err
			}
			return signingkey.RevocationCertificate(c, key)
		}}},
	}
	if _, err := plan.Make(ctx); err != nil {
		return nil, err
	}
	if err := signingkey.CheckRevocationCertificate(c, file); err != nil {
		return nil, err
	}
	r.hint("%s revokes key %s if it is stolen or lost; keep it private, and store a copy elsewhere", file, k.ID)
	return c, nil
}

// Revocation returns the file with the revocation certificate of a key that the HSM has created.
func (p Place) Revocation(id string) string { return p.Private(revocationsDir, id+".asc") }
