package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/service/program"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// loadKey returns the attestation key, and a check whether it can sign now. A key in ssh-agent
// need not be there yet.
func loadKey(s settings.Rebuilder) (key attest.SigningKey, available func(context.Context) error, err error) {
	private, err := config.OpenKey(s.Key)
	if err == nil {
		key, err = attest.NewSigningKey(s.Name, private)
	}
	if err != nil {
		return key, nil, fmt.Errorf("loading the key of %q: %w", s.Name, err)
	}
	held, inAgent := private.(*sshagent.Key)
	switch {
	case !inAgent:
		return key, func(context.Context) error { return nil }, nil
	case config.AgentKey(s.Key) == nil: // the sandbox would not learn of the socket
		return key, nil, &program.UsageError{Err: errors.New("setting key: an OpenSSH public key must be in a regular file")}
	case held.Socket() == "": // no wait helps
		return key, nil, &program.UsageError{Err: fmt.Errorf("setting key selects a key in ssh-agent, but %s is not set; "+
			"under systemd, set it with Environment= (docs/operate/keys-and-policy.md)", sshagent.SocketVariable)}
	}
	return key, held.Check, nil
}
