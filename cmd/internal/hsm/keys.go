package hsm

import (
	"context"
	"crypto"
	"crypto/rsa"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/operate/setup"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/ceremony"
)

var _ setup.HSM = (*Device)(nil)

// Recorder returns the function that records the signatures of a new key. Without a state directory
// the signer has never run, and a monitor's first look at the count explains them.
func Recorder(state signingkey.State) func(id, purpose string) error {
	return func(id, purpose string) error {
		return ignoreNoState(state.Record(id, purpose, time.Now()))
	}
}

func (d *Device) step(what string) { d.access.Step("%s", what) }

// enterNamespace opens the namespace to add the key with an id to it.
func (d *Device) enterNamespace(ctx context.Context, id string) (*ceremony.Held, error) {
	if err := d.Lock(ctx); err != nil {
		return nil, err
	}
	// Before anybody is asked for a share or a passphrase.
	state, err := d.state(ctx)
	if err != nil {
		return nil, err
	}
	if state != operational {
		return nil, d.stateError(state)
	}
	if d.isSealed() { // otherwise the person need not have the passphrase of the device's administrator
		if err := d.checkExpected(ctx); err != nil {
			return nil, err
		}
	}
	operator, err := d.operatorPassphrase(ctx)
	if err != nil {
		return nil, err
	}
	inside, err := d.NamespaceAdmin(ctx)
	if err != nil {
		return nil, err
	}
	// The device is asked about the id, because this user may not read its version.
	if _, err := inside.Key(ctx, id); errors.Is(err, nethsm.ErrOldFirmware) {
		return nil, failure.Advise(fmt.Errorf("the HSM cannot have a key %s: %w", id, nethsm.ErrOldFirmware),
			"this key was not created; run reprosign hsm backup before the update, and this command again after it")
	}
	held, err := ceremony.Enter(ceremony.Users{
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

// Certify implements [setup.HSM].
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

// checkCreatable refuses to replace a key that was lost, and to take one of another type.
func (d *Device) checkCreatable(ctx context.Context, k setup.SigningKey) error {
	inside, err := d.NamespaceAdmin(ctx)
	if err != nil {
		return err
	}
	ids, err := inside.ListKeys(ctx)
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
	info, err := inside.Key(ctx, k.ID)
	if err == nil && k.Type != "" && typeOf(info) != k.Type {
		return failure.Usagef("the HSM has key %s already, of the type %s and not %s; choose another id", k.ID, typeOf(info), k.Type)
	}
	return err
}

// typeOf names the type of a key as the settings do.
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
	return held.Import(ctx, id, old, false)
}

// Signer implements [setup.HSM], for a key that [Device.Certify] has just returned.
func (d *Device) Signer(ctx context.Context, id, purpose string) (crypto.Signer, error) {
	return d.held[len(d.held)-1].Signer(ctx, id, purpose)
}
