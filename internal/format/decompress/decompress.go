// Package decompress provides decoders with bounded memory. They start no goroutines, so
// they need not be closed. The caller limits the size of the output, for example with
// [Limit].
//
// The caller also chooses the compression method, because its choice must match that of
// another program: dpkg, apt, libarchive or a container engine. Methods that only
// repository indexes use are below attest/repoindex, so that a verifier does not link them.
package decompress

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"math"

	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
	"github.com/ulikunitz/xz/lzma"
)

// Limits on a decoder's window (dictionary), in bytes.
const (
	MaxWindow          = 128 << 20 // zstd --ultra -22
	maxIndexDictionary = 64 << 20  // xz -9
)

// Profile limits the memory of the decoders for formats whose input declares its own window
// size.
type Profile struct {
	maxDictionary int // of xz and LZMA
	// lowMemory halves the memory of zstd, which then moves its window for every MiB of output.
	lowMemory bool
}

// The profiles. Rebuilders' votes and the signer's decisions depend on which inputs can be
// decoded, so the inputs that a profile accepts must not change between versions.
var (
	Files   = Profile{maxDictionary: MaxWindow, lowMemory: true} // for artifacts and the layers of container images
	Indexes = Profile{maxDictionary: maxIndexDictionary}         // for repository indexes
)

// Gzip returns a decoder for one or more gzip members.
func Gzip(r io.Reader) (io.Reader, error) { return gzip.NewReader(r) }

// Bzip2 returns a decoder for one or more bzip2 streams.
func Bzip2(r io.Reader) (io.Reader, error) { return bzip2.NewReader(r), nil }

// Zstd returns a decoder for one or more zstd frames.
func (p Profile) Zstd(r io.Reader) (io.Reader, error) {
	return zstd.NewReader(r,
		zstd.WithDecoderConcurrency(1),
		zstd.WithDecodeBuffersBelow(0), // otherwise the library decodes a whole bytes.Buffer into memory at once
		zstd.WithDecoderMaxWindow(MaxWindow),
		zstd.WithDecoderLowmem(p.lowMemory))
}

// XZ returns a decoder for one or more xz streams.
func (p Profile) XZ(r io.Reader) (io.Reader, error) {
	return xz.ReaderConfig{DictCap: p.maxDictionary}.NewReader(bufio.NewReader(r))
}

// SingleXZ returns a decoder for one xz stream. Data after the stream is an error.
func (p Profile) SingleXZ(r io.Reader) (io.Reader, error) {
	return xz.ReaderConfig{DictCap: p.maxDictionary, SingleStream: true}.NewReader(bufio.NewReader(r))
}

// LZMA returns a decoder for a .lzma file. It reads r one byte at a time, so any data after
// the stream stays in r.
func (p Profile) LZMA(r io.Reader) (io.Reader, error) {
	return lzma.ReaderConfig{DictCap: p.maxDictionary}.NewReader(r)
}

// RawLZMA is like [Profile.LZMA], for a stream with an end marker and no header, as in
// lzip's format.
func (p Profile) RawLZMA(r io.Reader, properties byte, dictionary uint32) (io.Reader, error) {
	header := binary.LittleEndian.AppendUint32([]byte{properties}, dictionary)
	header = binary.LittleEndian.AppendUint64(header, math.MaxUint64) // the size is unknown
	return p.LZMA(io.MultiReader(bytes.NewReader(header), r))
}

// Limit returns a reader that fails if r has more than limit bytes.
func Limit(r io.Reader, limit int64) io.Reader {
	// The reader asks for one byte more than the limit, to tell too much data from exactly enough.
	return &limitReader{io.LimitedReader{R: r, N: limit + 1}, limit}
}

type limitReader struct {
	rest  io.LimitedReader
	limit int64
}

func (l *limitReader) Read(p []byte) (int, error) {
	n, err := l.rest.Read(p)
	if l.rest.N == 0 {
		return 0, fmt.Errorf("it unpacks to more than %d bytes", l.limit)
	}
	return n, err
}
