package export

import (
	"github.com/reprosign/reprosign/attest/openpgp"
)

// primaryDir is the directory of an export that has one OpenPGP certificate for each
// primary key, with its subkeys.
const primaryDir = "primary-keys/"

// joined is a keyring with one certificate for each primary key.
type joined []*openpgp.Joined

func (j joined) binary() []byte {
	var keyring []byte
	for _, c := range j {
		keyring = append(keyring, c.Binary()...)
	}
	return keyring
}

// armored returns the keyring in ASCII armor. Each certificate gets a block of its own,
// because older versions of rpm read only the first certificate of a block.
func (j joined) armored() []byte {
	var blocks []byte
	for _, c := range j {
		blocks = append(blocks, c.Armor()...)
	}
	return blocks
}

// keyringOf returns a keyring for the given signing keys. Its certificates contain no other
// signing subkeys.
func (k *keys) keyringOf(fingerprints []string) joined {
	return openpgp.Join(k.certificates.of(fingerprints)...)
}

// keyringWithUnnamed is like [keys.keyringOf], but also includes the subkeys that no policy
// names, such as those that signed before the key was imported.
func (k *keys) keyringWithUnnamed(fingerprints []string) joined {
	all := k.keyringOf(fingerprints)
	named := historyOf(k.policies).fingerprints() // AddSubkeys skips these; k.history may lack the keys for approvals
	for _, c := range all {
		for _, found := range k.found {
			c.AddSubkeys(found, named...)
		}
	}
	return all
}

// addPrimaryKeys adds a keyring for each primary key, with its subkeys. Keys that sign
// approved files, which nobody rebuilt, go below approvedDir.
func (k *keys) addPrimaryKeys(to *collection) {
	add := func(dir string, h history) {
		for _, c := range k.keyringWithUnnamed(h.fingerprints()) {
			to.addKeyring(dir+c.Fingerprint(), joined{c})
		}
	}
	approved, others := k.history.split()
	add(primaryDir, others)
	add(approvedDir+primaryDir, approved)
}

// addKeyring adds NAME.pgp and NAME.asc, unless they would be empty.
func (c *collection) addKeyring(name string, keyring joined) {
	if len(keyring) == 0 {
		return
	}
	c.add(name+".pgp", keyring.binary())
	c.add(name+".asc", keyring.armored())
}
