package policy

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// Changes compares p with the earlier policy before. It returns the lines of
// [Policy.Sentences] that are gone, the lines that were added, and the labels of the
// parties whose keys were replaced.
//
// Deprecated: Changes misses differences that [Policy.Sentences] does not describe. Use
// reprosign policy check --previous, which shows every member that changes.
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

// namedKeys returns the keys that [Policy.Changes] compares. A party has two entries: its
// verifier key, and its NATS key, which is empty if the role has none.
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
