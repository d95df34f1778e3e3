package bus

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// windowPieces is how many full pieces a fast link carries at once. A piece is a chunk
	// of a file, of at most [MaxPiece] bytes, that travels in one message.
	windowPieces = 8
	// fastPieceTime is the longest transfer time of a piece on a link that counts as fast.
	// At this speed, a full window still arrives within [PieceTimeout].
	fastPieceTime = PieceTimeout / (windowPieces + 2)
)

// window limits the bytes of file pieces that are in flight on a connection. On a slow
// link, pieces would otherwise time out while queued behind each other, and their retries
// would saturate the link permanently.
type window struct {
	capacity *semaphore.Weighted
	fast     atomic.Bool // if false, only one full piece may be in flight
}

func newWindow() *window { return &window{capacity: semaphore.NewWeighted(windowPieces * MaxPiece)} }

// acquire blocks until the window has room for request. It does not block if [pieceLength]
// is 0. The caller must call release when the request is done, with arrived set if it
// succeeded; release also updates the estimate of the link's speed.
func (w *window) acquire(ctx context.Context, request any) (release func(arrived bool), err error) {
	length := min(pieceLength(request), MaxPiece)
	if length == 0 {
		return func(bool) {}, nil
	}
	weight := length
	// On a slow link, a full piece takes up the whole window.
	if !w.fast.Load() {
		weight *= windowPieces
	}
	if err := w.capacity.Acquire(ctx, weight); err != nil {
		return nil, err
	}
	begun := time.Now()
	return func(arrived bool) {
		switch {
		case time.Since(begun) > fastPieceTime:
			w.fast.Store(false)
		case arrived && length == MaxPiece:
			w.fast.Store(true)
		}
		w.capacity.Release(weight)
	}, nil
}

// pieceLength returns the length of the file piece that request uploads or downloads, or 0
// if the window does not apply to request. It does not apply to the pieces that
// [Conn.OpenRebuilt] and [Conn.OpenIndexFile] download.
func pieceLength(request any) int64 {
	switch q := request.(type) {
	case SubmitRequest:
		if q.Piece != nil {
			return int64(len(q.Piece.Data))
		}
		if q.Download != nil {
			return q.Download.length()
		}
	case ExplainRequest:
		if q.Piece != nil {
			return int64(len(q.Piece.Data))
		}
	case LogRequest:
		if q.Piece != nil {
			return q.Piece.length()
		}
	}
	return 0
}
