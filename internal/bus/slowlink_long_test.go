//go:build long

package bus_test

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

type takingPieces struct{ fakeAPI }

func (*takingPieces) UploadPiece(context.Context, string, bus.Piece) *bus.Error { return nil }

func fullPiece() bus.Piece {
	return bus.Piece{PieceOf: bus.PieceOf{File: bus.RepositoryFile{SHA256: digestOf("x"), Size: bus.MaxPiece}}, Data: make([]byte, bus.MaxPiece)}
}

// slowLink returns a URL that passes one connection on, with at most 80 KiB a second each way.
func slowLink(t *testing.T, url string) string {
	t.Helper()
	l := testkit.Must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = l.Close() })
	server := testkit.Must(net.Dial("tcp", strings.TrimPrefix(url, "nats://")))
	go func() {
		if client, err := l.Accept(); err == nil {
			go copySlowly(client, server)
			copySlowly(server, client)
		}
	}()
	return "nats://" + l.Addr().String()
}

func copySlowly(to, from net.Conn) {
	defer to.Close()
	buffer := make([]byte, 8<<10)
	for range time.Tick(100 * time.Millisecond) {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		_, _ = to.Write(buffer[:n])
	}
}

func TestLongASlowUploadKeepsItsConnection(t *testing.T) {
	t.Parallel()
	for name, pings := range map[string]string{"our pings": "", "the pings of NATS": "ping_interval: \"2m\"\nping_max: 2\n"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h, restart := startRestartable(t)
			h.conf += pings
			restart()
			c := h.Connect(t, one)
			run(t, func(ctx context.Context) error { return c.ServeAPI(ctx, new(takingPieces)) })
			h.AwaitCoordinator(t, press)
			h.URL = slowLink(t, h.URL)
			testkit.Check(t, h.Connect(t, press).UploadPiece(timeoutContext(t), press.Name, fullPiece()))
		})
	}
}

func TestLongASlowDownloadEnds(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	c := h.Connect(t, one)
	k := &keeper{file: make([]byte, 6*bus.MaxPiece), forged: -1} // a minute on this link
	run(t, func(ctx context.Context) error { return c.ServeLog(ctx, k) })
	h.URL = slowLink(t, h.URL)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	file, err := h.Connect(t, alpha).OpenFile(ctx, k.named())
	testkit.Check(t, err)
	defer file.Close()
	if n, err := io.Copy(io.Discard, file); err != nil {
		t.Errorf("after %d of %d bytes: %v", n, len(k.file), err)
	}
}

func TestLongUploadsTakeTurnsOnASlowLink(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	c := h.Connect(t, one)
	run(t, func(ctx context.Context) error { return c.ServeAPI(ctx, new(takingPieces)) })
	h.AwaitCoordinator(t, press)
	h.URL = slowLink(t, h.URL)
	publisher := h.Connect(t, press)
	var uploads errgroup.Group
	for range 4 {
		uploads.Go(func() error { return publisher.UploadPiece(t.Context(), press.Name, fullPiece()) })
	}
	testkit.Check(t, uploads.Wait())
}
