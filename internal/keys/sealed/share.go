package sealed

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/cloudflare/circl/group"
	"github.com/cloudflare/circl/secretsharing"
)

const (
	sharePrefix  = "reprosign-share-v1:"
	digestPrefix = "reprosign-share-digest-v1:"
	maxShare     = 256 // bytes of a line
	valueSize    = 32  // bytes
	checksumSize = 4   // bytes
)

// share is a holder's part of the key of a sealed file, from Shamir's secret sharing. id,
// generation and fingerprint are those of the [File] for which it was made.
type share struct {
	id          string
	generation  int
	fingerprint string
	holder      string
	value       []byte
}

// line returns the share as text, without a line end:
//
//	reprosign-share-v1:ID:GENERATION:FINGERPRINT:HOLDER:VALUE:CHECKSUM
//
// The checksum detects typing errors.
func (s share) line() []byte {
	b := fmt.Appendf(make([]byte, 0, maxShare), "%s%s:%d:%s:%s:", sharePrefix, s.id, s.generation, s.fingerprint, s.holder)
	b = append(hex.AppendEncode(b, s.value), ':')
	sum := sha256.Sum256(b)
	return hex.AppendEncode(b, sum[:checksumSize])
}

// digest returns the hash of the share that the header stores. It omits the fingerprint,
// which depends on this hash.
//
// The commitments of package secretsharing would also identify a wrong share, but they are
// curve points, from which a quantum computer could recover the key.
func (s share) digest() []byte {
	b := fmt.Appendf(make([]byte, 0, maxShare), "%s%s:%d:%s:", digestPrefix, s.id, s.generation, s.holder)
	b = hex.AppendEncode(b, s.value)
	defer clear(b)
	sum := sha256.Sum256(b)
	return sum[:]
}

// parseShare parses the output of share.line, and rejects any other encoding.
func parseShare(line []byte) (share, bool) {
	parts := bytes.SplitN(bytes.TrimPrefix(line, []byte(sharePrefix)), []byte(":"), 6)
	if len(parts) != 6 || len(line) > maxShare || !validID.Match(parts[0]) || !validName.Match(parts[3]) {
		return share{}, false
	}
	s := share{id: string(parts[0]), fingerprint: string(parts[2]), holder: string(parts[3])}
	// A parse error here makes the comparison below fail.
	s.generation, _ = strconv.Atoi(string(parts[1]))
	s.value, _ = hex.AppendDecode(make([]byte, 0, maxShare), parts[4])
	again := s.line()
	defer clear(again)
	if len(s.value) != valueSize || !bytes.Equal(again, line) {
		clear(s.value)
		return share{}, false
	}
	return s, true
}

// unreadableShareError returns the error for a line that is not a valid share. It quotes
// nothing from line, because after a typing error any part of it may be secret.
func (f *File) unreadableShareError(line []byte) error {
	for _, name := range f.Names() {
		if bytes.Contains(line, []byte(":"+name+":")) {
			return fmt.Errorf("the share of %s is mistyped or incomplete", name)
		}
	}
	if bytes.HasPrefix(line, []byte(sharePrefix)) {
		return errors.New("the share is mistyped or incomplete")
	}
	return fmt.Errorf("not a share, which is one line that begins with %q", sharePrefix)
}

// verify returns the holder's index and the value of the share on a line, if it is a share of this
// file's key. The caller should overwrite the value after use.
func (f *File) verify(line []byte) (index int, value []byte, err error) {
	s, ok := parseShare(line)
	if !ok {
		return 0, nil, f.unreadableShareError(line)
	}
	index = slices.Index(f.Names(), s.holder)
	switch {
	case s.id != f.ID:
		err = fmt.Errorf("belongs to another sealed file: its id is %s, and this file's is %s", s.id, f.ID)
	case s.generation < f.Generation:
		err = fmt.Errorf("is outdated: it is of generation %d, and the file has had new shares since (generation %d)", s.generation, f.Generation)
	case s.generation > f.Generation:
		err = fmt.Errorf("is of generation %d, and this is an old copy of the sealed file (generation %d)", s.generation, f.Generation)
	case s.fingerprint != f.Fingerprint():
		err = errors.New("was made for another header: this copy of the sealed file was changed, or two copies got new shares separately")
	case index < 0 || !bytes.Equal(s.digest(), f.digests[index]):
		err = errors.New("is wrong: it is not the share that this holder was given")
	default:
		return index, s.value, nil
	}
	clear(s.value)
	return 0, nil, fmt.Errorf("the share of %s %w", s.holder, err)
}

// field is the group whose scalars are keys and shares. It is the only group of circl that
// works in constant time. No point of the group is used.
var field = group.Ristretto255

// degree returns the degree of the polynomial, which circl calls the threshold.
func (g Group) degree() uint { return uint(g.Threshold - 1) }

// position returns the x coordinate of the share of the holder at index. The key is the
// value at 0.
func position(index int) group.Scalar {
	return field.NewScalar().SetUint64(uint64(index + 1))
}

// split divides key into Shamir shares, and stores their digests and their encrypted forms
// in f, which must be new.
func (f *File) split(key group.Scalar) error {
	sharing := secretsharing.New(rand.Reader, f.degree(), key)
	shares := make([]share, len(f.Holders))
	defer func() {
		for _, s := range shares {
			clear(s.value)
		}
	}()
	for i, h := range f.Holders {
		value, err := sharing.ShareWithID(position(i)).Value.MarshalBinary()
		if err != nil {
			return fmt.Errorf("encoding a share: %w", err)
		}
		shares[i] = share{id: f.ID, generation: f.Generation, holder: h.Name, value: value}
		f.digests = append(f.digests, shares[i].digest())
	}
	fingerprint := f.Fingerprint() // only now is the header complete
	for i, h := range f.Holders {
		shares[i].fingerprint = fingerprint
		line := append(shares[i].line(), '\n')
		encrypted, err := h.Encrypt(line)
		clear(line)
		if err != nil {
			return fmt.Errorf("encrypting the share of %s: %w", h.Name, err)
		}
		f.shares = append(f.shares, encrypted)
	}
	return nil
}

// combine recovers the key from values, which holds at least Threshold shares keyed by
// holder index.
func (f *File) combine(values map[int][]byte) (group.Scalar, error) {
	var shares []secretsharing.Share
	defer func() {
		for _, s := range shares {
			s.Value.SetUint64(0)
		}
	}()
	for index, value := range values {
		s := secretsharing.Share{ID: position(index), Value: field.NewScalar()}
		if err := s.Value.UnmarshalBinary(value); err != nil {
			return nil, err
		}
		shares = append(shares, s)
	}
	return secretsharing.Recover(f.degree(), shares)
}
