package main

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/signer/keyprogram"
)

// keyProgram is the [setup.Device] for a key service, such as Vault or AWS KMS. The signer
// reaches the service by running a key program, and the device's location is that program's
// command line.
type keyProgram struct {
	*app

	// secretFile is the file with the token for the service, from --hsm-pin. It may be
	// empty.
	secretFile string
}

// Locate implements [setup.Device].
func (keyProgram) Locate(_ context.Context, command string) (string, error) {
	words, err := keyprogram.ParseCommand(command)
	if err != nil {
		return "", failure.Advise(failure.Usagef("--hsm: %w", err), "docs/operate/key-services.md has the commands for Vault, OpenBao and AWS KMS")
	}
	return strings.Join(words, " "), nil
}

// PIN implements [setup.Device]. The PIN of a key service is the token with which the
// program logs in.
func (p keyProgram) PIN(ctx context.Context, _ string) ([]byte, error) {
	if p.secretFile == "" && !p.interactive() {
		return nil, nil
	}
	// The token is not a new secret, so isNew is false, and the user types it only once.
	return readPassphrase(ctx, p.secretFile, "--hsm-pin", "Token for the key service, which the signer stores; Enter for none", false)
}

// KeyID implements [setup.Device].
func (keyProgram) KeyID(name string, _ crypto.PublicKey) string { return name }

// Open implements [setup.Device].
func (p keyProgram) Open(_ context.Context, at setup.Attachment) (setup.HSM, error) {
	// Read the token first, so that no request times out while the user types.
	if _, err := at.PIN(); err != nil {
		return nil, err
	}
	device, err := keyprogram.Open(at.Location, at.PIN)
	if err != nil {
		return nil, err
	}
	generate := func(ctx context.Context, name string, kind setup.KeyType) (string, error) {
		return name, p.generate(ctx, device, name, kind)
	}
	store := func(ctx context.Context, name string, private crypto.Signer) error {
		return failure.Advise(device.Import(ctx, name, private),
			"if the signer cannot import keys, import key %s with the service's own tools, and pass --certificate instead of --import-key", name)
	}
	return &attachedDevice{app: p.app, Attachment: at, device: device, keyID: p.KeyID, generate: generate, store: store}, nil
}

// generate creates the named key in the service. If the key already exists, it is used,
// provided that its type is suitable.
func (p keyProgram) generate(ctx context.Context, device *keyprogram.Device, name string, kind setup.KeyType) error {
	existing, err := device.Open(ctx, name)
	if err == nil {
		return p.useExistingKey("the service", name, existing, kind)
	}
	if !errors.Is(err, keyprogram.ErrNoKey) {
		return err
	}
	if err := device.Create(ctx, name, string(cmp.Or(kind, setup.Ed25519))); err != nil {
		return failure.Advise(err, "if the signer may not create keys, create key %s with the service's own tools", name)
	}
	p.Say("HSM", "the service created key "+name)
	return nil
}
