package attest

import (
	"bytes"
	"crypto/subtle"
	"slices"
)

// PartialSalt begins the salt of a claim about some of the files that are built. The
// salt is hidden in the request, so nobody but the publisher decides whether other files
// may be built too. The other 24 bytes are random.
const PartialSalt = "partial:"

// Claim is the set digest of the files that the publisher built itself, with a random
// salt. Only the coordinator gets it at first. The public request holds the hash of
// both, so that no rebuilder can copy the result. The evidence reveals the claim later.
type Claim struct {
	// Files are the claimed files, if others may be built too. Without them the claim is
	// about all files. It is a pointer so that claims stay comparable.
	Files *Artifacts `json:"files,omitzero"`
	Salt  Digest     `json:"salt"` // 32 random bytes, see [PartialSalt]
	Set   Digest     `json:"set"`
}

// Digest returns SHA-256(salt ‖ set digest), which is [Request].Claim.
func (c Claim) Digest() Digest {
	return SHA256(append(c.Salt[:], c.Set[:]...))
}

// Matches reports whether salted, from a request, is the digest of c. If c has Files, they
// must also be the claimed set, and the salt must allow others beside them.
func (c Claim) Matches(salted Digest) bool {
	if c.Files != nil {
		set, err := c.Files.SetDigest()
		if err != nil || set != c.Set {
			return false
		}
		// The request's digest does not cover Files. Without this check, whoever passes the claim on
		// could turn a claim about all files into a claim about some of them.
		if !bytes.HasPrefix(c.Salt[:], []byte(PartialSalt)) {
			return false
		}
	}
	d := c.Digest()
	return subtle.ConstantTimeCompare(d[:], salted[:]) == 1
}

// Contradicted returns the claimed files that a build lacks, or has with other bytes. Only
// a claim with Files can tell. The build is sorted by name, as every set is.
func (c Claim) Contradicted(built Artifacts) Artifacts {
	if c.Files == nil {
		return nil
	}
	var other Artifacts
	for _, f := range *c.Files {
		if b, ok := built.Find(f.Name); !ok || b != f {
			other = append(other, f)
		}
	}
	return other
}

// Beside returns the claim in the form that is shown beside the agreed files. If the claimed files
// are exactly the agreed files, it leaves out Files, so that versions without that field can read it.
func (c *Claim) Beside(agreed Artifacts) *Claim {
	if c == nil || c.Files == nil || !slices.Equal(*c.Files, agreed) {
		return c
	}
	return &Claim{Salt: c.Salt, Set: c.Set}
}
