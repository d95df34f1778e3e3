//go:build e2e

package repositories_test

import (
	"fmt"
	"os"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// keyPolicy is a policy that the real admins have signed, with the keys that it names for the index.
type keyPolicy struct {
	envelope *attest.Envelope
	serial   uint64
	keys     []repositoryKey
}

// policyRun is a sequence of policies, oldest first.
type policyRun []keyPolicy

// replaceKeyTwice returns the policies of the history, and four more. Each time, the admins add a key
// in one policy, and remove the old key in the next.
func (h *history) replaceKeyTwice() policyRun {
	first, second, third := h.indexKey(), h.newKey("second"), h.newKey("third")
	run := policyRun{{h.Pinned, 1, []repositoryKey{first}}, {h.Envelope, 2, []repositoryKey{first}}}
	for _, keys := range [][]repositoryKey{{first, second}, {second}, {second, third}, {third}} {
		previous := run[len(run)-1].envelope
		p := testkit.Must(policy.Parse(previous.Payload))
		p.Serial++
		p.Previous = previous.Digest()
		for i := range p.Suites {
			setIndexKeys(&p.Suites[i], keys)
		}
		run = append(run, keyPolicy{h.Seal(h.t, p), p.Serial, keys})
	}
	return run
}

func setIndexKeys(s *policy.Suite, keys []repositoryKey) {
	s.Certificates = slices.DeleteFunc(s.Certificates, func(c policy.Certificate) bool { return c.Use == policy.UseIndex })
	for _, key := range keys {
		s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: key.Fingerprint(), Use: policy.UseIndex, Index: evidencetest.IndexName, Shared: true})
	}
}

func (r policyRun) envelopes() (all []*attest.Envelope) {
	for _, p := range r {
		all = append(all, p.envelope)
	}
	return all
}

// keys returns each key of the policies once.
func (r policyRun) keys() (all []repositoryKey) {
	for _, p := range r {
		for _, key := range p.keys {
			if !slices.ContainsFunc(all, key.equal) {
				all = append(all, key)
			}
		}
	}
	return all
}

func (k repositoryKey) equal(other repositoryKey) bool { return k.Fingerprint() == other.Fingerprint() }

// upToLastWith returns r up to the last policy that names key.
func (r policyRun) upToLastWith(key repositoryKey) policyRun {
	for !slices.ContainsFunc(r[len(r)-1].keys, key.equal) {
		r = r[:len(r)-1]
	}
	return r
}

func (r policyRun) trustFile() evidence.Trust {
	last := len(r) - 1
	return evidence.Trust{Policy: r[last].envelope, History: r[:last].envelopes()}
}

func (r policyRun) String() string {
	return fmt.Sprintf("policies %d to %d", r[0].serial, r[len(r)-1].serial)
}

// randomExcerpt returns the policy at a position of the rotation, with none, some or all of its history.
func (u *unusualTrial) randomExcerpt(last int) policyRun {
	first := oneOf(u.dice, last, last, u.rolls.IntN(last+1), 0)
	return u.rotation[first : last+1]
}

// enableWithRandomTrust enables the check with an old or a new trust file.
func (u *unusualTrial) enableWithRandomTrust() {
	u.current = oneOf(u.dice, 0, 1, u.rolls.IntN(len(u.rotation)))
	given := u.randomExcerpt(u.current)
	u.seen = append(u.seen, given...)
	u.logf("the user has %v", given)
	file := u.in(fmt.Sprintf("trust-%d.json", u.number))
	testkit.Check(u.t, os.WriteFile(file, testkit.Must(given.trustFile().Encode()), 0o644))
	u.publishHonestly()
	u.enableCheck("--trust", file)
}

// publishHonestly advances the admins by zero to three policies, and publishes an honest
// index and trust file at all of u.places. The caller must let the machine download the
// trust file.
func (u *unusualTrial) publishHonestly() {
	u.current = min(u.current+oneOf(u.dice, 0, 0, 1, 2, 3), len(u.rotation)-1)
	trust := u.randomExcerpt(u.current)
	u.seen = append(u.seen, trust...)
	u.logf("the admins publish %v", trust)
	for _, x := range u.places {
		x.replay(released)
	}
	for _, x := range u.places {
		x.put(trustPath, trust.trustFile())
		u.publishIndex(x)
	}
}

// publishIndex serves a new and honest index under the admins' current policy.
func (u *unusualTrial) publishIndex(x *thief) {
	x.policies = u.rotation[:u.current+1].envelopes()
	x.source.key = u.rotation[u.current].keys[0]
	x.list(truthful(u.hello), truthful(u.world))
	x.removeUnwantedSignature()
}
