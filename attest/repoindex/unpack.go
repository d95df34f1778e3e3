package repoindex

import (
	"io"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex/internal/compression"
)

// Endings returns the file extensions of the compressed lists that apt reads, ordered from
// the fastest to decompress to the slowest.
func Endings() []string { return slices.Clone(compression.Endings[:]) }

// Unpack returns the decompressed content of r, a list of packages or sources. The
// extension of name selects the compression format; a name without an extension is not
// compressed. Closing the result does not close r. Unpack verifies no digests.
func Unpack(name string, r io.Reader) (io.ReadCloser, error) {
	dot := strings.LastIndexByte(name, '.')
	if dot <= strings.LastIndexByte(name, '/') {
		return io.NopCloser(r), nil
	}
	plain, err := compression.ByEnding(name[dot:], r)
	if err != nil {
		return nil, malformed("unpacking %s: %w", name, err)
	}
	return io.NopCloser(plain), nil
}

// UnpackDatabase returns the tar archive of a pacman database, which may be compressed.
// Unlike [ReadPacman], it does not limit the size.
func UnpackDatabase(database io.Reader) (io.Reader, error) {
	plain, err := compression.ByContent(database)
	if err != nil {
		return nil, malformed("unpacking: %w", err)
	}
	return plain, nil
}
