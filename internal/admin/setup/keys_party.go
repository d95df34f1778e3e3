package setup

import (
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/bus"
)

// keyAlgorithms are the types of keys by role. The keys of coordinators and signers are
// P-256, so that stock cosign can check what they sign.
var keyAlgorithms = map[string]attest.Algorithm{
	"admin":       attest.Ed25519,
	"approver":    attest.Ed25519,
	"coordinator": attest.ECDSAP256,
	"link":        attest.Ed25519,
	"log":         attest.Ed25519,
	"publisher":   attest.Ed25519,
	"rebuilder":   attest.Ed25519,
	"signer":      attest.ECDSAP256,
	"witness":     attest.Cosignature,
}

// KeyRoles returns the roles that a [PartyKey] can have, sorted.
func KeyRoles() []string { return slices.Sorted(maps.Keys(keyAlgorithms)) }

// PartyKey is a key of a party in the policy. If Role is empty, it is an nkey, a key for
// logging in to the NATS bus, which has no name.
type PartyKey struct{ Role, Name string }

// Create writes a new private key to file, which must not exist, and returns its public key
// in the form that a policy uses.
func (k PartyKey) Create(file string) (string, error) {
	if k.Role == "" {
		seed, public, err := bus.GenerateNKey()
		if err != nil {
			return "", err
		}
		defer clear(seed)
		return public, config.WriteSecretFile(file, append(seed, '\n'))
	}
	alg, err := k.algorithm()
	if err != nil {
		return "", err
	}
	key, err := config.GenerateKey(alg)
	if err != nil {
		return "", err
	}
	public, err := config.PublicKey(alg, k.Name, key)
	if err != nil {
		return "", failure.Usagef("--name: %w", err)
	}
	return public.String(), config.WriteKey(file, key)
}

// Public returns the public key for file in the form that a policy uses. file contains a
// private key, or selects a key in ssh-agent.
func (k PartyKey) Public(file string) (string, error) {
	if k.Role == "" {
		return publicSeed(file)
	}
	alg, err := k.algorithm()
	if err != nil {
		return "", err
	}
	key, err := config.OpenKey(file)
	if err != nil {
		return "", err
	}
	if _, inAgent := key.(*sshagent.Key); inAgent && !slices.Contains([]string{"admin", "approver", "publisher", "rebuilder"}, k.Role) {
		return "", failure.Usagef("%s %w", file, config.ErrNotForAgent)
	}
	public, err := config.PublicKey(alg, k.Name, key)
	if err != nil {
		return "", failure.Usagef("--name: %w", err)
	}
	if public.Algorithm() != alg {
		return "", failure.Usagef("%s contains a key of type %v, but keys of role %s are %v", file, public.Algorithm(), k.Role, alg)
	}
	return public.String(), nil
}

// algorithm checks role and name, and returns the type of the key.
func (k PartyKey) algorithm() (attest.Algorithm, error) {
	alg, known := keyAlgorithms[k.Role]
	if !known {
		return alg, failure.Usagef("--role is %q, must be one of %s", k.Role, strings.Join(KeyRoles(), ", "))
	}
	if k.Role != "log" && k.Role != "witness" { // the policy checks the form of these names
		if err := attest.CheckName(k.Name); err != nil {
			return alg, failure.Usagef("--name: %w", err)
		}
	}
	return alg, nil
}
