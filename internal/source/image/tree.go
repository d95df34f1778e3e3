package image

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"syscall"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/moby/go-archive"

	"github.com/reprosign/reprosign/internal/format/decompress"
)

// Limits on what layers unpack to.
const (
	maxEntries = 1_000_000 // of all layers
	maxDepth   = 64        // of a path, in names
	maxPath    = 2048      // bytes of a path, or of a link's target

	// Layers may expand to freeGrowth bytes plus maxGrowth times their compressed size.
	// Real images expand by a factor of about 3, so a decompression bomb is rejected long
	// before it reaches the size limit.
	freeGrowth = 128 << 20
	maxGrowth  = 100
	entryBytes = 4 << 10 // charged for each entry in addition to its content
)

// tree is a directory to which the layers of a container image are applied, with the
// counters that limit its size.
type tree struct {
	dir      string
	maxBytes int64

	compressed int64 // bytes of the layers so far
	unpacked   int64 // bytes charged for their entries
	streamed   int64 // bytes after decompression, including headers and padding
	entries    int
}

func newTree(dir string, maxBytes int64) *tree { return &tree{dir: dir, maxBytes: maxBytes} }

// charge adds bytes to count, one of the tree's counters. It fails if that exceeds the
// limit on the size or on the expansion.
func (t *tree) charge(count *int64, bytes int64) error {
	switch {
	case bytes > t.maxBytes-*count:
		return refuse("it unpacks to more than %d bytes", t.maxBytes)
	case bytes > freeGrowth+maxGrowth*t.compressed-*count:
		return refuse("it unpacks to more than %d times its compressed size", maxGrowth)
	}
	*count += bytes
	return nil
}

// apply extracts layer into the tree with [archive.UnpackLayer], which behaves like Docker
// and cannot leave the directory. UnpackLayer has no limits and preserves privileges, so
// its input goes through a [filter].
func (t *tree) apply(ctx context.Context, layer *io.SectionReader) error {
	t.compressed += layer.Size()
	stream, err := openLayer(layer)
	if err != nil {
		return unreadable(err)
	}
	entries := newFilter(t, readerFunc(func(p []byte) (int, error) {
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		n, err := stream.Read(p)
		if err := t.charge(&t.streamed, int64(n)); err != nil {
			return 0, err
		}
		return n, err
	}))
	_, err = archive.UnpackLayer(t.dir, entries, &archive.TarOptions{NoLchown: true})
	errno, fromSystem := errors.AsType[syscall.Errno](err)
	// Tell faults of the image, which wrap ErrRefused, from faults of this machine.
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	// The filter has failed, and has already classified its error.
	case entries.err != nil && !errors.Is(entries.err, io.EOF):
		return entries.err
	// UnpackLayer itself has rejected an entry, without a failed system call.
	case !fromSystem:
		return refuse("its entries contradict one another: %.200q", err)
	case slices.Contains(entryErrnos, errno):
		return refuse("its entries contradict one another: %w", errno)
	}
	return err
}

// entryErrnos are the system errors that inconsistent entries can cause on any machine.
var entryErrnos = []syscall.Errno{syscall.ENOENT, syscall.ENOTDIR, syscall.ELOOP, syscall.EMLINK, syscall.ENAMETOOLONG}

// unreadable wraps an error of decompression or of the tar format in [ErrRefused]. It
// returns system errors, and errors that already wrap ErrRefused, unchanged.
func unreadable(err error) error {
	if _, fromSystem := errors.AsType[syscall.Errno](err); fromSystem || errors.Is(err, ErrRefused) {
		return err
	}
	return refuse("it is not a tar file, plain or with gzip or zstd: %w", err)
}

// openLayer returns the decompressed layer. Like container engines, it detects the
// compression from the content, because some tools write the wrong media type.
func openLayer(layer io.Reader) (io.Reader, error) {
	r := bufio.NewReaderSize(layer, 64<<10)
	magic, err := r.Peek(4)
	var header zstd.Header
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, err
	case bytes.HasPrefix(magic, []byte{0x1f, 0x8b}):
		return gzip.NewReader(r)
	// Four bytes are too few for a header, but any result other than ErrMagicMismatch means
	// that they are a zstd magic number.
	case len(magic) == 4 && !errors.Is(header.Decode(magic), zstd.ErrMagicMismatch):
		return decompress.Files.Zstd(r)
	}
	return r, nil
}

// readerFunc is an [io.Reader] as a function.
type readerFunc func([]byte) (int, error)

func (r readerFunc) Read(p []byte) (int, error) { return r(p) }
