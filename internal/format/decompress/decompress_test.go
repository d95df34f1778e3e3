package decompress_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/format/decompress"
)

func TestMemoryIsBounded(t *testing.T) {
	t.Parallel()
	// Each stream has at most one byte, but its header asks for 2^bits bytes.
	zstd := func(bits byte) []byte { return []byte{0x28, 0xb5, 0x2f, 0xfd, 0, (bits - 10) << 3, 1, 0, 0} }
	lzma := func(bits byte) []byte { return []byte{0: 0x5d, 4: 1 << (bits - 24), 5: 1, 23: 0} }
	for name, test := range map[string]struct {
		open    func(io.Reader) (io.Reader, error)
		stream  func(bits byte) []byte
		maxBits byte
	}{
		"zstd":          {decompress.Files.Zstd, zstd, 27},
		"LZMA":          {decompress.Files.LZMA, lzma, 27},
		"LZMA in index": {decompress.Indexes.LZMA, lzma, 26},
	} {
		for _, bits := range []byte{test.maxBits, test.maxBits + 1} {
			r, err := test.open(bytes.NewReader(test.stream(bits)))
			if err == nil {
				_, err = io.ReadAll(r)
			}
			if (err == nil) != (bits == test.maxBits) {
				t.Errorf("%s with 2^%d bytes: %v", name, bits, err)
			}
		}
	}
}

func TestTooMuchOutputIsAnError(t *testing.T) {
	t.Parallel()
	if got, err := io.ReadAll(decompress.Limit(strings.NewReader("abc"), 3)); string(got) != "abc" || err != nil {
		t.Errorf("at the limit: got %q, %v", got, err)
	}
	if got, err := io.ReadAll(decompress.Limit(strings.NewReader("abcd"), 3)); err == nil {
		t.Errorf("above the limit: got %q", got)
	}
}
