package hsmadmin

import (
	"context"
	"crypto"
	"crypto/rsa"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/signer/nethsm"
)

var _ setup.HSM = (*Device)(nil)

// Recorder returns a function that records in state, the signer's state directory, a
// signature made while setting up a key. Monitors compare the HSM's signature counter with
// the log, and need these records to account for signatures that are not logged.
//
// The function ignores a missing state directory: the signer has then never run here, and a
// monitor's first reading of the counter includes these signatures.
func Recorder(state signingkey.State) func(id, purpose string) error {
	return func(id, purpose string) error {
		return ignoreNoState(state.Record(id, purpose, time.Now()))
	}
}

func (d *Device) step(what string) { d.access.Step("%s", what) }

// enterNamespace prepares for adding the key id to the signer's namespace, its part of the
// NetHSM. It calls [Device.Lock], and returns clients for the signer's user and the
// namespace's administrator. [Device.Close] closes them.
func (d *Device) enterNamespace(ctx context.Context, id string) (*nethsm.Held, error) {
	if err := d.Lock(ctx); err != nil {
		return nil, err
	}
	// Check the state before prompting for a share or a passphrase.
	state, err := d.state(ctx)
	if err != nil {
		return nil, err
	}
	if state != operational {
		return nil, d.stateError(state)
	}
	// Check that this is the expected device. Reading its ID requires the passphrase of the
	// device's administrator. The person who runs this command is sure to have that only if
	// it is in the sealed file, which holds all administrative passphrases.
	if d.isSealed() {
		if err := d.checkExpected(ctx); err != nil {
			return nil, err
		}
	}
	operator, err := d.operatorPassphrase(ctx)
	if err != nil {
		return nil, err
	}
	admin, err := d.NamespaceAdmin(ctx)
	if err != nil {
		return nil, err
	}
	// Detect old firmware by requesting the key, because this user may not read the
	// firmware version.
	if _, err := admin.Key(ctx, id); errors.Is(err, nethsm.ErrOldFirmware) {
		return nil, failure.Advise(fmt.Errorf("the HSM cannot have a key %s: %w", id, nethsm.ErrOldFirmware),
			"this key was not created; run reprosign hsm backup before the update, and this command again after it")
	}
	// The login by NamespaceAdmin above has cached the working passphrase in d.accepted.
	held, err := nethsm.Enter(nethsm.Users{
		Operator:        d.config(d.Wanted.Operator, operator),
		AdminPassphrase: fixedPassphrase(d.accepted[d.Wanted.NamespaceAdmin]),
		Step:            d.step, Record: Recorder(d.Settings.KeyState()),
	})
	if err != nil {
		return nil, err
	}
	d.held = append(d.held, held)
	return held, nil
}

// Certify implements [setup.HSM]. It creates the key k and its OpenPGP certificate, unless
// they exist.
func (d *Device) Certify(ctx context.Context, k setup.SigningKey, lifetime time.Duration) (*openpgp.Certificate, error) {
	held, err := d.enterNamespace(ctx, k.ID)
	if err != nil {
		return nil, err
	}
	if err := d.checkCreatable(ctx, k); err != nil {
		return nil, err
	}
	if err := d.markBackupDue(); err != nil {
		return nil, err
	}
	spec := nethsm.KeySpec{ID: k.ID, Type: nethsm.Curve25519}
	if k.Type == setup.RSA4096 {
		spec.Type, spec.Bits = nethsm.RSA, 4096
	}
	return held.CertifyKey(ctx, spec, k.UserID, lifetime)
}

// checkCreatable returns an error if the device lacks k although a revocation certificate
// on disk shows that k once existed, or if the device has a key with k's ID and a type
// other than the one that k specifies.
func (d *Device) checkCreatable(ctx context.Context, k setup.SigningKey) error {
	admin, err := d.NamespaceAdmin(ctx)
	if err != nil {
		return err
	}
	ids, err := admin.ListKeys(ctx)
	if err != nil {
		return err
	}
	if !slices.Contains(ids, k.ID) {
		if file := d.place.Revocation(k.ID); exists(file) {
			return failure.Advise(fmt.Errorf("the HSM does not have key %s, but %s shows that the key existed", k.ID, file),
				"choose another id for a new key; otherwise "+lostAdvice)
		}
		return nil
	}
	info, err := admin.Key(ctx, k.ID)
	if err == nil && k.Type != "" && typeOf(info) != k.Type {
		return failure.Usagef("the HSM has key %s already, of the type %s and not %s; choose another id", k.ID, typeOf(info), k.Type)
	}
	return err
}

// typeOf returns the type of a key in the spelling of the settings.
func typeOf(info nethsm.KeyInfo) setup.KeyType {
	if public, ok := info.Public.(*rsa.PublicKey); ok {
		return setup.KeyType(fmt.Sprintf("rsa%d", public.N.BitLen()))
	}
	if info.Type == nethsm.Curve25519 {
		return setup.Ed25519
	}
	return setup.KeyType(info.Type)
}

// Import implements [setup.HSM].
func (d *Device) Import(ctx context.Context, id string, old *signingkey.Existing) error {
	held, err := d.enterNamespace(ctx, id)
	if err != nil {
		return err
	}
	if err := d.markBackupDue(); err != nil {
		return err
	}
	// false means that the test signature is made even if the device already has the key.
	return held.Import(ctx, id, old, false)
}

// Signer implements [setup.HSM]. Call it only after [Device.Certify] has succeeded for the
// key, because it reuses that login.
func (d *Device) Signer(ctx context.Context, id, purpose string) (crypto.Signer, error) {
	return d.held[len(d.held)-1].Signer(ctx, id, purpose)
}
