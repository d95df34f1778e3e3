package setup

import (
	"fmt"
	"strings"
	"time"
)

// KeyType is the type of a signing key. Empty means any type, and Ed25519 for a new key.
type KeyType string

// The types of keys that an HSM can create.
const (
	Ed25519 KeyType = "ed25519"
	RSA4096 KeyType = "rsa4096"
	RSA2048 KeyType = "rsa2048" // only for Secure Boot: not all firmware takes longer keys
)

// RSABits returns the length of the modulus, or 0 for Ed25519.
func (t KeyType) RSABits() int { return map[KeyType]int{RSA2048: 2048, RSA4096: 4096}[t] }

// Check refuses the types that an OpenPGP key cannot have.
func (t KeyType) Check() error {
	if t != "" && t != Ed25519 && t != RSA4096 {
		return fmt.Errorf("key type %q is neither %s nor %s", t, Ed25519, RSA4096)
	}
	return nil
}

// impliesRPM reports whether a key of this type is treated as a key for rpm while its
// purpose is still unknown. rpm is the usual reason to choose RSA.
func (t KeyType) impliesRPM() bool { return t == RSA4096 }

// SigningKey is an OpenPGP key in the HSM.
type SigningKey struct {
	ID       string // in the device; also the name of its certificate's file
	UserID   string // of a new certificate
	Type     KeyType
	Approved bool // it signs approved files and tags; a new key's user id notes this
	Imported bool // it is a key that users trust already, with its certificate
	// Lifetime is how long a new certificate is valid, or 0 if it does not expire. nil
	// selects the default.
	Lifetime *time.Duration
}

// approvedLifetime is the default lifetime of a certificate for approvals.
const approvedLifetime = 2 * 365 * 24 * time.Hour

// lifetime returns how long a new certificate for k is valid, or 0 if it does not expire.
// By default, no key that may serve a repository expires. An extension reaches apt and
// pacman only through a repository that they still accept, and never reaches dnf.
func (k SigningKey) lifetime() time.Duration {
	switch {
	case k.Lifetime != nil:
		return *k.Lifetime
	case k.Approved:
		return approvedLifetime
	default:
		return 0
	}
}

// suiteKey returns the key that signs the files of a suite.
func suiteKey(suite, owner string) SigningKey { return SigningKey{ID: suite, UserID: owner} }

// indexKey returns the key that signs an index. Its id cannot collide with another key's,
// because the names of suites and indexes contain no dots. Unless owner is empty, its user
// id has a comment, by which users can distinguish it from the key for the files.
func indexKey(suite, index, owner string) SigningKey {
	k := SigningKey{ID: suite + "." + index}
	if owner != "" {
		k.UserID = withComment(owner, "index "+index+" of "+suite)
	}
	return k
}

// approvedComment is in the user id of a key for approvals, which signs files and tags that
// people have approved instead of rebuilding them. gpg and git show it with each signature.
const approvedComment = "approved, not rebuilt"

// approvedKey returns the key that signs approved files and tags. Its id cannot collide
// with another key's, not even that of an index called approved, because names contain no
// underscores.
func approvedKey(suite, owner string) SigningKey {
	return SigningKey{ID: suite + "_approved", UserID: owner, Approved: true}
}

// withComment returns a user id that has a comment before its address.
func withComment(userID, comment string) string {
	if strings.Contains(userID, "("+comment+")") {
		return userID
	}
	name, address, found := strings.Cut(userID, " <")
	if found {
		address = " <" + address
	}
	return name + " (" + comment + ")" + address
}

// certificateOf returns the file with the certificate of a key in the HSM.
func (p Place) certificateOf(id string) string { return p.certificateFile(id + ".asc") }

func (p Place) certificateFile(name string) string { return p.Public("certificates/" + name) }
