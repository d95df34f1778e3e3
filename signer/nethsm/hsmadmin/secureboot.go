package hsmadmin

import (
	"context"
	"crypto"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// CertifyX509 implements [setup.HSM]. It creates an RSA key for Secure Boot, called id, and
// its self-signed X.509 certificate, unless they exist. It stores a copy of the certificate
// in the NetHSM, so that an interrupted command continues with the same certificate, and so
// that reprosign does not give the key an OpenPGP certificate later. The first result is id.
func (d *Device) CertifyX509(ctx context.Context, id string, selfSign setup.SelfSign) (_ string, c signingkey.X509, err error) {
	namespace, err := d.enterNamespace(ctx, id)
	if err != nil {
		return "", c, err
	}
	if err := d.checkCreatable(ctx, setup.SigningKey{ID: id}); err != nil {
		return "", c, err
	}
	if err := d.markBackupDue(); err != nil {
		return "", c, err
	}
	// stored is the certificate that the device has for the key, or nil if it has none.
	stored, err := namespace.EnsureKey(ctx, nethsm.KeySpec{ID: id, Type: nethsm.RSA, Bits: setup.RSA2048.RSABits()})
	switch {
	case err != nil:
	case stored == nil:
		c, err = d.storeX509(ctx, id, selfSign)
	case !signingkey.LooksLikeX509(stored):
		err = errOpenPGPKey(id)
	default:
		// Reuse the stored certificate, after checking that it belongs to the key.
		c, err = signingkey.ParseX509("its certificate in the HSM", stored)
		if err == nil {
			_, err = d.FindX509(ctx, id, c)
		}
	}
	return id, c, err
}

func errOpenPGPKey(id string) error {
	return failure.Usagef("key %s has an OpenPGP certificate in the HSM; Secure Boot requires a key that signs nothing else", id)
}

// storeX509 creates a self-signed certificate for key id, and stores it in the device.
func (d *Device) storeX509(ctx context.Context, id string, selfSign setup.SelfSign) (c signingkey.X509, err error) {
	admin, err := d.NamespaceAdmin(ctx)
	if err != nil {
		return c, err
	}
	device, err := d.openAsSigner(ctx)
	if err != nil {
		return c, err
	}
	defer device.Close()
	if c, err = SignX509(ctx, device, d.Settings.KeyState(), id, selfSign); err != nil {
		return c, err
	}
	d.step("key " + id + " signed its certificate, which the HSM counts as a signature")
	return c, admin.PutCertificate(ctx, id, c.DER())
}

// FindX509 implements [setup.HSM]. It needs no administrator.
func (d *Device) FindX509(ctx context.Context, id string, c signingkey.X509) (string, error) {
	device, err := d.openAsSigner(ctx)
	if err != nil {
		return "", err
	}
	defer device.Close()
	return id, CheckX509(ctx, device, id, c)
}

// openAsSigner opens the device with the signer's login.
func (d *Device) openAsSigner(ctx context.Context) (*nethsm.Device, error) {
	passphrase, err := d.operatorPassphrase(ctx)
	if err != nil {
		return nil, err
	}
	return nethsm.Open(d.config(d.Wanted.Operator, passphrase))
}

// SignX509 calls selfSign with a signer for the key called id in device, which need not be
// a NetHSM. It records the signature in state before making it, so that monitors can
// account for the device's signature counter.
func SignX509(ctx context.Context, device key.Device, state signingkey.State, id string, selfSign setup.SelfSign) (signingkey.X509, error) {
	k, err := key.OpenSHA256(ctx, device, id)
	if err != nil {
		return signingkey.X509{}, err
	}
	return selfSign(signingkey.Recording(key.SHA256Signer(ctx, k), func() error { return Recorder(state)(id, "certificate") }))
}

// CheckX509 returns an error unless the key called id in device is the key of the
// certificate c. device need not be a NetHSM.
func CheckX509(ctx context.Context, device key.Device, id string, c signingkey.X509) error {
	k, err := key.OpenSHA256(ctx, device, id)
	if err != nil {
		return err
	}
	return c.CheckKey(id, k.Public())
}

// matchesX509 reports whether the device has the key of the Secure Boot certificate k.File.
// info describes the device's key, and is nil if there is none. On a mismatch it records a
// problem without a fix: setup creates neither such a key nor its certificate, because
// firmware would not trust new ones.
func (s *survey) matchesX509(k settings.Certificate, info *nethsm.KeyInfo) bool {
	c, err := signingkey.ReadX509(k.File)
	switch {
	case err != nil:
		s.addProblem(err.Error(), "restore the published certificate of key "+k.Key+"; for a new key, remove its table [[secure_boot]] and run reprosign secure-boot enable")
	case info == nil:
		s.addProblem(fmt.Sprintf("the HSM does not have key %s of %s", k.Key, k.File),
			"reprosign hsm restore puts a backup on a new device; if the key is no longer used, remove its table [[secure_boot]]")
	case !c.HasKey(info.Public):
		s.addProblem(fmt.Sprintf("key %s in the HSM is not the key of %s", k.Key, k.File), "correct its table [[secure_boot]], or "+lostAdvice)
	default:
		return true
	}
	s.markLastAsStopping()
	return false
}

// x509Test is the message that an imported key signs as a test. It is not DER, so firmware
// cannot mistake the signature for that of a program.
const x509Test = "This is a test signature by a key that reprosign is going to use for Secure Boot.\n"

// ImportX509 implements [setup.HSM].
func (d *Device) ImportX509(ctx context.Context, id string, c signingkey.X509, private crypto.Signer) (string, error) {
	namespace, err := d.enterNamespace(ctx, id)
	if err != nil {
		return "", err
	}
	device, err := d.openAsSigner(ctx)
	if err != nil {
		return "", err
	}
	defer device.Close()
	err = ImportX509(ctx, device, d.Settings.KeyState(), id, c, func() error {
		if err := d.markBackupDue(); err != nil {
			return err
		}
		return namespace.ImportKey(ctx, id, private)
	})
	if err != nil {
		return "", err
	}
	d.step("the HSM has imported key " + id + " and signed a test text, which it counts as a signature")
	return id, d.ensureX509Stored(ctx, id, c)
}

// ensureX509Stored stores c in the device if key id has no certificate yet, so that the key
// cannot get an OpenPGP certificate later. It returns an error if the key already has one
// for OpenPGP.
func (d *Device) ensureX509Stored(ctx context.Context, id string, c signingkey.X509) error {
	admin, err := d.NamespaceAdmin(ctx)
	if err != nil {
		return err
	}
	stored, err := admin.GetCertificate(ctx, id)
	switch {
	case errors.Is(err, key.ErrMisconfigured): // the key has no certificate
		return admin.PutCertificate(ctx, id, c.DER())
	case err == nil && !signingkey.LooksLikeX509(stored):
		return errOpenPGPKey(id)
	}
	return err
}

// ImportX509 calls store to import the key, unless device already has a key with this id.
// It then checks that the key matches c, and makes a test signature, which it first records
// in state. device need not be a NetHSM.
func ImportX509(ctx context.Context, device key.Device, state signingkey.State, id string, c signingkey.X509, store func() error) error {
	opened, err := device.Open(ctx, id)
	// Open reports a missing key as ErrMisconfigured.
	if errors.Is(err, key.ErrMisconfigured) {
		if err := store(); err != nil {
			return err
		}
		opened, err = device.Open(ctx, id)
	}
	if err != nil {
		return err
	}
	if !c.HasKey(opened.Public()) {
		return failure.Advise(failure.Usagef("key %s in the device is not the key of %s, and is not replaced", id, c.File),
			"choose another id; reprosign secure-boot enable takes it with --key-id")
	}
	k, err := key.OpenSHA256(ctx, device, id)
	if err != nil {
		return err
	}
	if err := Recorder(state)(id, "test signature"); err != nil {
		return err
	}
	digest := sha256.Sum256([]byte(x509Test))
	if _, err := key.SHA256Signer(ctx, k).Sign(nil, digest[:], crypto.SHA256); err != nil { // Sign verifies the signature
		return fmt.Errorf("testing the imported key, which stays in the device; run the command again when this is fixed: %w", err)
	}
	return nil
}
