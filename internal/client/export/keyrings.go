package export

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// approvedDir is the directory of an export for the keys that sign on an approval: people's
// permission to sign a file or tag that nobody rebuilt. Keeping these keys apart prevents a
// pattern such as *.pgp or keys/* from adding them to a keyring by accident.
const approvedDir = "approved/"

// purpose identifies the objects that a key signs: the files, an index or the approvals of
// a suite (a group of releases with its own keys, such as stable).
type purpose struct {
	// use is the kind of object. index is empty unless use is [policy.UseIndex].
	use          policy.Use
	suite, index string
}

// dir returns the directory prefix of the purpose's keyrings.
func (p purpose) dir() string {
	if p.use == policy.UseApproved {
		return approvedDir
	}
	return ""
}

// name returns the base name of the purpose's keyrings. It is unique within dir, because
// the names of suites and indexes contain no dots.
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

// period is a range of consecutive policies that name one key for one purpose.
type period struct {
	Fingerprint string
	Purpose     purpose
	From        *policy.Version // the first policy that names it
	Until       *policy.Version // the first later one that does not; nil while the key is in use
}

// history lists the periods of all keys, ordered by their start.
type history []period

// historyOf computes the history from policies, which must be sorted oldest first.
func historyOf(policies []*policy.Version) history {
	var h history
	for _, v := range policies {
		// named has a new period for each key and purpose that v names.
		var named history
		for i := range v.Suites {
			for _, c := range v.Suites[i].Certificates {
				named = append(named, period{Fingerprint: c.Fingerprint, Purpose: purpose{c.Use, v.Suites[i].Name, c.Index}, From: v})
			}
		}
		// End the open periods that v does not continue.
		for i, p := range h {
			if p.Until == nil && !named.uses(p.Fingerprint, p.Purpose) {
				h[i].Until = v
			}
		}
		// Start the periods that are not open yet.
		for _, p := range named {
			if !h.uses(p.Fingerprint, p.Purpose) {
				h = append(h, p)
			}
		}
	}
	return h
}

// uses reports whether a key is still in use for a purpose.
func (h history) uses(fingerprint string, wanted purpose) bool {
	return slices.ContainsFunc(h, func(p period) bool { return p.Until == nil && p.Fingerprint == fingerprint && p.Purpose == wanted })
}

// fingerprints returns the distinct fingerprints in h.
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

// keyFile returns the name of the exported file that describes a key.
func (h history) keyFile(fingerprint string) string {
	file := "keys/" + fingerprint + ".txt"
	if approved, _ := h.split(); slices.Contains(approved.fingerprints(), fingerprint) {
		return approvedDir + file
	}
	return file
}

// keyring lists the fingerprints of the keys of one purpose. Keys of different purposes
// must not share a keyring, because a client would accept each of them for all those
// purposes.
type keyring struct {
	purpose
	current, retired []string
}

// keyrings groups the keys of h by purpose.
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

// addKeyrings adds, for each purpose, a keyring of the current keys and a separate keyring
// of the retired keys, unless it would be empty. It returns the file name of the first
// current keyring for a suite's files, or "" if there is none.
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

// validity describes the validity period of c. It returns "" if c is nil.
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

// withoutApproved returns a copy of k without the keys that have only been used for
// approvals. It is used where clients get keys without choosing them individually: from a
// keyring package, or by a Web Key Directory lookup.
func (k *keys) withoutApproved() *keys {
	rest := *k
	_, rest.history = k.history.split()
	rest.certificates = certificates{}
	for _, c := range k.certificates.of(rest.history.fingerprints()) {
		rest.certificates[c.Certificate().Fingerprint()] = c
	}
	return &rest
}

// warnOfSharedApprovalKeys warns of each key for approvals whose primary key also has
// another purpose, because clients cannot tell the two apart. The policy's own checks do
// not prevent this: two policies can give one key different uses, and a policy does not
// know which primary key a subkey has.
func (k *keys) warnOfSharedApprovalKeys(warn func(string, ...any)) {
	approved, others := k.history.split()
	for _, c := range k.certificates.of(approved.fingerprints()) {
		if slices.ContainsFunc(k.certificates.of(others.fingerprints()), func(other *openpgp.Published) bool { return primaryOf(other) == primaryOf(c) }) {
			warn("certificate %s has been named both for approvals and for files or an index, so its users may accept what was not rebuilt; "+
				"use a separate certificate for approvals", primaryOf(c))
		}
	}
}
