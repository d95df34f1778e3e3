package policyedit

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

// Theft is the admins' declaration that keys are stolen. It goes into the next policy, and
// makes the keys invalid from a given entry of the log on.
type Theft struct {
	// Keys names keys of the policy in force or of an earlier policy. Each is written as NAME, as
	// ROLE:NAME, or as the verifier key itself.
	Keys  []string
	Since int64 // the index of the first log entry at which the keys no longer count
}

// Review calls warn if t.Since is so late that all of releases would stay valid: more than
// one entry past their last decision. That decision stands in for the end of the log,
// because the command cannot read the log's size with a publisher's login.
func (t Theft) Review(releases []*bus.ReleaseStatus, warn func(string, ...any)) {
	last := int64(-1)
	for _, r := range releases {
		if r.LogIndex != nil {
			last = max(last, *r.LogIndex)
		}
	}
	if last >= 0 && t.Since > last+1 {
		warn("the last release was decided at entry %d of the log, so with --since %d all releases stay valid; "+
			"if the thief may have had a release signed, and not only an index or an exemption, run the command with an earlier entry", last, t.Since)
	}
}

// keyHolder is a key with its role, and the serial of the policy in which it was found.
type keyHolder struct {
	role   string
	key    attest.VerifierKey
	serial uint64
}

func (h keyHolder) hasSameKey(other keyHolder) bool {
	return h.key.Fingerprint() == other.key.Fingerprint()
}

func (h keyHolder) label() string { return h.role + ":" + h.key.Name() }

// holders returns the verifier keys of the log and of the parties in p, with their roles.
// The keys of one role are in the policy's order.
func holders(p *policy.Policy) (all []keyHolder) {
	add := func(role string, keys ...attest.VerifierKey) {
		for _, key := range keys {
			all = append(all, keyHolder{role, key, p.Serial})
		}
	}
	add("rebuilder", rebuilderKeys(p)...)
	add("admin", p.Admins.Keys...)
	add("approver", p.Approvers...)
	add("witness", witnessKeys(p)...)
	add("log", p.Log.Key)
	for _, c := range p.Coordinators {
		add("coordinator", c.Key)
	}
	for _, s := range p.Signers {
		add("signer", s.Key)
	}
	for _, b := range p.Publishers {
		add("publisher", b.Key)
	}
	return all
}

// Change returns a change that applies o, and then declares t.Keys stolen. It removes each
// rebuilder, admin, approver or witness that still uses a newly declared key. If a party in
// any other role still uses such a key, the change fails. known lists the policies so far,
// oldest first.
func (t Theft) Change(o Operators, known []*policy.Version) Change {
	return func(p *policy.Policy) error {
		if err := o.Apply(p); err != nil {
			return err
		}
		// removal collects the parties that still use a stolen key. It is applied as a second
		// change, which adjusts the thresholds again.
		removal := Operators{Threshold: o.Threshold, WitnessQuorum: o.WitnessQuorum}
		for _, name := range t.Keys {
			h, err := findHolder(name, known, p)
			if err != nil {
				return err
			}
			// There is no party to remove if the key was declared earlier, or if p no
			// longer has it.
			if !t.declare(p, h.key) || !slices.ContainsFunc(holders(p), h.hasSameKey) {
				continue
			}
			if err := removal.remove(h); err != nil {
				return err
			}
		}
		if err := removal.Apply(p); err != nil {
			return err
		}
		if removal.RemoveRebuilders != nil && len(p.Rebuilders) == 0 {
			return failure.Advise(failure.Usagef("--stolen: the policy would have no rebuilder left"),
				"create new keys with reprosign join in a new directory, and add --replace-key with its request.txt (docs/operate/stolen-key.md#the-only-rebuilder)")
		}
		return nil
	}
}

// declare adds key to p.Stolen, and reports whether it is new there. For a key that is
// already listed, it only updates Since.
func (t Theft) declare(p *policy.Policy, key attest.VerifierKey) bool {
	if i := slices.IndexFunc(p.Stolen, func(s policy.Stolen) bool { return s.Key.Fingerprint() == key.Fingerprint() }); i >= 0 {
		p.Stolen[i].Since = t.Since
		return false
	}
	p.Stolen = append(p.Stolen, policy.Stolen{Key: key, Since: t.Since})
	return true
}

// remove adds h to the parties that o removes. It returns an error if a key in that role
// must be replaced instead.
func (o *Operators) remove(h keyHolder) error {
	names, ok := map[string]*[]string{
		"rebuilder": &o.RemoveRebuilders, "admin": &o.RemoveAdmins, "approver": &o.RemoveApprovers, "witness": &o.RemoveWitnesses,
	}[h.role]
	if ok {
		*names = append(*names, h.key.Name())
		return nil
	}
	command := "reprosign join --role " + h.role + " and reprosign policy edit --replace-key"
	if h.role == "log" {
		command = "reprosign log end"
	}
	return failure.Advise(failure.Usagef("--stolen: %s %s must get a new key first", h.role, h.key.Name()),
		"replace the key with %s; then run this command again with --stolen %v", command, h.key)
}

// findHolder returns the key that has or had name. known lists the policies so far, oldest
// first, and next is the policy that is being drafted. If several keys match, findHolder
// chooses the key that the policy in force has and next lacks, because the same command is
// replacing that key. It returns an error if no single key results.
func findHolder(name string, known []*policy.Version, next *policy.Policy) (keyHolder, error) {
	found := holdersNamed(name, known)
	current := known[len(known)-1]
	replaced := slices.DeleteFunc(slices.Clone(found), func(h keyHolder) bool {
		return h.serial != current.Serial || slices.ContainsFunc(holders(next), h.hasSameKey)
	})
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(replaced) == 1:
		return replaced[0], nil
	case len(found) == 0:
		return keyHolder{}, unknownHolder(name, known)
	}
	return keyHolder{}, ambiguousHolder(name, found, current.Stolen)
}

// ambiguousHolder returns the error for a name that matches several keys, with advice on
// how to select each key. This is typical for a repeated command: one key is then already
// declared stolen, and the other is its replacement.
func ambiguousHolder(name string, found []keyHolder, declared []policy.Stolen) error {
	err := failure.Usagef("--stolen: %d keys have had the name %s; name each stolen key", len(found), name)
	var advice []string
	for _, h := range slices.Backward(found) {
		selector := h.label()
		if slices.ContainsFunc(found, func(other keyHolder) bool { return other.label() == selector && !other.hasSameKey(h) }) {
			selector = h.key.String()
		}
		description := fmt.Sprintf("the key of %s %s in policy %d", h.role, h.key.Name(), h.serial)
		if i := slices.IndexFunc(declared, func(s policy.Stolen) bool { return h.hasSameKey(keyHolder{key: s.Key}) }); i >= 0 {
			err = failure.Usagef("--stolen: %s is declared stolen already, since entry %d", description, declared[i].Since)
			advice = append(advice, fmt.Sprintf("to change the entry for %s: --stolen %s", description, selector))
		} else {
			advice = append(advice, fmt.Sprintf("only if %s is stolen: --stolen %s", description, selector))
		}
	}
	for _, line := range advice {
		err = failure.Advise(err, "%s", line)
	}
	return err
}

var openPGPFingerprint = regexp.MustCompile(`^[[:xdigit:]]{40}$`)

func unknownHolder(name string, known []*policy.Version) error {
	if openPGPFingerprint.MatchString(name) {
		return failure.Advise(failure.Usagef("--stolen does not take an OpenPGP key"),
			"revoke it with reprosign-signer key revoke, and create a new key with reprosign signer add-key (docs/operate/stolen-key.md#an-openpgp-signing-key)")
	}
	oldest := known[0]
	current := known[len(known)-1]
	advice := fmt.Sprintf("policy %d has %s", current.Serial, strings.Join(labels(&current.Policy), ", "))
	if !oldest.Previous.IsZero() {
		advice += "; for the keys of earlier policies, pass --policy with the trust.json of reprosign trust export"
	}
	return failure.Advise(failure.Usagef("--stolen: no key is called %q in the policies from %d on", name, oldest.Serial), "%s", advice)
}

// Known returns the verified chain of policies that ends with p.Current, oldest first. It
// includes the policies of p.Earlier that p.Current links back to.
func (p Proposal) Known() ([]*policy.Version, error) {
	trust, err := evidence.Trust{Policy: p.Current.Envelope}.WithHistory(p.Earlier)
	if err != nil {
		return nil, err
	}
	chain, err := trust.Chain()
	if err != nil {
		return nil, err
	}
	return chain.Since(0), nil
}

// FindKey returns the key that has or had name, and its role. name has one of the forms of
// [Theft].Keys. If several keys match, it chooses the key that is declared stolen, and
// fails unless there is exactly one. known lists the policies so far, oldest first.
func FindKey(name string, known []*policy.Version) (role string, key attest.VerifierKey, err error) {
	current := &known[len(known)-1].Policy
	found := holdersNamed(name, known)
	declared := slices.DeleteFunc(slices.Clone(found), func(h keyHolder) bool {
		// MaxInt64 matches a declaration that takes effect at any log entry.
		_, stolen := current.StolenAt(h.key, math.MaxInt64)
		return !stolen
	})
	if len(declared) == 1 {
		found = declared
	}
	switch len(found) {
	case 0:
		return "", key, failure.Advise(failure.Usagef("no policy has a key with the name or fingerprint %q, and there is no such file", name),
			"policy %d has %s", current.Serial, strings.Join(labels(current), ", "))
	case 1:
		return found[0].role, found[0].key, nil
	}
	err = failure.Usagef("%d keys have had the name %s; pass one of the following keys instead of the name", len(found), name)
	for _, h := range found {
		err = failure.Advise(err, "%s in policy %d is %v", h.label(), h.serial, h.key)
	}
	return "", key, err
}

// holdersNamed returns the keys that have had a name, the newest first.
func holdersNamed(name string, known []*policy.Version) (found []keyHolder) {
	for _, v := range slices.Backward(known) {
		for _, h := range holders(&v.Policy) {
			if slices.Contains([]string{h.key.Name(), h.label(), h.key.String()}, name) && !slices.ContainsFunc(found, h.hasSameKey) {
				found = append(found, h)
			}
		}
	}
	return found
}

func labels(p *policy.Policy) (all []string) {
	for _, h := range holders(p) {
		all = append(all, h.label())
	}
	return all
}
