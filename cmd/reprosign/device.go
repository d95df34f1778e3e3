package main

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm/hsmadmin"
)

// testSignatureText is signed to test an existing key. The text declares itself a test,
// because users' tools would accept the signature as valid.
const testSignatureText = "This is a test signature by a key that reprosign is going to use. It stands for nothing.\n"

// deviceDrivers returns the setup drivers for gpg-agent, PKCS #11 tokens and key programs.
// pinFile is the file with the device's PIN or token, and may be empty.
func (a *app) deviceDrivers(pinFile string) map[setup.Kind]setup.Device {
	return map[setup.Kind]setup.Device{
		settings.GPGAgentKind:   gpgAgent{a, pinFile},
		settings.PKCS11Kind:     pkcs11Token{a, pinFile},
		settings.KeyProgramKind: keyProgram{a, pinFile},
	}
}

// attachedDevice implements [setup.HSM] for gpg-agent, PKCS #11 tokens and key programs.
// Commands such as init use it to create, import and certify signing keys. The function
// fields hold what differs between the kinds of device.
type attachedDevice struct {
	*app
	setup.Attachment

	device key.Device
	// keyID returns the device's id for the key with the given name and public key.
	keyID func(name string, public crypto.PublicKey) string
	// generate creates a key in the device, and returns its id. A device that names its
	// keys reuses an existing key of that name.
	generate func(ctx context.Context, name string, t setup.KeyType) (id string, err error)
	// store imports a key.
	store func(ctx context.Context, id string, private crypto.Signer) error
	// confirmPIN reports whether the PIN is known to be correct. It is nil for devices on
	// which every signature proves that.
	confirmPIN func(ctx context.Context, id string) (bool, error)
}

// useExistingKey prints that the existing key is used instead of a new key. It returns an
// error if wanted is set and names the other algorithm (Ed25519 or RSA). It also refuses an
// RSA key with fewer than 4096 bits, unless wanted is RSA-2048. deviceName is used in
// messages.
func (a *app) useExistingKey(deviceName, name string, existing key.Key, wanted setup.KeyType) error {
	_, isEd25519 := existing.Public().(ed25519.PublicKey)
	if wanted != "" && isEd25519 != (wanted == setup.Ed25519) {
		return fmt.Errorf("%s has a key %s, and its type is not %s: omit --key-type, or choose another name", deviceName, name, wanted)
	}
	public, isRSA := existing.Public().(*rsa.PublicKey)
	if isRSA && wanted != setup.RSA2048 && public.N.BitLen() < setup.RSA4096.RSABits() {
		return fmt.Errorf("%s has a key %s with %d bits, which is too short for a new certificate: choose another name, or pass its certificate with --certificate", deviceName, name, public.N.BitLen())
	}
	a.Say("HSM", deviceName+" has a key "+name+" already; it is used")
	return nil
}

// pinDirectory returns the directory in which a rejected PIN is recorded, so that repeated
// tries do not block the device. That is the signer's state directory if it exists and the
// PIN is the signer's stored PIN. Otherwise it returns "", and nothing is recorded.
func pinDirectory(at setup.Attachment) string {
	if _, err := os.Stat(string(at.State)); err != nil || !at.Stored {
		return ""
	}
	return string(at.State)
}

// certificatePath returns the file that stores the first certificate of the named key. The
// file lets an interrupted command resume with the same key and fingerprint. A NetHSM
// stores that certificate itself.
func (d *attachedDevice) certificatePath(name string) string {
	return d.Place.Private("hsm", name+".asc")
}

// Certify implements [setup.HSM]. It creates the key, has the key sign its own certificate,
// and stores that certificate. If an earlier call has stored a certificate, Certify returns
// it instead, after checking that the device has its key.
func (d *attachedDevice) Certify(ctx context.Context, wanted setup.SigningKey, lifetime time.Duration) (*openpgp.Certificate, error) {
	name := wanted.ID
	stored, err := signingkey.Read(d.certificatePath(name))
	if err == nil {
		return stored.Certificate(), d.checkKeyMatches(ctx, d.keyID(name, stored.Certificate().SigningKey()), stored.Certificate())
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	id, err := d.generate(ctx, name, wanted.Type)
	if err != nil {
		return nil, err
	}
	k, err := d.signer(ctx, id, "certificate")
	if err != nil {
		return nil, err
	}
	c, err := openpgp.Certify(openpgp.NewCertificate{UserID: wanted.UserID, Created: time.Now().Truncate(time.Second), Lifetime: lifetime}, k)
	if err != nil {
		return nil, fmt.Errorf("certifying key %s: %w", name, err)
	}
	if err := os.MkdirAll(filepath.Dir(d.certificatePath(name)), 0o700); err != nil {
		return nil, err
	}
	d.Say("HSM", "key "+name+" signed its certificate")
	return c, durable.Replace(d.certificatePath(name), c.Armor(), 0o600)
}

// CertifyX509 implements [setup.HSM].
func (d *attachedDevice) CertifyX509(ctx context.Context, name string, selfSign setup.SelfSign) (id string, c signingkey.X509, err error) {
	if id, err = d.generate(ctx, name, setup.RSA2048); err != nil {
		return "", c, err
	}
	c, err = hsmadmin.SignX509(ctx, d.device, d.State, id, selfSign)
	return id, c, err
}

// ImportX509 implements [setup.HSM].
func (d *attachedDevice) ImportX509(ctx context.Context, name string, c signingkey.X509, private crypto.Signer) (string, error) {
	id := d.keyID(name, c.PublicKey())
	return id, hsmadmin.ImportX509(ctx, d.device, d.State, id, c, func() error { return d.store(ctx, id, private) })
}

// FindX509 implements [setup.HSM].
func (d *attachedDevice) FindX509(ctx context.Context, name string, c signingkey.X509) (string, error) {
	id := d.keyID(name, c.PublicKey())
	return id, hsmadmin.CheckX509(ctx, d.device, id, c)
}

// Import implements [setup.HSM]. It stores the private key of old in the device, unless the
// device has the key already or old is only a certificate. In all cases it then checks the
// device's key with a test signature.
func (d *attachedDevice) Import(ctx context.Context, name string, old *signingkey.Existing) error {
	c := old.Certificate()
	id := d.keyID(name, c.SigningKey())
	// ErrMisconfigured means here that the device does not have the key yet.
	if _, err := d.device.Open(ctx, id); errors.Is(err, key.ErrMisconfigured) && old.HasSecret() {
		if err := old.Use(ctx, func(private crypto.Signer) error { return d.store(ctx, id, private) }); err != nil {
			return err
		}
	}
	if err := d.checkKeyMatches(ctx, id, c); err != nil {
		return err
	}
	k, err := d.signer(ctx, id, "test signature")
	if err != nil {
		return err
	}
	// SignBytes verifies the signature against the certificate, so success proves that the
	// key works.
	if _, err := openpgp.SignBytes(c, k, []byte(testSignatureText), openpgp.Options{Created: time.Now().Truncate(time.Second)}); err != nil {
		return err
	}
	if err := d.checkPIN(ctx, id); err != nil {
		return err
	}
	d.Say("HSM", "key "+c.Fingerprint()+" signed a test text")
	return nil
}

// checkPIN checks a PIN that is about to be stored for the signer, or warns that it cannot.
// There is nothing to check if the PIN is stored already or is empty, or if the device has
// no confirmPIN function.
func (d *attachedDevice) checkPIN(ctx context.Context, id string) error {
	if d.Stored || d.confirmPIN == nil {
		return nil
	}
	if secret, err := d.PIN(); err != nil || len(secret) == 0 {
		return err
	}
	confirmed, err := d.confirmPIN(ctx, id)
	if err == nil && !confirmed {
		d.Warnf("the PIN is stored unchecked, because the key is unlocked or needs none; if it is wrong, the signer stops when the device next asks for it")
	}
	return err
}

// checkKeyMatches returns an error unless the device's key id is the signing key of c.
func (d *attachedDevice) checkKeyMatches(ctx context.Context, id string, c *openpgp.Certificate) error {
	k, err := d.device.Open(ctx, id)
	if err != nil {
		return fmt.Errorf("looking for key %s in the device: %w", c.Fingerprint(), err)
	}
	if !key.SamePublic(k.Public(), c.SigningKey()) {
		return fmt.Errorf("key %q in the device is not %s: choose another name", id, c.Fingerprint())
	}
	return nil
}

// Signer implements [setup.HSM], for a key that Certify has made.
func (d *attachedDevice) Signer(ctx context.Context, name, purpose string) (crypto.Signer, error) {
	stored, err := signingkey.Read(d.certificatePath(name))
	if err != nil {
		return nil, err
	}
	return d.signer(ctx, d.keyID(name, stored.Certificate().SigningKey()), purpose)
}

// signer opens the key id, and records in the signer's state that it is about to make a
// signature for purpose. Monitors need that record to explain the device's count of
// signatures.
func (d *attachedDevice) signer(ctx context.Context, id, purpose string) (crypto.Signer, error) {
	// Read the PIN first, because a request to the device would time out while the user
	// types.
	if _, err := d.PIN(); err != nil {
		return nil, err
	}
	k, err := d.device.Open(ctx, id)
	if err != nil {
		return nil, err
	}
	return key.Signer(ctx, k), hsmadmin.Recorder(d.State)(id, purpose)
}

// Finish implements [setup.HSM]. Only the device's own tools can back it up.
func (*attachedDevice) Finish(context.Context) error { return nil }

// Close implements [setup.HSM].
func (d *attachedDevice) Close() { _ = d.device.Close() } // only releases connections
