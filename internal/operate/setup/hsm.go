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

// Driver is what an [Installer] needs of a NetHSM. The command supplies it,
// because no package below internal imports a device.
type Driver interface {
	// Trust returns the setting by which the signer authenticates the device at a URL. Given is
	// what the person said about it, and may be empty.
	Trust(ctx context.Context, url, given string) (string, error)
	// CheckID says why a key on the device cannot have this id. An id that it accepts is a safe
	// name for a file.
	CheckID(id string) error
	// Prepare makes the device of a new installation operational and adds the signer's users.
	// It skips the steps that are done.
	Prepare(context.Context, Installation) (HSM, error)
	// Open opens the prepared device of a signer.
	Open(context.Context, *Signer) (HSM, error)
	// CheckLogin fails if the device of a signer refuses the content of a file with its passphrase,
	// or is another device. It only warns if there is no answer.
	CheckLogin(ctx context.Context, s *Signer, passphrase []byte) error
}

// HSM is a device that is open for new keys. Its methods can be called again after an interruption.
type HSM interface {
	// Certify creates a key and its certificate, unless the id has them already.
	Certify(ctx context.Context, k SigningKey, lifetime time.Duration) (*openpgp.Certificate, error)
	// Import stores a key under an id, unless it is there already, and tests that it signs.
	Import(ctx context.Context, id string, key *signingkey.Existing) error
	// Signer returns a key for one signature, which is recorded with its purpose.
	Signer(ctx context.Context, id, purpose string) (crypto.Signer, error)
	// CertifyX509 creates an [RSA2048] key unless the name has an RSA key, and lets selfSign make its
	// certificate unless the device keeps one. The signature is recorded. It also returns the key's id in the device.
	CertifyX509(ctx context.Context, name string, selfSign SelfSign) (id string, c signingkey.X509, err error)
	// ImportX509 stores the key of a certificate under a name, unless it is there already, and tests that
	// it signs. It returns the key's id in the device.
	ImportX509(ctx context.Context, name string, c signingkey.X509, private crypto.Signer) (id string, err error)
	// FindX509 returns the id in the device of the key with a name. It fails unless that is the key of the certificate.
	FindX509(ctx context.Context, name string, c signingkey.X509) (id string, err error)
	// Finish is called when a key is complete, before its certificate is written. A NetHSM is backed up.
	Finish(context.Context) error
	Close()
}

// SelfSign has a key sign its certificate for Secure Boot.
type SelfSign func(crypto.Signer) (signingkey.X509, error)

// KeyImport names a key that users trust already. Its zero value names none.
type KeyImport struct {
	File           string // from gpg --export-secret-keys
	Fingerprint    string // required if several keys in the file can sign
	PassphraseFile string // empty means that the person is asked
	Certificate    string // instead of File: from gpg --export, for a key that the device holds already

	onDevice *signingkey.Existing // what Certificate contains, once it is read
}

func (k KeyImport) given() bool { return k.File != "" || k.Certificate != "" }

// readCertificate reads the certificate, if there is one. It does so once, since it may be a pipe.
func (k *KeyImport) readCertificate() (err error) {
	if k.Certificate != "" && k.onDevice == nil {
		k.onDevice, err = signingkey.ReadExistingCertificate(k.Certificate, k.Fingerprint)
	}
	return err
}

// readKey reads the key that is to be imported, or returns nil. Call [signingkey.Existing.Forget] after use.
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
	old, err := signingkey.ReadExisting(signingkey.ExistingSource{File: k.File, Fingerprint: k.Fingerprint, Passphrase: func(ctx context.Context, question string) ([]byte, error) {
		return i.KeyPassphrase(ctx, k.PassphraseFile, question)
	}})
	if err == nil {
		i.KeyRead(old)
	}
	return old, err
}

// provideKey has the HSM create a key, or import the old one, and returns its armored certificate.
func (i Installer) provideKey(ctx context.Context, hsm HSM, k SigningKey, old *signingkey.Existing) ([]byte, error) {
	if !k.Imported {
		return certify(ctx, hsm, k)
	}
	if err := hsm.Import(ctx, k.ID, old); err != nil {
		return nil, err
	}
	if err := hsm.Finish(ctx); err != nil {
		return nil, err
	}
	i.KeyImported(old)
	return old.Certificate().Armor(), nil
}

// certify has the HSM create a key, and returns its armored certificate.
func certify(ctx context.Context, hsm HSM, k SigningKey) ([]byte, error) {
	certificate, err := hsm.Certify(ctx, k, k.lifetime())
	if err != nil {
		return nil, err
	}
	return certificate.Armor(), hsm.Finish(ctx)
}

// prepareHSM prepares the HSM of a new installation.
func (i Installer) prepareHSM(ctx context.Context, in Installation) (HSM, error) {
	// It gets the record of signatures. systemd later gives it to the signer's user.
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

// startHSM has the driver prepare the HSM. The software HSM runs until it is closed.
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

// wakeSoftHSM starts the signer's software HSM if its installation is stopped. Call stop after use.
func (s *Signer) wakeSoftHSM(ctx context.Context) (stop func(), err error) {
	dir := s.Place().Dir
	address := strings.TrimPrefix(s.NetHSM.URL, "http://")
	list, _ := selectProcesses(dir, []string{hsmName}) // most installations have none
	stopped := len(list) > 0 && slices.Contains(list[0].Args, address) && Process{Health: address}.checkStopped(ctx, dir) == nil
	if !stopped {
		return func() {}, nil
	}
	release, err := LockRun(dir, []string{hsmName})
	if err != nil {
		return nil, err
	}
	p, err := startSoftHSM(ctx, list[0].Args)
	if err != nil {
		release()
		return nil, err
	}
	return func() {
		p.Stop(softHSMStopTimeout)
		release()
	}, nil
}

// startSoftHSM returns when the software HSM listens.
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

// onWrite is called for each write, whose data is discarded.
type onWrite func()

// Write implements [io.Writer].
func (f onWrite) Write(data []byte) (int, error) {
	f()
	return len(data), nil
}

// revocableHSM is an HSM whose new keys get a revocation certificate.
type revocableHSM struct {
	HSM

	place Place
	hint  func(format string, args ...any)
}

// Certify implements [HSM]. The caller writes the certificate afterwards, so that no interruption
// leaves a certificate without its revocation.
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
