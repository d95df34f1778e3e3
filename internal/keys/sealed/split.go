package sealed

import (
	"crypto/rand"
	"fmt"

	"github.com/cloudflare/circl/group"
	"github.com/cloudflare/circl/secretsharing"
)

// field is the group whose scalars are keys and shares. Of circl's groups it alone works in constant
// time. No point of the group is used.
var field = group.Ristretto255

// degree returns the degree of the polynomial, which circl calls the threshold.
func (g Group) degree() uint { return uint(g.Threshold - 1) }

// position returns where the polynomial is evaluated for the holder with the index. At 0 is the key.
func position(index int) group.Scalar {
	return field.NewScalar().SetUint64(uint64(index + 1))
}

// split gives a new file the digests and the encrypted shares of a key.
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
		encrypted, err := h.encrypt(line)
		clear(line)
		if err != nil {
			return fmt.Errorf("encrypting the share of %s: %w", h.Name, err)
		}
		f.shares = append(f.shares, encrypted)
	}
	return nil
}

// combine returns the key for the values of enough shares, by the index of their holders.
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
