package setup

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// The paths of the private keys inside a publisher's CI secret. They are the paths that
// reprosign join uses.
const (
	packedKey  = "private/publisher/publisher.pem"
	packedSeed = "private/publisher/" + seedFile
)

const publisherAdvice = "pass a publisher's configuration with --config; `reprosign join INVITATION --role publisher --name ci --dir ci` writes one"

// CISecret returns a publisher's keys, trust file and settings as a secret for a CI job. The settings
// are in the secret's file config.toml.
func CISecret(s settings.CLI, trust evidence.Trust) (string, error) {
	if err := checkPublisherSettings(s); err != nil {
		return "", err
	}
	pinned, _, err := trust.Pinned()
	if err != nil {
		return "", err
	}
	secret := ciSecret{agentAdvice: publisherAdvice}
	packed := s
	packed.Dashboard = reachableDashboard(s.Dashboard, s.NATS.URL)
	packed.Key = secret.addKey(packedKey, s.Key)
	packed.NATS.Seed = secret.addKey(packedSeed, s.NATS.Seed)
	packed.NATS.CA = secret.addAuthority(s.NATS.CA)
	packed.Trust = secret.addTrust(trust)
	secret.addSettings(commandSettings, packed)
	encoded, err := secret.encode()
	if err != nil {
		return "", err
	}
	if err := checkNoOtherRole(s, pinned); err != nil {
		return "", err
	}
	return encoded, nil
}

func checkPublisherSettings(s settings.CLI) error {
	if s.Role != publisherName {
		err := failure.Usagef("the configuration is for a %s's commands, and no CI job can use it", s.Role)
		err = failure.Advise(err, "if a publisher has joined in the same directory, pass its %s with --config; otherwise %s", publisherSettings, publisherAdvice)
		return failure.Advise(err, "for a scheduled rebuilder, pass its %s with --config", rebuilderSettings)
	}
	if slices.Contains([]string{s.Name, s.Key, s.NATS.URL, s.NATS.Seed}, "") {
		return failure.Advise(failure.Usagef("the secret requires the settings name, key, nats.url and nats.seed"), publisherAdvice)
	}
	return nil
}

// checkNoOtherRole refuses settings that name a key of an admin, an approver or a
// rebuilder, so that such a key does not reach a CI job. The mistake is easy to make,
// because an admin may point the setting "key" at an admin key in order to withdraw
// releases.
func checkNoOtherRole(s settings.CLI, p *policy.Version) error {
	key, err := config.LoadKey(s.Key, s.Name)
	if err != nil {
		return err
	}
	seed, err := bus.LoadSeed(s.NATS.Seed)
	if err != nil {
		return err
	}
	refuse := func(file, owner string) error {
		return failure.Advise(failure.Usagef("%s is a key of %s, who has another role than publisher in policy %d", file, owner, p.Serial), publisherAdvice)
	}
	others := slices.Concat(p.Admins.Keys, p.Approvers)
	for _, r := range p.Rebuilders {
		if r.NATS == seed.Public() {
			return refuse(s.NATS.Seed, r.Key.Name())
		}
		others = append(others, r.Key)
	}
	i := slices.IndexFunc(others, func(other attest.VerifierKey) bool { return other.Fingerprint() == key.Fingerprint() })
	if i >= 0 {
		return refuse(s.Key, others[i].Name())
	}
	return nil
}
