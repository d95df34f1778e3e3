package main

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/signer/gpgagent"
)

// agentTimeout is long enough for the user to type a PIN, and for the agent to generate an
// RSA key.
const agentTimeout = 3 * time.Minute

// gpgAgent is the [setup.Device] for the keys of a gpg-agent, which may be on an OpenPGP
// card. Commands such as init use it to set up the signing keys.
type gpgAgent struct {
	*app

	pinFile string
}

// Locate implements [setup.Device]. If socket is empty, it uses the socket of the user's
// own agent. That agent need not be running, because Open starts it. Any other agent must
// answer a ping.
func (gpgAgent) Locate(ctx context.Context, socket string) (string, error) {
	ownSocket, err := ownAgentSocket(ctx)
	// err matters only for the user's own agent. Advise returns nil if err is nil.
	if socket == "" || socket == ownSocket {
		return ownSocket, failure.Advise(err, "install GnuPG, or name the socket: --hsm gpg-agent:SOCKET")
	}
	if socket, err = filepath.Abs(socket); err != nil {
		return "", err
	}
	return socket, gpgagent.Open(gpgagent.Config{Socket: socket}).Ping(ctx)
}

func ownAgentSocket(ctx context.Context) (string, error) {
	var out strings.Builder
	if err := process.Run(ctx, process.Streams{Stdout: &out}, "gpgconf", "--list-dirs", "agent-socket"); err != nil {
		return "", fmt.Errorf("asking gpgconf for the socket of gpg-agent: %w", err)
	}
	return strings.TrimSuffix(out.String(), "\n"), nil
}

// PIN implements [setup.Device].
func (g gpgAgent) PIN(ctx context.Context, _ string) ([]byte, error) {
	if g.pinFile == "" && !g.interactive() {
		return nil, nil
	}
	// The PIN is not a new secret, so isNew is false, and the user types it only once.
	return readPassphrase(ctx, g.pinFile, "--hsm-pin", "PIN of the card or passphrase of the key, which the signer stores; Enter for none", false)
}

// KeyID implements [setup.Device]. gpg-agent has no names for keys; it identifies a key by
// its keygrip, a hash of the public key.
func (gpgAgent) KeyID(_ string, public crypto.PublicKey) string {
	return gpgagent.Keygrip(public)
}

// Open implements [setup.Device].
func (g gpgAgent) Open(ctx context.Context, at setup.Attachment) (setup.HSM, error) {
	if own, err := ownAgentSocket(ctx); err == nil && own == at.Location {
		// Start the agent, as gpg does. If this fails, Ping reports that the agent is not
		// running.
		_ = process.Run(ctx, process.Streams{}, "gpgconf", "--launch", "gpg-agent")
	}
	device := gpgagent.Open(gpgagent.Config{
		Socket: at.Location, PIN: at.PIN, State: pinDirectory(at), Patience: agentTimeout,
		Waiting: func(reason string) { g.Say("HSM", reason) },
	})
	if err := device.Ping(ctx); err != nil {
		return nil, err
	}
	generate := func(ctx context.Context, name string, kind setup.KeyType) (string, error) {
		id, err := device.Generate(ctx, kind.RSABits())
		if err == nil {
			g.Warnf("the new key %s is not on a card, but in gpg-agent's file private-keys-v1.d/%s.key; reprosign backup does not include it", name, id)
		}
		return id, err
	}
	store := func(context.Context, string, crypto.Signer) error {
		return errors.New("gpg-agent does not have this key; add it with gpg --import (for Secure Boot: gpgsm --import), and use --certificate instead of --import-key")
	}
	return &attachedDevice{app: g.app, Attachment: at, device: device, keyID: g.KeyID, generate: generate, store: store, confirmPIN: device.ConfirmPIN}, nil
}
