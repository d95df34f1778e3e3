package installcheck

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/pgpissuer"
)

// These files list every OpenPGP key that the machine has ever seen of a repository. The
// hook checks any index that one of these keys has signed, wherever it comes from. The
// trust file cannot serve as that list, because the server chooses which policies the
// machine gets.
const (
	// policyKeysFile has the keys that a policy has named.
	policyKeysFile = "keys.json"
	// keyringKeysFile has the keys that were found in keyrings. A user deletes it if a keyring had another vendor's key.
	keyringKeysFile = "keyring-keys.json"
)

// Keyring is a group of keys that a package manager accepts and that have one owner, such as the keys in one
// file.
type Keyring struct {
	Certificates []pgpissuer.Certificate
	// Chosen is true if the configuration of a source names this keyring, as apt's
	// Signed-By does.
	Chosen bool
}

// ReadCertificates returns the certificates in a keyring file.
func ReadCertificates(path string) ([]pgpissuer.Certificate, error) {
	keyring, err := userfile.ReadFile(path, pgpissuer.MaxKeyring)
	if err != nil {
		return nil, err
	}
	return pgpissuer.Certificates(keyring)
}

// keySet is a set of OpenPGP keys. Keys are only ever added to it.
type keySet map[pgpissuer.KeyID]bool

func (s keySet) add(ids ...pgpissuer.KeyID) {
	for _, id := range ids {
		s[id] = true
	}
}

// addPolicy adds the keys that a policy names, for any suite and any use. All of them
// count, because an attacker who controls the signer may be able to use any of them.
func (s keySet) addPolicy(p *policy.Version) {
	for _, suite := range p.Suites {
		for _, c := range suite.Certificates {
			s.add(pgpissuer.KeyIDOf(c.Fingerprint))
		}
	}
}

func (s keySet) addKeyring(k Keyring) { s.add(slices.Concat(k.Certificates...)...) }

// hasKey reports whether a key is the repository's.
func (r *repository) hasKey(id pgpissuer.KeyID) bool { return r.policyKeys[id] || r.keyringKeys[id] }

// hasKeyIn reports whether a keyring has any of the repository's keys.
func (r *repository) hasKeyIn(k Keyring) bool {
	return slices.ContainsFunc(slices.Concat(k.Certificates...), r.hasKey)
}

// learnKeyrings adds to r.keyringKeys the keyrings that the sources at the repository's
// location name explicitly, and the keyrings that contain a known key of the repository. So
// the machine also knows retired and future keys whose policies the server withholds.
func (r *repository) learnKeyrings(indexes []*Index) {
	var all []Keyring
	for _, x := range indexes {
		keyrings, _ := x.Keyrings() // even an incomplete list adds keys
		for _, k := range keyrings {
			if k.Chosen && x.IsAt(r.Location) {
				r.keyringKeys.addKeyring(k)
			}
		}
		all = append(all, keyrings...)
	}
	for _, k := range all {
		if r.hasKeyIn(k) {
			r.keyringKeys.addKeyring(k)
		}
	}
}

// canSign reports whether the package manager may accept one of the repository's keys for an index.
func (r *repository) canSign(x *Index) bool {
	keyrings, complete := x.Keyrings()
	return !complete || slices.ContainsFunc(keyrings, r.hasKeyIn)
}

// keyFiles returns the sets of keys by the names of their files.
func (r *repository) keyFiles() map[string]keySet {
	return map[string]keySet{policyKeysFile: r.policyKeys, keyringKeysFile: r.keyringKeys}
}

// loadKeys reads the stored keys. Earlier versions of this program stored none.
func (r *repository) loadKeys() error {
	for file, keys := range r.keyFiles() {
		var stored []pgpissuer.KeyID
		err := osfile.IgnoreMissing(r.read(file, &stored))
		if err != nil {
			return err
		}
		keys.add(stored...)
	}
	return nil
}

func (r *repository) saveKeys() error {
	for file, keys := range r.keyFiles() {
		err := r.write(file, slices.Sorted(maps.Keys(keys)))
		if err != nil {
			return err
		}
	}
	return nil
}

// saveKeys stores the keys that a command has learned. A full disk must not stop the installation that would
// free it, so a failure is only a warning.
func (s *survey) saveKeys() {
	for _, r := range s.enabled {
		err := r.saveKeys()
		if err != nil {
			r.machine.Warning(err)
		}
	}
}
