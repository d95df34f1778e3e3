package main

import (
	"context"
	"crypto"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/pkcs11"
)

// moduleVariables are the environment variables that name the configuration files of common
// PKCS #11 modules.
var moduleVariables = []string{"KMS_PKCS11_CONFIG", "OPENSC_CONF", "SOFTHSM2_CONF", "YUBIHSM_PKCS11_CONF"}

// pkcs11Token is the [setup.Device] for a hardware token or HSM behind a PKCS #11 module.
// Its location is a pkcs11: URI.
type pkcs11Token struct {
	*app
	pinFile string
}

// Locate implements [setup.Device]. For each of the [moduleVariables] that is set, it adds
// an attribute module-env to the URI unless there is one, because the signer will not run
// in this shell.
func (pkcs11Token) Locate(ctx context.Context, location string) (string, error) {
	given, err := pkcs11.ParseURI(location)
	if err != nil {
		return "", failure.Usagef("--hsm: %w", err)
	}
	for _, name := range moduleVariables {
		setsVariable := func(v string) bool { return strings.HasPrefix(v, name+"=") }
		if file := os.Getenv(name); file != "" && !slices.ContainsFunc(given.Env, setsVariable) {
			if file, err = filepath.Abs(file); err != nil {
				return "", err
			}
			location += "&module-env=" + name + "=" + strings.NewReplacer("%", "%25", "&", "%26").Replace(file)
		}
	}
	// This call only checks that the URI matches exactly one token.
	_, err = tokenRequiresPIN(ctx, location)
	return location, err
}

// tokenRequiresPIN reports whether the token at location requires a PIN. It returns an
// error unless location matches exactly one token.
func tokenRequiresPIN(ctx context.Context, location string) (bool, error) {
	uri, err := pkcs11.ParseURI(location)
	if err != nil {
		return false, err
	}
	return pkcs11.RequiresPIN(ctx, pkcs11.Config{URI: uri})
}

// PIN implements [setup.Device].
func (t pkcs11Token) PIN(ctx context.Context, location string) ([]byte, error) {
	if t.pinFile == "" {
		if required, err := tokenRequiresPIN(ctx, location); err != nil || !required {
			return nil, err
		}
	}
	// The PIN is not a new secret, so isNew is false, and the user types it only once.
	return readPassphrase(ctx, t.pinFile, "--hsm-pin", "The token's user PIN", false)
}

// KeyID implements [setup.Device]: a key's name is its label.
func (pkcs11Token) KeyID(name string, _ crypto.PublicKey) string { return name }

// Open implements [setup.Device].
func (t pkcs11Token) Open(_ context.Context, at setup.Attachment) (setup.HSM, error) {
	uri, err := pkcs11.ParseURI(at.Location)
	if err != nil {
		return nil, err
	}
	// Read the PIN first, so that a missing PIN is not reported as a fault of the token.
	if _, err := at.PIN(); err != nil {
		return nil, err
	}
	device, err := pkcs11.Open(pkcs11.Config{URI: uri, PIN: at.PIN, State: pinDirectory(at)})
	if err != nil {
		return nil, err
	}
	// A new signer is being set up as a systemd service.
	if at.Place.System() && !at.Stored {
		t.Notef("the signer loads the module as the user reprosign-signer, without access to USB devices and home directories; see docs/operate/other-devices.md if the module needs more")
	}
	generate := func(ctx context.Context, name string, kind setup.KeyType) (string, error) {
		return name, t.generate(ctx, device, name, kind)
	}
	return &attachedDevice{app: t.app, Attachment: at, device: device, keyID: t.KeyID, generate: generate, store: device.Import}, nil
}

// generate creates a key with the given label in the token. If the key already exists, it
// is used, provided that its type is suitable.
func (t pkcs11Token) generate(ctx context.Context, device *pkcs11.Device, label string, kind setup.KeyType) error {
	existing, err := device.Open(ctx, label)
	if err == nil {
		return t.useExistingKey("the token", label, existing, kind)
	}
	// ErrMisconfigured is how the driver reports that no key has the label.
	if !errors.Is(err, key.ErrMisconfigured) {
		return err
	}
	wanted := pkcs11.Ed25519
	if rsaType, ok := map[setup.KeyType]pkcs11.KeyType{setup.RSA2048: pkcs11.RSA2048, setup.RSA4096: pkcs11.RSA4096}[kind]; ok {
		wanted = rsaType
		t.Say("HSM", "generating an RSA key, which can take minutes")
	}
	if _, err := device.Generate(ctx, label, wanted); err != nil {
		return err
	}
	t.Say("HSM", "the token created key "+label)
	return nil
}
