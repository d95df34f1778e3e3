package setup

import (
	"context"
	"errors"
	"io/fs"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/sshagent"
)

// keyFile returns the file for a party's key, with the description what. If held is nil,
// the file gets a new private key. Otherwise it gets the OpenSSH public key of held, a key
// in ssh-agent. The path is the same in both cases, so systemd units, settings and backups
// need not distinguish them.
func keyFile(path, what string, held *sshagent.Key) File {
	if held == nil {
		return File{path, what, private, newKey(attest.Ed25519)}
	}
	return File{path, what + "; only its public half, the key is in ssh-agent", public, func(context.Context) ([]byte, error) { return held.PublicFile(), nil }}
}

// agentKey reads the OpenSSH public key in file, which selects a key in ssh-agent. It
// returns nil if file is "". installed is the path of the party's key file; if that exists,
// it must have the same key. flag is the flag that named file, for errors.
func agentKey(flag, file, installed string) (*sshagent.Key, error) {
	if file == "" {
		return nil, nil
	}
	secret, held, err := config.ReadKeyFile(file)
	clear(secret)
	if err != nil {
		return nil, failure.Usagef("%s: %w", flag, err)
	}
	if held == nil {
		return nil, failure.Usagef("%s: %s is not an OpenSSH public key; name the .pub file of a key in ssh-agent", flag, file)
	}
	secret, installedKey, err := config.ReadKeyFile(installed)
	clear(secret)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	case installedKey == nil || installedKey.String() != held.String():
		return nil, failure.Advise(failure.Usagef("%s: you have joined with another key, which is in %s", flag, installed),
			"join again with a new --dir, and ask an admin for reprosign policy edit --replace-key")
	}
	return held, nil
}

// useAgent sets o.heldKey and o.heldAdminKey to the ssh-agent keys that options.Key and
// options.AdminKey select.
func (o *Operator) useAgent(options JoinOptions) (err error) {
	if o.heldKey, err = agentKey("--key", options.Key, o.Private(rebuilderName, "attestation.pem")); err != nil {
		return err
	}
	if o.heldAdminKey, err = agentKey("--admin-key", options.AdminKey, o.AdminKey()); err != nil {
		return err
	}
	if o.heldKey != nil && o.heldAdminKey != nil && o.heldKey.String() == o.heldAdminKey.String() {
		return failure.Usagef("--key and --admin-key are the same key, but a policy allows each key only once")
	}
	return nil
}
