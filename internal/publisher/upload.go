package publisher

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

// piecesAtOnce is the number of pieces that are uploaded concurrently. A file is sent in
// pieces of up to [bus.MaxPiece] bytes. Each piece takes about 2 MB of memory here, and as
// much at the coordinator.
const piecesAtOnce = 4

// uploadAttempts is how often a publisher uploads the missing files of one request. Once is not
// always enough: during the upload, a coordinator may drop a file that it had kept for an
// earlier request.
const uploadAttempts = 3

// File is a local file that may have to be uploaded to the coordinators.
type File struct {
	bus.RepositoryFile

	Path string

	Content  []byte // if not nil, the content to upload instead of the file at Path
	IsSource bool   // a recipe names the file, so its upload is reported to the user
	Absent   error  // if the file is missing locally, the error to return when its upload is needed
}

// RepositoryFile returns the digest and size of content.
func RepositoryFile(content []byte) bus.RepositoryFile {
	return bus.RepositoryFile{SHA256: attest.SHA256(content), Size: int64(len(content))}
}

// RepositoryFilesOf returns the digests and sizes of files.
func RepositoryFilesOf(files []File) (named []bus.RepositoryFile) {
	for _, f := range files {
		named = append(named, f.RepositoryFile)
	}
	return named
}

// UploadMissing uploads those of files whose digests the coordinators have reported as missing
// for a request. The caller then sends the request again. uploads is the number of earlier
// calls for this request. UploadMissing fails if that has reached uploadAttempts.
func (c *Client) UploadMissing(ctx context.Context, files []File, missing []attest.Digest, uploads int) error {
	if uploads == uploadAttempts {
		err := fmt.Errorf("%d of %d uploaded files are still missing at the coordinators", len(missing), len(files))
		return failure.Advise(err, "run the command again")
	}
	return c.Upload(ctx, SelectFiles(files, missing))
}

// SelectFiles returns the files whose SHA-256 is in digests.
func SelectFiles(files []File, digests []attest.Digest) []File {
	return slices.DeleteFunc(slices.Clone(files), func(f File) bool { return !slices.Contains(digests, f.SHA256) })
}

// Upload sends files to the coordinators in pieces, several at a time.
func (c *Client) Upload(ctx context.Context, files []File) error {
	defer c.Progress.Idle()
	pieces := 0
	for _, f := range files {
		if f.Absent != nil {
			return f.Absent
		}
		pieces += f.Pieces()
	}
	for _, f := range files {
		if f.IsSource {
			c.Progress.Notef("uploading %s to the coordinators", f.Path)
		}
	}
	var done atomic.Int64
	uploads, ctx := errgroup.WithContext(ctx)
	uploads.SetLimit(piecesAtOnce)
	for _, f := range files {
		for number := range f.Pieces() {
			uploads.Go(func() error {
				if ctx.Err() != nil {
					return ctx.Err()
				}
				piece, err := f.piece(number)
				if err != nil {
					return err
				}
				if err := c.Conn.UploadPiece(ctx, c.Name, *piece); err != nil {
					return fmt.Errorf("sending %s: %w", f.Path, err)
				}
				c.Progress.Activityf("%d of %d done; uploading %s", done.Add(1), pieces, filepath.Base(f.Path))
				return nil
			})
		}
	}
	return uploads.Wait()
}

// piece reads the piece of f with the given number, counted from 0.
func (f File) piece(number int) (*bus.Piece, error) {
	var file io.ReaderAt = bytes.NewReader(f.Content)
	if f.Content == nil {
		stored, err := os.Open(f.Path)
		if err != nil {
			return nil, err
		}
		defer stored.Close()
		file = stored
	}
	at := int64(number) * bus.MaxPiece
	data := make([]byte, min(bus.MaxPiece, f.Size-at))
	if _, err := file.ReadAt(data, at); err != nil {
		if errors.Is(err, io.EOF) {
			err = errors.New("it was truncated during the upload")
		}
		return nil, fmt.Errorf("reading %s: %w", f.Path, err)
	}
	return &bus.Piece{PieceOf: bus.PieceOf{File: f.RepositoryFile, Number: number}, Data: data}, nil
}
