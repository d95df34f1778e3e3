package bus

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"errors"
	"fmt"
	"regexp"

	"github.com/nats-io/nkeys"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/sshagent"
)

// GenerateNKey creates an nkey, the NATS key pair with which one party connects. It returns
// the private key, called the seed, which belongs in a file of mode 0600 on the party's
// machine, and the public key for the policy.
func GenerateNKey() (seed []byte, public string, err error) {
	pair, err := nkeys.CreateUser()
	if err != nil {
		return nil, "", fmt.Errorf("creating an nkey: %w", err)
	}
	defer pair.Wipe()
	if seed, err = pair.Seed(); err != nil {
		return nil, "", fmt.Errorf("creating an nkey: %w", err)
	}
	if public, err = pair.PublicKey(); err != nil {
		return nil, "", fmt.Errorf("creating an nkey: %w", err)
	}
	// Copy the seed, because it shares memory with pair, which is wiped on return.
	return bytes.Clone(seed), public, nil
}

// Seed is a private nkey. It prints as its public key.
type Seed struct {
	pair     nkeys.KeyPair // only the public half if agentKey is set
	agentKey *sshagent.Key
}

// LoadSeed reads a seed from a file that nobody but its owner may read, or
// from a systemd credential (see [config.ReadSecretFile]). An nkey is an Ed25519 key, so the
// file may also select one in ssh-agent (see [config.ReadKeyFile]).
func LoadSeed(path string) (Seed, error) {
	data, agentKey, err := config.ReadKeyFile(path)
	if err != nil {
		return Seed{}, fmt.Errorf("reading the NATS seed: %w", err)
	}
	if agentKey != nil {
		// A rebuilder calls config.AgentKey to find the agent's socket and hide it from
		// builds. That function reads only regular files, so refuse a pipe.
		if config.AgentKey(path) == nil {
			return Seed{}, fmt.Errorf("reading the NATS seed: the OpenSSH public key in %s must be in a regular file", path)
		}
		return seedInAgent(agentKey)
	}
	defer clear(data)
	pair, err := nkeys.FromSeed(bytes.TrimSpace(data))
	if err != nil {
		// Do not wrap err: it contains no part of the seed today, but the library might
		// change.
		return Seed{}, fmt.Errorf("reading the NATS seed: %s holds no nkey seed", path)
	}
	public, err := pair.PublicKey()
	if err != nil || !nkeys.IsValidPublicUserKey(public) {
		return Seed{}, fmt.Errorf("reading the NATS seed: %s is not the seed of a user nkey", path)
	}
	return Seed{pair: pair}, nil
}

func seedInAgent(agentKey *sshagent.Key) (Seed, error) {
	raw, _ := agentKey.Public().(ed25519.PublicKey)
	public, err := nkeys.Encode(nkeys.PrefixByteUser, raw)
	if err != nil {
		return Seed{}, fmt.Errorf("encoding the nkey of %v: %w", agentKey, err)
	}
	pair, err := nkeys.FromPublicKey(string(public))
	return Seed{pair, agentKey}, err
}

// Public returns the public nkey, as the policy names it.
func (s Seed) Public() string {
	if s.pair == nil {
		return ""
	}
	public, err := s.pair.PublicKey()
	if err != nil {
		return ""
	}
	return public
}

// String implements fmt.Stringer and keeps the seed out of logs.
func (s Seed) String() string { return s.Public() }

// GoString implements fmt.GoStringer and keeps the seed out of %#v output.
func (s Seed) GoString() string { return s.Public() }

// isNonce matches the authentication challenges of NATS. The server chooses the bytes to
// sign, and a key in ssh-agent may have other uses, so a malicious server could otherwise
// obtain a signature for another purpose. No statement, SSH login or digest has this form.
var isNonce = regexp.MustCompile(`^[A-Za-z0-9_-]{8,24}$`).Match

func (s Seed) sign(nonce []byte) ([]byte, error) {
	if s.pair == nil {
		return nil, errors.New("signing in to NATS without a seed")
	}
	if s.agentKey == nil {
		return s.pair.Sign(nonce)
	}
	if !isNonce(nonce) {
		return nil, errors.New("the server's challenge is not a nonce of NATS, so ssh-agent was not asked to sign it")
	}
	return s.agentKey.Sign(nil, nonce, crypto.Hash(0))
}
