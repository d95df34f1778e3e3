// Package compression reads the compressed files that apt and pacman read, with bounded memory.
// apt knows the method from the end of a file's name, see [ByEnding]. pacman leaves it to
// libarchive, which looks at the first bytes, see [ByContent].
//
// No decoder holds anything but memory, so none needs to be closed.
package compression

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/pierrec/lz4/v4"

	"github.com/reprosign/reprosign/internal/pure/decompress"
)

// Endings are the file name endings of the lists that apt reads, the quickest to decompress first.
var Endings = [...]string{".gz", ".zst", ".lz4", ".bz2", ".xz", ".lzma"}

type decoder func(*bufio.Reader) (io.Reader, error)

var byEnding = map[string]decoder{".gz": newGzip, ".zst": newZstd, ".lz4": newLZ4, ".bz2": newBzip2, ".xz": newXZ, ".lzma": newLZMA}

// ByEnding returns the content of a file whose name has one of the [Endings].
func ByEnding(ending string, r io.Reader) (io.Reader, error) {
	decode, known := byEnding[ending]
	if !known {
		return nil, fmt.Errorf("no decoder for %q", ending)
	}
	packed := bufio.NewReaderSize(r, 64<<10)
	_, err := packed.Peek(1)
	if errors.Is(err, io.EOF) {
		return bytes.NewReader(nil), nil // scripts make an empty list with touch
	}
	if err != nil {
		return nil, err
	}
	return decode(packed)
}

// byContent has the first bytes of each method, in hexadecimal. A pattern may match only files that
// libarchive also decompresses with this method. Otherwise libarchive would look for an archive in
// the compressed bytes, and could find another archive than the signer.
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

// ByContent returns the content of a file that may be compressed.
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
