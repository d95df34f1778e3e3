package doctor

import (
	"math"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/health"
)

// examineRebuilderKeys reports the rebuilders on this machine that still use a key that
// newest declares stolen. Such a rebuilder cannot report this itself, because the bus locks
// it out before it reads the declaration.
func (in installation) examineRebuilderKeys(newest *policy.Policy) []health.Finding {
	if len(newest.Stolen) == 0 {
		return nil
	}
	var findings []health.Finding
	for _, p := range in.parts {
		if p.kind != rebuilder || !p.hasStolenKey(newest) {
			continue
		}
		findings = append(findings, health.Finding{
			Level: health.Problem, Topic: health.OwnKey, Name: p.name, Role: health.RoleRebuilder, Party: p.party,
			Text: "the key of rebuilder " + p.party + " on this machine is declared stolen",
			Advice: "create new keys with `reprosign join` in a new directory, and have an admin put its request into the policy; " +
				"then replace this rebuilder's keys with the new keys, and restart it (docs/operate/stolen-key.md#the-only-rebuilder)",
		})
	}
	return findings
}

// hasStolenKey reports whether newest declares the key of the rebuilder p stolen. It
// returns false if this user cannot read the key from a regular file.
func (p *part) hasStolenKey(newest *policy.Policy) bool {
	file, _ := config.SecretFile(p.rebuilder.Key)
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return false // a pipe can be read only once
	}
	private, err := config.OpenKey(p.rebuilder.Key)
	if err != nil {
		return false
	}
	key, err := attest.NewSigningKey(p.party, private)
	if err != nil {
		return false
	}
	// Ask about the largest log index, so that a declaration matches no matter from which
	// entry it applies.
	_, stolen := newest.StolenAt(key.VerifierKey, math.MaxInt64)
	return stolen
}
