package policy

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// Changes says in sentences how a policy differs from the one before it: which rules are
// gone, which are new, and whose keys were replaced.
//
// Deprecated: it misses what [Policy.Sentences] does not say. Use reprosign policy check
// --previous, which shows every member that changes.
func (p *Policy) Changes(before *Policy) (gone, added, keys []string) {
	old, now := before.Sentences(), p.Sentences()
	for _, s := range old {
		if !slices.Contains(now, s) {
			gone = append(gone, strings.TrimSpace(s))
		}
	}
	for _, s := range now {
		if !slices.Contains(old, s) {
			added = append(added, strings.TrimSpace(s))
		}
	}
	// The sentences name parties, not their keys.
	former := before.namedKeys()
	for _, k := range p.namedKeys() {
		i := slices.IndexFunc(former, func(o namedKey) bool { return o.who == k.who })
		if i >= 0 && former[i].key != k.key {
			keys = append(keys, k.who)
		}
	}
	return gone, added, keys
}

// namedKey is a verifier key or NATS key, with a label for its owner.
type namedKey struct{ who, key string }

func (p *Policy) namedKeys() []namedKey {
	list := []namedKey{{"log " + p.Log.Origin, p.Log.Key.String()}}
	add := func(role string, key attest.VerifierKey, nats string) {
		list = append(list, namedKey{role + " " + key.Name(), key.String()}, namedKey{role + " " + key.Name() + ", for the bus", nats})
	}
	for _, k := range p.Admins.Keys {
		add("admin", k, "")
	}
	for _, k := range p.Approvers {
		add("approver", k, "")
	}
	for _, w := range p.Witnesses.Keys {
		add("witness", w.Key, "")
	}
	for _, c := range p.Coordinators {
		add("coordinator", c.Key, c.NATS)
	}
	for _, s := range p.Signers {
		add("signer", s.Key, s.NATS)
	}
	for i := range p.Publishers {
		add("publisher", p.Publishers[i].Key, p.Publishers[i].NATS)
	}
	for i := range p.Rebuilders {
		add("rebuilder", p.Rebuilders[i].Key, p.Rebuilders[i].NATS)
	}
	return list
}
