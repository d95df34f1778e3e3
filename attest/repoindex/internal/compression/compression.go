// Package compression decompresses the formats that apt and pacman read, with bounded
// memory. apt detects the format from the file extension; see [ByEnding]. pacman uses
// libarchive, which detects it from the first bytes; see [ByContent].
//
// The decoders hold no resources other than memory, so they need not be closed.
package compression

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/pierrec/lz4/v4"

	"github.com/reprosign/reprosign/internal/format/decompress"
)

// Endings are the file name endings of the lists that apt reads, the quickest to decompress first.
var Endings = [...]string{".gz", ".zst", ".lz4", ".bz2", ".xz", ".lzma"}

type decoder func(*bufio.Reader) (io.Reader, error)

var byEnding = map[string]decoder{".gz": newGzip, ".zst": newZstd, ".lz4": newLZ4, ".bz2": newBzip2, ".xz": newXZ, ".lzma": newLZMA}

// ByEnding returns the decompressed content of r. ending must be one of [Endings]. An empty
// file has empty content.
func ByEnding(ending string, r io.Reader) (io.Reader, error) {
	decode, known := byEnding[ending]
	if !known {
		return nil, fmt.Errorf("no decoder for %q", ending)
	}
	packed := bufio.NewReaderSize(r, 64<<10)
	_, err := packed.Peek(1)
	if errors.Is(err, io.EOF) {
		return bytes.NewReader(nil), nil // scripts create an empty list with touch
	}
	if err != nil {
		return nil, err
	}
	return decode(packed)
}

// byContent maps the magic bytes of each format, as a pattern over hexadecimal digits, to
// its decoder. A pattern may match only files that libarchive also decompresses in this
// format. Otherwise libarchive would search the compressed bytes for an archive, and could
// find a different archive than the signer.
var byContent = [...]struct {
	begin  *regexp.Regexp
	decode decoder
}{
	{regexp.MustCompile(`^1f8b08[01]`), newGzip},
	{regexp.MustCompile(`^(502a4d1804000000.{8})?28b52ffd`), newZstd}, // pzstd writes a size first
	{regexp.MustCompile(`^fd377a585a00`), newXZ},
	{regexp.MustCompile(`^425a683[1-9](314159265359|177245385090)`), newBzip2},
	{regexp.MustCompile(`^04224d18`), newIndependentLZ4},
	{regexp.MustCompile(`^4c5a495001`), newLzip},
	{regexp.MustCompile(`^5d00([1248]00000|00([1248]0|0[1248])00|00000[1248])`), newLZMA},
	{regexp.MustCompile(`^894c5a4f000d0a1a0a`), newLzop},
	{regexp.MustCompile(`^1f9d`), newLZW},
	{regexp.MustCompile(`^4c525a4900`), func(*bufio.Reader) (io.Reader, error) {
		return nil, errors.New("compressed with lrzip, which only the program lrzip reads; use another ending, such as .db.tar.gz")
	}},
}

// ByContent detects the compression format of r from its first bytes, and returns the
// decompressed content. It passes uncompressed input through, and rejects input that is
// compressed twice.
func ByContent(r io.Reader) (io.Reader, error) {
	packed := bufio.NewReader(r)
	decode, err := decoderOf(packed)
	if decode == nil {
		return packed, err
	}
	content, err := decode(packed)
	if err != nil {
		return nil, err
	}
	plain := bufio.NewReaderSize(content, 64<<10)
	// libarchive would decompress the content again, and so would read other bytes than the caller.
	inner, err := decoderOf(plain)
	if inner != nil {
		return nil, errors.New("compressed twice")
	}
	return plain, err
}

// decoderOf returns the decoder for the first bytes of r, or nil if r is not compressed.
func decoderOf(r *bufio.Reader) (decoder, error) {
	const longest = 16
	head, err := r.Peek(longest)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	begin := fmt.Sprintf("%x", head)
	for _, method := range byContent {
		if method.begin.MatchString(begin) {
			return method.decode, nil
		}
	}
	return nil, nil
}

func newBzip2(r *bufio.Reader) (io.Reader, error) { return decompress.Bzip2(r) }
func newLZ4(r *bufio.Reader) (io.Reader, error)   { return lz4.NewReader(r), nil }
func newLZMA(r *bufio.Reader) (io.Reader, error)  { return decompress.Indexes.LZMA(r) }
func newXZ(r *bufio.Reader) (io.Reader, error)    { return decompress.Indexes.XZ(r) }
func newZstd(r *bufio.Reader) (io.Reader, error)  { return decompress.Indexes.Zstd(r) }
