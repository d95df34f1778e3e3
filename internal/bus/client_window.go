package bus

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// windowPieces is how many full pieces a fast link carries at once.
	windowPieces = 8
	// fastPieceTime is the longest time for a piece on a fast link: a full window still arrives in time.
	fastPieceTime = PieceTimeout / (windowPieces + 2)
)

// window bounds the bytes of files that are under way on a connection. On a slow link, pieces would
// otherwise time out behind each other, and their retries would fill the link for good.
type window struct {
	capacity *semaphore.Weighted
	fast     atomic.Bool // else there is room for one full piece
}

func newWindow() *window { return &window{capacity: semaphore.NewWeighted(windowPieces * MaxPiece)} }

// acquire waits until there is room for a request. One without a piece never waits.
func (w *window) acquire(ctx context.Context, request any) (leave func(arrived bool), err error) {
	length := min(pieceLength(request), MaxPiece)
	if length == 0 {
		return func(bool) {}, nil
	}
	weight := length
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

// pieceLength returns how many bytes of a file a request or its answer has.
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
