package setup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// rebuilderSecrets is the part of an invitation, the file with which a machine joins, that
// lets another machine run the same rebuilder. It does not include the operator's admin
// key.
type rebuilderSecrets struct {
	Architecture string `json:"architecture"`
	Key          string `json:"key"` // content of the key file; only the public key if the key is in ssh-agent
	Name         string `json:"name"`
	Operator     string `json:"operator"`
	// Seed is the rebuilder's private key for the NATS bus.
	Seed string `json:"seed"`
}

// inviteRebuilder adds the name and keys of the rebuilder at p to invitation.
func inviteRebuilder(_ context.Context, i Installer, p Place, invitation *Invitation) error {
	f, err := readSettings(p.rebuilderFile())
	if err != nil {
		return err
	}
	request, _, err := readRequest(p.requestOf(rebuilderName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // the rebuilder of init has no request
		return err
	}
	const advice = "the invitation needs the rebuilder's keys, which only their owner can read"
	key, heldByAgent, err := config.ReadKeyFile(p.rebuilderSecret(f.inputPath("key"), attestationFile))
	if err != nil {
		return failure.Advise(err, advice)
	}
	defer clear(key)
	if heldByAgent != nil {
		key = heldByAgent.PublicFile()
		i.Warn("the rebuilder's key is in ssh-agent, so the invitation has only its public half; the new machine needs the same key in its ssh-agent")
	}
	seed, err := config.ReadSecretFile(p.rebuilderSecret(f.inputPath("nats.seed"), seedFile))
	if err != nil {
		return failure.Advise(err, advice)
	}
	defer clear(seed)
	name := f.get("name")
	invitation.Rebuilder = &rebuilderSecrets{
		Architecture: architectureOf(request), Key: string(key), Name: name, Operator: cmp.Or(request.Operator, name), Seed: string(seed),
	}
	return nil
}

// rebuilderSecret returns the path of the secret that setting names. If setting is a
// systemd credential, which only the unit can read, it returns the rebuilder's private file
// called name instead.
func (p Place) rebuilderSecret(setting, name string) string {
	if strings.HasPrefix(setting, "credential:") {
		return p.Private(rebuilderName, name)
	}
	return setting
}
