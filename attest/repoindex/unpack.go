package repoindex

import (
	"io"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex/internal/compression"
)

// Endings returns the endings of compressed lists that apt reads, the quickest to unpack first.
func Endings() []string { return slices.Clone(compression.Endings[:]) }

// Unpack returns the content of a list of packages or sources, which may be compressed. The ending of
// name gives the method. Close does not close r. Unpack compares no digests.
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

// UnpackDatabase returns the tar archive of a pacman database, which may be packed. Its size is
// not limited; [ReadPacman] checks that.
func UnpackDatabase(database io.Reader) (io.Reader, error) {
	plain, err := compression.ByContent(database)
	if err != nil {
		return nil, malformed("unpacking: %w", err)
	}
	return plain, nil
}
