package bus

import (
	"context"
	"crypto/sha256"
	"hash"
	"io"

	"github.com/reprosign/reprosign/attest"
)

// piecesAhead is how many pieces of a file are prefetched. A piece is a chunk of at most
// [MaxPiece] bytes that travels in one message. Downloading one takes some 2 MB of memory.
const piecesAhead = 4

// OpenFile returns a reader for a file that the coordinators store. The reader verifies the
// size and the digest at the end, so the content is authentic only once Read has returned
// [io.EOF]. The error is of [KindNotFound] if the file is not stored. While the
// coordinators are unavailable, the download is retried until ctx ends.
func (c *Conn) OpenFile(ctx context.Context, f RepositoryFile) (io.ReadCloser, error) {
	return openPieces(ctx, f, c.awaitPiece)
}

// download returns a piece of a file. It is called concurrently.
type download func(context.Context, PieceOf) ([]byte, error)

// openPieces returns a reader that downloads f with get and verifies its digest at the end.
// It waits for the first piece, so that a missing file is reported at once.
func openPieces(ctx context.Context, f RepositoryFile, get download) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	r := &fileReader{get: get, ctx: ctx, cancel: cancel, file: f, hash: sha256.New()}
	if f.Pieces() > 0 {
		r.prefetch()
		if err := r.next(); err != nil { // the first piece shows whether the file exists
			cancel()
			return nil, err
		}
	}
	return r, nil
}

// fileReader reads a file piece by piece.
type fileReader struct {
	get    download
	ctx    context.Context //nolint:containedctx // an io.Reader knows no contexts
	cancel context.CancelFunc
	file   RepositoryFile
	hash   hash.Hash // of the pieces received so far

	requested int                // number of pieces requested so far
	ahead     []chan pieceResult // the requested pieces that were not read yet, in order
	unread    []byte             // the rest of the current piece
	err       error              // returned by Read once unread is empty
}

type pieceResult struct {
	data []byte
	err  error
}

// prefetch starts downloads until piecesAhead pieces are pending, or all pieces have been
// requested.
func (r *fileReader) prefetch() {
	for ; len(r.ahead) < piecesAhead && r.requested < r.file.Pieces(); r.requested++ {
		p := PieceOf{File: r.file, Number: r.requested}
		result := make(chan pieceResult, 1)
		r.ahead = append(r.ahead, result)
		go func() {
			data, err := r.get(r.ctx, p)
			result <- pieceResult{data, err}
		}()
	}
}

// next waits for the next piece and makes it the current piece.
func (r *fileReader) next() error {
	result := <-r.ahead[0]
	r.ahead = r.ahead[1:]
	if result.err != nil {
		return result.err
	}
	r.unread = result.data
	r.hash.Write(r.unread)
	r.prefetch()
	return nil
}

// Read implements [io.Reader].
func (r *fileReader) Read(b []byte) (int, error) {
	for len(r.unread) == 0 && r.err == nil {
		switch {
		case len(r.ahead) > 0:
			r.err = r.next()
		// All pieces have been read, so the digest is complete.
		case attest.Digest(r.hash.Sum(nil)) != r.file.SHA256:
			r.err = Errorf(KindInternal, "file %s from the coordinators does not match its digest; their operator must check the database", r.file.SHA256)
		default:
			r.err = io.EOF
		}
	}
	if len(r.unread) == 0 {
		return 0, r.err
	}
	n := copy(b, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// Close implements [io.Closer].
func (r *fileReader) Close() error {
	r.cancel()
	return nil
}

// awaitPiece downloads p. It retries errors of [KindUnavailable] until ctx ends.
func (c *Conn) awaitPiece(ctx context.Context, p PieceOf) ([]byte, error) {
	pauses := newPauses()
	for {
		data, err := c.DownloadPiece(ctx, p)
		if KindOf(err) != KindUnavailable || pauses.Wait(ctx) != nil {
			return data, err
		}
	}
}
