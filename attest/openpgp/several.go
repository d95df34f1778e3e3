package openpgp

import "fmt"

// SplitSignatures splits one or more concatenated binary signatures, of at most
// [MaxSignature] bytes in total, into their packets. It does not parse them;
// [ParseSignature] does. Errors wrap [ErrMalformed].
func SplitSignatures(data []byte) ([][]byte, error) {
	if n := len(data); n < 1 || n > MaxSignature {
		return nil, malformed("signatures of %d bytes, 1 to %d allowed", n, MaxSignature)
	}
	var all [][]byte
	for len(data) > 0 {
		p, rest, err := readPacket(data)
		if err == nil && p.tag != tagSignature {
			err = malformed("packet of type %d is not a signature", p.tag)
		}
		if err != nil {
			return nil, fmt.Errorf("splitting OpenPGP signatures: %w", err)
		}
		all, data = append(all, p.raw), rest
	}
	return all, nil
}
