package setup

import (
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// The paths of the private keys inside a rebuilder's CI secret: the key that signs its
// votes, and the seed with which it logs in to NATS. They are the paths that reprosign join
// uses.
const (
	packedAttestationKey = "private/rebuilder/" + attestationFile
	packedRebuilderSeed  = "private/rebuilder/" + seedFile
)

const rebuilderAdvice = "pass the rebuilder.toml that `reprosign join INVITATION --name NAME --dir DIRECTORY` writes, with the keys that it creates"

// IsRebuilderSettings reports whether file has the name that join gives to a rebuilder's settings.
func IsRebuilderSettings(file string) bool { return filepath.Base(file) == rebuilderSettings }

// RebuilderSecret returns the keys, the policy and the settings of the rebuilder that file configures,
// as a secret for a scheduled CI job. The settings are in the secret's file rebuilder.toml.
func RebuilderSecret(file string) (string, error) {
	s, err := config.Load(config.Source{File: file}, settings.Rebuilder{Explain: true})
	if err != nil {
		return "", err
	}
	if s.Name == "" || s.Key == "" || s.Policy == "" || s.NATS.URL == "" || s.NATS.Seed == "" {
		return "", failure.Advise(failure.Usagef("the secret requires the settings name, key, policy, nats.url and nats.seed"), rebuilderAdvice)
	}
	chain, err := config.LoadPolicy(s.Policy)
	if err != nil {
		return "", err
	}
	place := Place{Dir: filepath.Dir(file)}
	secret := ciSecret{agentAdvice: rebuilderAdvice}
	packed := portableSettings(s)
	packed.Key = secret.addKey(packedAttestationKey, s.Key)
	packed.NATS.URL = place.PublicBus(s.NATS.URL)
	packed.NATS.Seed = secret.addKey(packedRebuilderSeed, s.NATS.Seed)
	packed.NATS.CA = secret.addAuthority(s.NATS.CA)
	packed.Policy = secret.addTrust(evidence.Trust{Policy: chain.Newest().Envelope})
	// Write explain even if it is false, because its default is true.
	secret.addSettings(rebuilderSettings, packed, "explain")
	line, err := secret.encode()
	if err != nil {
		return "", err
	}
	if err := place.checkRebuilderKeys(s, chain.Newest()); err != nil {
		return "", err
	}
	return line, nil
}

// portableSettings returns the subset of s that determines who the rebuilder is, what it
// builds and what it uploads. It drops the settings that describe this machine, such as
// directories and limits, which the job sets for its runner.
func portableSettings(s settings.Rebuilder) settings.Rebuilder {
	portable := settings.Rebuilder{Name: s.Name, Explain: s.Explain, Backends: s.Backends}
	// Golang was copied as a part of Backends. These two of its fields are local paths.
	portable.Golang.Go = ""
	portable.Golang.Cache = ""
	return portable
}

// checkRebuilderKeys returns an error unless s names the rebuilder's own keys. They must be
// listed in pinned, the policy that the rebuilder trusts, or in the join request that is
// stored at p. This keeps an admin key out of the secret. Refusing the admin keys of pinned
// would not be enough, because pinned does not yet list an operator who has just joined as
// an admin.
func (p Place) checkRebuilderKeys(s settings.Rebuilder, pinned *policy.Version) error {
	key, err := config.LoadKey(s.Key, s.Name)
	if err != nil {
		return err
	}
	seed, err := bus.LoadSeed(s.NATS.Seed)
	if err != nil {
		return err
	}
	matches := func(listedKey attest.VerifierKey, listedSeed string) bool {
		return listedKey.Fingerprint() == key.Fingerprint() && listedSeed == seed.Public()
	}
	if listed, err := pinned.Rebuilder(s.Name); err == nil && matches(listed.Key, listed.NATS) {
		return nil
	}
	request := p.requestOf(rebuilderName)
	if requested, _, err := readRequest(request); err == nil && matches(requested.Key, requested.NATS) {
		return nil
	}
	return failure.Advise(failure.Usagef("the settings key and nats.seed do not name the keys that policy %d or %s lists for rebuilder %s",
		pinned.Serial, request, s.Name), rebuilderAdvice)
}
