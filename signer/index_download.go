package signer

import (
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
)

// Files fetches the data that the signer needs from the coordinators to check an index: the
// files of repositories, and the votes of earlier releases. The signer does not trust the
// results. It compares an index or a list of packages with its digest before it
// decompresses or parses any of it. It compares votes with the digests in their decision.
// Only the headers of an rpm package are parsed before its digest is compared; see
// [Signer.confirmEntry].
type Files interface {
	// Piece returns one piece of a file, which is split to fit into the messages of the
	// bus. If the file does not exist, the error must have the kind [bus.KindNotFound].
	Piece(ctx context.Context, p bus.PieceOf) ([]byte, error)
	// VotesOf returns the votes of the decisions at the log indexes in entries, in the same
	// order. It may return results for just a prefix of entries, but must return at least
	// one.
	VotesOf(ctx context.Context, entries []int64) ([]bus.DecidedVotes, error)
}

// maxKeptBytes limits how much of one list the signer holds in memory between comparing its digest
// and parsing it. Debian's largest compressed list fits.
const maxKeptBytes = 16 << 20

var errOtherList = errors.New("the file has another size or digest than given in the Release file")

// downloadIndex downloads the index file want, and returns it if its SHA-256 and SHA-512
// both match.
func downloadIndex(ctx context.Context, files Files, want attest.IndexFile) ([]byte, error) {
	file := bus.RepositoryFile{SHA256: want.SHA256, Size: want.Size}
	var content []byte
	for number := range file.Pieces() {
		piece, err := downloadPiece(ctx, files, file, number)
		if err != nil {
			return nil, refusal(bus.KindUnavailable, "reading index file %s: %w", want.SHA256.Short(), err)
		}
		content = append(content, piece...)
	}
	if attest.SHA256(content) != want.SHA256 || sha512.Sum512(content) != want.SHA512 {
		return nil, refusal(bus.KindInvalid, "index file %s does not match its digests", want.SHA256.Short())
	}
	return content, nil
}

// downloadList returns a reader of a list of packages, once the whole list has matched
// want, its size and digest in the index file (such as apt's Release file). A coordinator
// therefore cannot choose the bytes that reach a decompressor. Only the publisher can,
// whose signed request names the index file.
//
// A list can have 256 MiB, which is too much to keep. Beyond [maxKeptBytes] the signer
// keeps only the digest of each piece, and the reader downloads these pieces a second time.
func downloadList(ctx context.Context, files Files, want repoindex.File) (*listReader, error) {
	r := &listReader{ctx: ctx, files: files, file: bus.RepositoryFile{SHA256: want.SHA256, Size: want.Size}}
	whole := sha256.New()
	var size int64
	for number := range r.file.Pieces() {
		piece, err := downloadPiece(ctx, files, r.file, number)
		if err != nil {
			return nil, err
		}
		whole.Write(piece)
		size += int64(len(piece))
		if size <= maxKeptBytes {
			r.pieces = append(r.pieces, verifiedPiece{kept: true, data: piece})
		} else {
			r.pieces = append(r.pieces, verifiedPiece{sha256: attest.SHA256(piece)})
		}
	}
	if size != want.Size || attest.Digest(whole.Sum(nil)) != want.SHA256 {
		return nil, errOtherList
	}
	return r, nil
}

// downloadPiece returns one piece of a file, still unverified. If the coordinators do not have the
// file, the error wraps [repoindex.ErrMissing].
func downloadPiece(ctx context.Context, files Files, file bus.RepositoryFile, number int) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	piece, err := files.Piece(ctx, bus.PieceOf{File: file, Number: number})
	if bus.KindOf(err) == bus.KindNotFound {
		return nil, fmt.Errorf("%w: %w", repoindex.ErrMissing, err)
	}
	return piece, err
}

// verifiedPiece is a piece of a list that has matched its digest. It holds the piece's data
// if kept is true, and otherwise the piece's SHA-256.
type verifiedPiece struct {
	kept   bool
	data   []byte
	sha256 attest.Digest
}

// listReader returns only bytes that [downloadList] has verified.
type listReader struct {
	ctx    context.Context //nolint:containedctx // an io.Reader knows no contexts
	files  Files
	file   bus.RepositoryFile
	pieces []verifiedPiece
	next   int    // the number of the next piece
	unread []byte // the rest of the current piece
}

// Read implements [io.Reader].
func (r *listReader) Read(b []byte) (int, error) {
	for len(r.unread) == 0 {
		if r.next == len(r.pieces) {
			return 0, io.EOF
		}
		piece, err := r.takePiece(r.next)
		if err != nil {
			return 0, err
		}
		r.unread = piece
		r.next++
	}
	n := copy(b, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// takePiece returns a piece from memory, or downloads it again.
func (r *listReader) takePiece(number int) ([]byte, error) {
	verified := r.pieces[number]
	if verified.kept {
		r.pieces[number].data = nil // the parser needs the memory now
		return verified.data, nil
	}
	piece, err := downloadPiece(r.ctx, r.files, r.file, number)
	if err != nil {
		return nil, err
	}
	// The coordinator could send the right bytes the first time, and different bytes now.
	if attest.SHA256(piece) != verified.sha256 {
		return nil, errOtherList
	}
	return piece, nil
}
