package hsm

import (
	"context"
	"crypto"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/signer/key"
)

// x509Test is what an imported key signs first. It is not DER, so firmware accepts that signature for nothing.
const x509Test = "This is a test signature by a key that reprosign is going to use for Secure Boot.\n"

// ImportX509 implements [setup.HSM].
func (d *Device) ImportX509(ctx context.Context, id string, c signingkey.X509, private crypto.Signer) (string, error) {
	held, err := d.enter(ctx, id)
	if err != nil {
		return "", err
	}
	device, err := d.asSigner(ctx)
	if err != nil {
		return "", err
	}
	defer device.Close()
	err = ImportX509(ctx, device, d.Settings.KeyState(), id, c, func() error {
		if err := d.markBackupDue(); err != nil {
			return err
		}
		return held.ImportKey(ctx, id, private)
	})
	if err != nil {
		return "", err
	}
	d.step("the HSM has imported key " + id + " and signed a test text, which it counts as a signature")
	return id, d.keepX509(ctx, id, c)
}

// keepX509 stores a certificate with a key that has none, so that the key gets none for OpenPGP.
func (d *Device) keepX509(ctx context.Context, id string, c signingkey.X509) error {
	admin, err := d.NamespaceAdmin(ctx)
	if err != nil {
		return err
	}
	stored, err := admin.GetCertificate(ctx, id)
	switch {
	case errors.Is(err, key.ErrMisconfigured): // which says that there is none
		return admin.PutCertificate(ctx, id, c.DER())
	case err == nil && !signingkey.LooksLikeX509(stored):
		return errOpenPGPKey(id)
	}
	return err
}

// ImportX509 calls store unless a device of any kind has a key with the id. That must then be the key
// of the certificate, and sign a test text. The signature is recorded first.
func ImportX509(ctx context.Context, device key.Device, state signingkey.State, id string, c signingkey.X509, store func() error) error {
	held, err := device.Open(ctx, id)
	if errors.Is(err, key.ErrMisconfigured) {
		if err := store(); err != nil {
			return err
		}
		held, err = device.Open(ctx, id)
	}
	if err != nil {
		return err
	}
	if !c.HasKey(held.Public()) {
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
	if _, err := key.SHA256Signer(ctx, k).Sign(nil, digest[:], crypto.SHA256); err != nil { // it verifies the answer
		return fmt.Errorf("testing the imported key, which stays in the device; run the command again when this is fixed: %w", err)
	}
	return nil
}
