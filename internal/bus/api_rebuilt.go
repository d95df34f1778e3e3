package bus

import (
	"context"
	"io"

	"github.com/reprosign/reprosign/attest"
)

// RebuiltRequest asks for the rebuilt files that contradict a publisher's claim (the
// digests of its own build). If Piece is set, it asks for that chunk of such a file
// instead.
type RebuiltRequest struct {
	Release attest.Digest `json:"release"`
	Piece   *PieceOf      `json:"piece,omitzero"`
}

// RebuiltFile describes a file that no rebuilder built with the content that the publisher
// claimed. File identifies the content that most rebuilders built instead, which is not
// signed.
type RebuiltFile struct {
	Name string         `json:"name"`
	File RepositoryFile `json:"file"`
	// Stored is true if the coordinators have the file, so that [Conn.OpenRebuilt] can
	// download it.
	Stored bool `json:"stored,omitzero"`
	// Pending says that a rebuilder is expected to upload the file soon.
	Pending bool `json:"pending,omitzero"`
}

// RebuiltAPI lets the publisher of a release in the state "conflict" see how the rebuilt
// files differ from its claim. Its operations share the subject of [SubmitAPI].
type RebuiltAPI interface {
	RebuiltFiles(ctx context.Context, publisher string, release attest.Digest) ([]RebuiltFile, *Error)
	DownloadRebuilt(ctx context.Context, publisher string, release attest.Digest, p PieceOf) ([]byte, *Error)
}

func (q *RebuiltRequest) dispatch(ctx context.Context, api RebuiltAPI, publisher string) (r SubmitReply) {
	switch {
	case q.Piece == nil:
		r.Rebuilt, r.Error = api.RebuiltFiles(ctx, publisher, q.Release)
	case q.Piece.File.Size > MaxOutput || q.Piece.length() == 0:
		r.Error = Errorf(KindInvalid, "a rebuilt file of %d bytes has no piece %d that can be downloaded", q.Piece.File.Size, q.Piece.Number)
	default:
		r.Data, r.Error = api.DownloadRebuilt(ctx, publisher, q.Release, *q.Piece)
	}
	return r
}

// RebuiltFiles lists the rebuilt files that contradict the claim of a release. The list is
// empty unless the release is in the state "conflict". The error is of [KindDenied] if
// another publisher has requested the release.
func (c *Conn) RebuiltFiles(ctx context.Context, publisher string, release attest.Digest) ([]RebuiltFile, error) {
	r, err := c.submit(ctx, publisher, requestTimeout, SubmitRequest{Rebuilt: &RebuiltRequest{Release: release}})
	return r.Rebuilt, err
}

// OpenRebuilt is [Conn.OpenFile] for a stored file of [Conn.RebuiltFiles].
func (c *Conn) OpenRebuilt(ctx context.Context, publisher string, release attest.Digest, f RepositoryFile) (io.ReadCloser, error) {
	return openPieces(ctx, f, func(ctx context.Context, p PieceOf) ([]byte, error) {
		r, err := c.submit(ctx, publisher, requestTimeout, SubmitRequest{Rebuilt: &RebuiltRequest{Release: release, Piece: &p}})
		if err != nil {
			return nil, err
		}
		if problem := (&Piece{PieceOf: p, Data: r.Data}).Check(); problem != nil {
			return nil, Errorf(KindInternal, "the coordinator's answer is wrong: %v", problem)
		}
		return r.Data, nil
	})
}
