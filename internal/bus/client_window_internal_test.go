package bus

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func pieceOfSize(size int64) PieceOf { return PieceOf{File: RepositoryFile{Size: size}} }

// fill returns how many such requests the window lets through, up to 100.
func fill(ctx context.Context, w *window, request any) (n int) {
	ctx, cancel := context.WithTimeout(ctx, time.Millisecond)
	defer cancel()
	for ; n < 100; n++ {
		if _, err := w.acquire(ctx, request); err != nil {
			break
		}
	}
	return n
}

func TestOnlyPiecesWaitForEachOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		half, data := pieceOfSize(MaxPiece/2), make([]byte, MaxPiece/2)
		for what, request := range map[string]any{
			"a publisher's uploads":   SubmitRequest{Piece: &Piece{Data: data}},
			"a publisher's downloads": SubmitRequest{Download: &ArtifactPiece{PieceOf: half}},
			"a rebuilder's uploads":   ExplainRequest{Piece: &BuildPiece{Data: data}},
			"a rebuilder's downloads": LogRequest{Piece: &half},
		} {
			w := newWindow()
			if n := fill(t.Context(), w, request); n != 2 {
				t.Errorf("%s: %d half pieces at once, want 2", what, n)
			}
			go fill(t.Context(), w, request)
			synctest.Wait()
			if fill(t.Context(), w, SubmitRequest{}) != 100 {
				t.Errorf("other requests wait for %s", what)
			}
		}
	})
}

func TestPiecesOverlapOnlyWhileTheLinkIsKnownToBeFast(t *testing.T) {
	t.Parallel()
	type transfer struct {
		size    int64
		took    time.Duration
		arrived bool
	}
	fast, small := transfer{MaxPiece, time.Second, true}, transfer{10, 0, true}
	synctest.Test(t, func(t *testing.T) {
		for what, c := range map[string]struct {
			before []transfer
			want   int
		}{
			"a fast piece":               {[]transfer{fast, small}, windowPieces},
			"a small piece":              {[]transfer{small}, 1},
			"a quick refusal":            {[]transfer{{MaxPiece, 0, false}}, 1},
			"a fast and a slow piece":    {[]transfer{fast, {MaxPiece, 3 * time.Second, true}}, 1},
			"a fast piece and a timeout": {[]transfer{fast, {MaxPiece, PieceTimeout, false}}, 1},
		} {
			w := newWindow()
			for _, p := range c.before {
				leave, err := w.acquire(t.Context(), LogRequest{Piece: new(pieceOfSize(p.size))})
				if err != nil {
					t.Fatal(err)
				}
				<-time.After(p.took)
				leave(p.arrived)
			}
			if n := fill(t.Context(), w, LogRequest{Piece: new(pieceOfSize(MaxPiece))}); n != c.want {
				t.Errorf("after %s: %d pieces at once, want %d", what, n, c.want)
			}
		}
	})
}
