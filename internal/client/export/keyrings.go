package export

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// approvedDir has all files with keys that sign on an approval. No pattern such as *.pgp or keys/*
// then adds them to a keyring by accident.
const approvedDir = "approved/"

// purpose is what a key signs in a suite.
type purpose struct {
	use          policy.Use
	suite, index string
}

// dir returns the start of the paths of its keyrings.
func (p purpose) dir() string {
	if p.use == policy.UseApproved {
		return approvedDir
	}
	return ""
}

// name is unique in dir, because the names of suites and indexes contain no dots.
func (p purpose) name() string {
	if p.index == "" {
		return p.suite
	}
	return p.suite + "." + p.index
}

// String implements fmt.Stringer.
func (p purpose) String() string {
	switch p.use {
	case policy.UseApproved:
		return "approved, not rebuilt, files and tags of suite " + p.suite
	case policy.UseIndex:
		return fmt.Sprintf("index %s of suite %s", p.index, p.suite)
	default:
		return "files of suite " + p.suite
	}
}

// period is a time in which the policies gave a key one purpose.
type period struct {
	Fingerprint string
	Purpose     purpose
	From        *policy.Version // the first policy that names it
	Until       *policy.Version // the first later one that does not; nil while the key is in use
}

// history is all periods, in the order of their beginnings.
type history []period

// historyOf reads the periods from policies, oldest first.
func historyOf(policies []*policy.Version) history {
	var h history
	for _, v := range policies {
		var named history
		for i := range v.Suites {
			for _, c := range v.Suites[i].Certificates {
				named = append(named, period{Fingerprint: c.Fingerprint, Purpose: purpose{c.Use, v.Suites[i].Name, c.Index}, From: v})
			}
		}
		for i, p := range h {
			if p.Until == nil && !named.uses(p.Fingerprint, p.Purpose) {
				h[i].Until = v
			}
		}
		for _, p := range named {
			if !h.uses(p.Fingerprint, p.Purpose) {
				h = append(h, p)
			}
		}
	}
	return h
}

// uses reports whether a key is still in use for a purpose.
func (h history) uses(fingerprint string, of purpose) bool {
	return slices.ContainsFunc(h, func(p period) bool { return p.Until == nil && p.Fingerprint == fingerprint && p.Purpose == of })
}

// fingerprints returns each key once.
func (h history) fingerprints() []string {
	var all []string
	for _, p := range h {
		all = appendOnce(all, p.Fingerprint)
	}
	return all
}

// inUse returns the periods that have not ended.
func (h history) inUse() history {
	return slices.DeleteFunc(slices.Clone(h), func(p period) bool { return p.Until != nil })
}

// split returns the periods of keys for approvals, and all others.
func (h history) split() (approved, others history) {
	for _, p := range h {
		if p.Purpose.use == policy.UseApproved {
			approved = append(approved, p)
		} else {
			others = append(others, p)
		}
	}
	return approved, others
}

// keyFile returns the file that describes a key.
func (h history) keyFile(fingerprint string) string {
	file := "keys/" + fingerprint + ".txt"
	if approved, _ := h.split(); slices.Contains(approved.fingerprints(), fingerprint) {
		return approvedDir + file
	}
	return file
}

// keyring is the keys of one purpose, by fingerprint. Keys of different purposes are never in
// one file: a client would accept each of them for everything.
type keyring struct {
	purpose
	current, retired []string
}

func (h history) keyrings() []keyring {
	var all []keyring
	for _, p := range h {
		i := slices.IndexFunc(all, func(r keyring) bool { return r.purpose == p.Purpose })
		if i < 0 {
			i = len(all)
			all = append(all, keyring{purpose: p.Purpose})
		}
		if r := &all[i]; h.uses(p.Fingerprint, p.Purpose) {
			r.current = appendOnce(r.current, p.Fingerprint)
		} else {
			r.retired = appendOnce(r.retired, p.Fingerprint)
		}
	}
	return all
}

func appendOnce(list []string, s string) []string {
	if slices.Contains(list, s) {
		return list
	}
	return append(list, s)
}

// addKeyrings adds the keys in use for each purpose, and the retired ones apart from them. It
// returns the name of the first keyring for files, if there is one.
func (k *keys) addKeyrings(to *collection) (first string) {
	for _, r := range k.history.keyrings() {
		current := k.keyringOf(r.current)
		to.addKeyring(r.dir()+r.name(), current)
		to.addKeyring(r.dir()+"retired/"+r.name(), k.keyringOf(r.retired))
		if len(current) > 0 && r.use == policy.UseArtifacts {
			first = cmp.Or(first, r.name()+".pgp")
		}
	}
	return first
}

// addKeyFiles adds a file for each key, with its dates of use before its certificate.
func (k *keys) addKeyFiles(to *collection) {
	for _, fingerprint := range k.history.fingerprints() {
		c := k.certificates[fingerprint]
		to.render(k.history.keyFile(fingerprint), "key", struct {
			Fingerprint, Validity string
			Published             *openpgp.Published
			Periods               history
		}{
			fingerprint, validity(c), c,
			slices.DeleteFunc(slices.Clone(k.history), func(p period) bool { return p.Fingerprint != fingerprint }),
		})
	}
}

// validity describes a certificate, which may be missing.
func validity(c *openpgp.Published) string {
	if c == nil {
		return ""
	}
	from := attest.At(c.Certificate().KeyCreated())
	if r, revoked := c.Revocation(); revoked {
		return fmt.Sprintf("from %v, revoked at %v: %v", from, attest.At(r.Created), r.Reason)
	}
	if end, ends := c.Certificate().Expires(); ends {
		return fmt.Sprintf("from %v until %v", from, attest.At(end))
	}
	return fmt.Sprintf("from %v, does not expire", from)
}

// withoutApproved returns the keys that clients get without choosing them one by one: from a
// keyring package, or by an address.
func (k *keys) withoutApproved() *keys {
	rest := *k
	_, rest.history = k.history.split()
	rest.certificates = certificates{}
	for _, c := range k.certificates.of(rest.history.fingerprints()) {
		rest.certificates[c.Certificate().Fingerprint()] = c
	}
	return &rest
}

// warnOfSharedApprovalKeys warns of keys for approvals that clients cannot tell from other keys. One policy
// cannot give a key both uses, but two can; and a policy does not know primary keys.
func (k *keys) warnOfSharedApprovalKeys(warn func(string, ...any)) {
	approved, others := k.history.split()
	for _, c := range k.certificates.of(approved.fingerprints()) {
		if slices.ContainsFunc(k.certificates.of(others.fingerprints()), func(other *openpgp.Published) bool { return primaryOf(other) == primaryOf(c) }) {
			warn("certificate %s has been named both for approvals and for files or an index, so its users may accept what was not rebuilt; "+
				"use a separate certificate for approvals", primaryOf(c))
		}
	}
}
