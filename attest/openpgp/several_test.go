package openpgp_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/reprosign/reprosign/attest/openpgp"
)

func FuzzSplitSignatures(f *testing.F) {
	for _, seed := range []string{"", "\xc2\x01a", "\xc2\x01a\xc2\x02bc", "\xc2\x01a\xc6\x01b", "\xc2\x01a\xc2\x02b"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		packets, err := openpgp.SplitSignatures(data)
		if err != nil {
			if !errors.Is(err, openpgp.ErrMalformed) {
				t.Errorf("%v does not wrap ErrMalformed", err)
			}
			return
		}
		if len(packets) == 0 || !bytes.Equal(bytes.Join(packets, nil), data) {
			t.Errorf("%q is split into %q", data, packets)
		}
	})
}
