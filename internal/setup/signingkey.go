package setup

import (
	"fmt"
	"strings"
)

// KeyType is the type of a signing key. Empty means any type, and Ed25519 for a new key.
type KeyType string

// The types of keys that an HSM can be asked to create.
const (
	Ed25519 KeyType = "ed25519"
	RSA4096 KeyType = "rsa4096"
)

// Check refuses other types.
func (t KeyType) Check() error {
	if t != "" && t != Ed25519 && t != RSA4096 {
		return fmt.Errorf("key type %q is neither %s nor %s", t, Ed25519, RSA4096)
	}
	return nil
}

// SigningKey is an OpenPGP key in the HSM.
type SigningKey struct {
	ID       string // in the device; also the name of its certificate's file
	UserID   string // of a new certificate
	Type     KeyType
	Imported bool // it is a key that users trust already, with its certificate
}

// suiteKey returns the key that signs the files of a suite.
func suiteKey(suite, owner string) SigningKey { return SigningKey{ID: suite, UserID: owner} }

// indexKey returns the key that signs an index. Names have no dots, so no other key has its id.
// Its user id has a comment, by which users can tell it from the key of the files.
func indexKey(suite, index, owner string) SigningKey {
	k := SigningKey{ID: suite + "." + index}
	if owner != "" {
		name, address, found := strings.Cut(owner, " <")
		if k.UserID = fmt.Sprintf("%s (index %s of %s)", name, index, suite); found {
			k.UserID += " <" + address
		}
	}
	return k
}

// certificateOf returns the file with the certificate of a key in the HSM.
func (p Place) certificateOf(id string) string { return p.Public("certificates/" + id + ".asc") }
