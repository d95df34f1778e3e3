package lockfile

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"strings"

	"github.com/pjbgf/sha1cd"

	"github.com/reprosign/reprosign/internal/base/fetch"
)

// algorithms has the hash functions that lock files may use, by their names there.
var algorithms = map[string]func() hash.Hash{
	"sha512": sha512.New,
	"sha384": sha512.New384,
	"sha256": sha256.New,
	"sha1":   sha1cd.New, // old npm packages have nothing else
}

// digest is a hash value with the name of its algorithm. sum holds raw bytes, as a string
// so that digests are comparable.
type digest struct{ algorithm, sum string }

func digestOf(algorithm string, data []byte) digest {
	h := algorithms[algorithm]()
	h.Write(data)
	return digest{algorithm, string(h.Sum(nil))}
}

func parseSHA256(hexadecimal string) (digest, bool) {
	sum, err := hex.DecodeString(hexadecimal)
	return digest{"sha256", string(sum)}, err == nil && len(sum) == sha256.Size
}

// parseIntegrity returns the strongest digest of a Subresource Integrity value, which is the one that npm looks for.
func parseIntegrity(value string) (best digest, ok bool) {
	for word := range strings.FieldsSeq(value) {
		algorithm, encoded, _ := strings.Cut(word, "-")
		sum, err := base64.StdEncoding.DecodeString(encoded)
		// Among valid digests of known algorithms, a longer one counts as stronger.
		if h := algorithms[algorithm]; err == nil && h != nil && len(sum) > len(best.sum) && len(sum) == h().Size() {
			best = digest{algorithm, string(sum)}
		}
	}
	return best, best.sum != ""
}

func (d digest) hex() string { return hex.EncodeToString([]byte(d.sum)) }

// integrity formats the digest as a Subresource Integrity value, such as sha512-BASE64.
func (d digest) integrity() string {
	return d.algorithm + "-" + base64.StdEncoding.EncodeToString([]byte(d.sum))
}

// String formats the digest as lock files usually do.
func (d digest) String() string {
	if d.algorithm == "sha256" {
		return "sha256:" + d.hex()
	}
	return d.integrity()
}

// verify fails with [fetch.ErrMismatch] unless the content has the digest.
func (d digest) verify(content *os.File) error {
	h := algorithms[d.algorithm]()
	if _, err := io.Copy(h, content); err != nil {
		return err
	}
	if d.algorithm == "sha1" {
		if err := checkNoCollision(h); err != nil {
			return err
		}
	}
	if got := (digest{d.algorithm, string(h.Sum(nil))}); got != d {
		return fmt.Errorf("%w: it has the digest %v", fetch.ErrMismatch, got)
	}
	return nil
}

// checkNoCollision refuses content that was made for a collision of SHA-1.
func checkNoCollision(h hash.Hash) error {
	detecting, ok := h.(sha1cd.CollisionResistantHash)
	if !ok {
		return errors.New("this program was built with a SHA-1 that cannot detect collisions; build it with the modules that its go.mod names")
	}
	if _, collides := detecting.CollisionResistantSum(nil); collides {
		return fmt.Errorf("%w: it was made for a SHA-1 collision", fetch.ErrMismatch)
	}
	return nil
}
