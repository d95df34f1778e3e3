package approve

import (
	"context"
	"errors"
	"io"

	"github.com/reprosign/reprosign/attest"
)

// chunkSize is how much of a file is in memory, in bytes.
const chunkSize = 1 << 20

// hashOnce hashes the size bytes of r and, if inspect is not nil, lets inspect read them.
// The bytes that inspect reads sequentially are hashed at the same time, so even a disk
// image that it scans to the end is read only once. report is called with the number of
// bytes hashed so far.
func hashOnce(ctx context.Context, r io.ReaderAt, size int64, name string, inspect inspection, report func(done int64)) (attest.Artifact, attest.State, error) {
	pipeReader, pipeWriter := io.Pipe()
	p := &hashingReaderAt{ctx: ctx, file: r, size: size, hash: pipeWriter, report: report, chunk: make([]byte, 0, chunkSize)}
	readResult := make(chan error, 1)
	// This goroutine feeds the file into the pipe: first as far as inspect reads it, and
	// then the rest.
	go func() {
		var err error
		if inspect != nil {
			err = inspect(ctx, p, size)
		}
		for err == nil && p.end() < size {
			err = p.advance()
		}
		pipeWriter.CloseWithError(err)
		readResult <- err
	}()
	a, state, err := attest.HashArtifact(pipeReader, name, string(attest.ApprovedFile))
	// Unblock the goroutine if hashing stopped early. CloseWithError always returns nil.
	_ = pipeReader.CloseWithError(err)
	if readErr := <-readResult; readErr != nil {
		err = readErr // the hash's error only repeats it
	}
	return a, state, err
}

// hashingReaderAt is an [io.ReaderAt] that writes the file to hash, chunk by chunk, as far
// as it is read sequentially. Reads at other offsets go directly to the file.
type hashingReaderAt struct {
	ctx    context.Context // stored because ReadAt takes no context
	file   io.ReaderAt
	size   int64
	hash   io.Writer
	report func(done int64)

	chunk []byte // the last bytes that were hashed
	start int64  // offset of chunk in the file
}

func (p *hashingReaderAt) end() int64 { return p.start + int64(len(p.chunk)) }

// advance reads and hashes the next chunk.
func (p *hashingReaderAt) advance() error {
	if err := context.Cause(p.ctx); err != nil {
		return err
	}
	p.start = p.end()
	p.report(p.start)
	p.chunk = p.chunk[:min(chunkSize, p.size-p.start)]
	if n, err := p.file.ReadAt(p.chunk, p.start); n < len(p.chunk) {
		if errors.Is(err, io.EOF) {
			return errors.New("it became shorter while it was read")
		}
		return err
	}
	_, err := p.hash.Write(p.chunk)
	return err
}

// ReadAt implements [io.ReaderAt], but is not safe for concurrent use.
func (p *hashingReaderAt) ReadAt(b []byte, at int64) (done int, err error) {
	for done < len(b) && err == nil {
		var n int
		switch rest, next := b[done:], at+int64(done); {
		case next >= p.size:
			err = io.EOF
		// These bytes were hashed earlier and are no longer in memory.
		case next < p.start:
			n, err = p.file.ReadAt(rest[:min(int64(len(rest)), p.start-next)], next)
		case next < p.end():
			n = copy(rest, p.chunk[next-p.start:])
		case next == p.end():
			err = p.advance()
		// The reader has skipped ahead. These bytes are hashed later.
		default:
			n, err = p.file.ReadAt(rest, next)
		}
		done += n
	}
	return done, err
}
