package policydiff

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Retired is a key that an earlier policy has removed or declared stolen. Admins should
// notice if a new policy or a join request brings such a key back.
type Retired struct {
	Key       string // the key's last role, such as "the bus key of publisher ci"
	RemovedBy uint64 // serial of the policy that removed it, or 0 if unknown
	StolenIn  uint64 // serial of the first policy that declares it stolen, or 0
}

// String describes the key and the policy that retired it.
func (r Retired) String() string {
	if r.StolenIn != 0 {
		return fmt.Sprintf("%s, which policy %d declared stolen", r.Key, r.StolenIn)
	}
	return fmt.Sprintf("%s, which policy %d removed", r.Key, r.RemovedBy)
}

// Returning returns the retired keys that next brings back, in any role and under any name.
// history holds the policies before next, oldest first. A key that the last of them still
// uses is not retired.
func Returning(history []*policy.Version, next *policy.Policy) []Retired {
	return retiredAmong(keysOf(next), history)
}

// AddsKeys reports whether the next policy has any key that the policy before it lacks.
func AddsKeys(before, next *policy.Policy) bool {
	return !containsAll(keysOf(before), keysOf(next))
}

// IsIn reports whether p already contains the request's party key, bus key and admin key,
// in any role.
func (r JoinRequest) IsIn(p *policy.Policy) bool { return containsAll(keysOf(p), r.keys()) }

// RetiredKeys is like [Returning] for the keys of the request.
func (r JoinRequest) RetiredKeys(history []*policy.Version) []Retired {
	return retiredAmong(r.keys(), history)
}

func (r JoinRequest) keys() (keys keyList) {
	keys.addParty(r.RequestedRole(), r.Party(), r.Key, r.NATS)
	if r.Admin != nil {
		keys.addSigning("admin", *r.Admin)
	}
	return keys
}

func retiredAmong(keys keyList, history []*policy.Version) (retired []Retired) {
	type use struct {
		key   listedKey
		index int // in history
	}
	lastUse := map[string]use{}
	for i, v := range history {
		for _, key := range keysOf(&v.Policy) {
			lastUse[key.id] = use{key, i}
		}
	}
	for _, key := range keys {
		last, used := lastUse[key.id]
		// The latest policy still uses the key.
		if used && last.index == len(history)-1 {
			continue
		}
		// A key that was declared stolen is retired even if history lacks the policies that
		// used it.
		r := Retired{Key: key.description, StolenIn: firstDeclaration(key.signing, history)}
		if used {
			r.Key = last.key.description
			r.RemovedBy = history[last.index+1].Serial
		}
		if (used || r.StolenIn != 0) && !slices.Contains(retired, r) {
			retired = append(retired, r)
		}
	}
	return retired
}

// firstDeclaration returns the serial of the first policy that declares a key stolen, or 0.
func firstDeclaration(key attest.VerifierKey, history []*policy.Version) uint64 {
	if key.IsZero() {
		return 0
	}
	for _, v := range history {
		if _, stolen := v.StolenAt(key, math.MaxInt64); stolen {
			return v.Serial
		}
	}
	return 0
}

// listedKey is a key of any kind in a policy.
type listedKey struct {
	id          string             // identifies the key regardless of its name
	description string             // for display
	signing     attest.VerifierKey // set only for verifier keys, since only these can be declared stolen
}

type keyList []listedKey

func keysOf(p *policy.Policy) (keys keyList) {
	keys.addSigning("admin", p.Admins.Keys...)
	keys.addSigning("approver", p.Approvers...)
	keys.addSigning("log", p.Log.Key)
	keys.addSigning("link signer", p.LinkKey)
	for _, w := range p.Witnesses.Keys {
		keys.addSigning(RoleWitness, w.Key)
	}
	for _, c := range p.Coordinators {
		keys.addParty(RoleCoordinator, c.Key.Name(), c.Key, c.NATS)
	}
	for _, s := range p.Signers {
		keys.addParty(RoleSigner, s.Key.Name(), s.Key, s.NATS)
	}
	for _, b := range p.Publishers {
		keys.addParty(RolePublisher, b.Key.Name(), b.Key, b.NATS)
	}
	for _, r := range p.Rebuilders {
		keys.addParty(RoleRebuilder, r.Key.Name(), r.Key, r.NATS)
	}
	for _, m := range p.Monitors {
		keys.addParty(RoleMonitor, m.Name, attest.VerifierKey{}, m.NATS)
	}
	for _, a := range p.Archives {
		keys.addFingerprints("key", "archive "+a.Name, slices.Concat(a.Keys, a.SnapshotKeys)...)
	}
	for i := range p.Suites {
		keys.addSuite(&p.Suites[i])
	}
	return keys
}

func containsAll(keys, others keyList) bool {
	for _, other := range others {
		if !slices.ContainsFunc(keys, func(key listedKey) bool { return key.id == other.id }) {
			return false
		}
	}
	return true
}

func (l *keyList) addSuite(s *policy.Suite) {
	suite := "suite " + s.Name
	for _, c := range s.Certificates {
		l.addFingerprints("certificate", suite, c.Fingerprint)
	}
	l.addFingerprints("Secure Boot certificate", suite, s.SecureBoot...)
	for _, rule := range s.Tags {
		for _, key := range rule.Keys {
			l.addFingerprints("tag key", rule.Source+" in "+suite, key.Fingerprint())
		}
	}
}

func (l *keyList) addSigning(role string, keys ...attest.VerifierKey) {
	for _, key := range keys {
		if !key.IsZero() {
			*l = append(*l, listedKey{id: key.Fingerprint().String(), description: "the key of " + role + " " + key.Name(), signing: key})
		}
	}
}

func (l *keyList) addParty(role, name string, key attest.VerifierKey, nkey string) {
	l.addSigning(role, key)
	if nkey != "" {
		*l = append(*l, listedKey{id: nkey, description: "the bus key of " + role + " " + name})
	}
}

func (l *keyList) addFingerprints(kind, owner string, fingerprints ...string) {
	for _, fingerprint := range fingerprints {
		*l = append(*l, listedKey{id: fingerprint, description: fmt.Sprintf("the %s %s of %s", kind, fingerprint, owner)})
	}
}
