//go:build long

package bus_test

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

type takingPieces struct{ fakeAPI }

func (*takingPieces) UploadPiece(context.Context, string, bus.Piece) *bus.Error { return nil }

// throttle passes one connection on, with at most 80 KiB a second towards the server.
func throttle(l net.Listener, server net.Conn) {
	defer server.Close()
	client, err := l.Accept()
	if err != nil {
		return
	}
	defer client.Close()
	go func() { _, _ = io.Copy(client, server) }()
	buffer := make([]byte, 8<<10)
	for range time.Tick(100 * time.Millisecond) {
		n, err := client.Read(buffer)
		if err != nil {
			return
		}
		_, _ = server.Write(buffer[:n])
	}
}

func TestLongASlowUploadKeepsItsConnection(t *testing.T) {
	for name, pings := range map[string]string{"our pings": "", "the pings of NATS": "ping_interval: \"2m\"\nping_max: 2\n"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h, restart := startRestartable(t)
			h.conf += pings
			restart()
			c := h.Connect(t, one)
			run(t, func(ctx context.Context) error { return c.ServeAPI(ctx, new(takingPieces)) })
			h.AwaitCoordinator(t, press)
			l := testkit.Must(net.Listen("tcp", "127.0.0.1:0"))
			defer l.Close()
			go throttle(l, testkit.Must(net.Dial("tcp", strings.TrimPrefix(h.URL, "nats://"))))
			h.URL = "nats://" + l.Addr().String()
			const size = 640 << 10
			piece := bus.Piece{PieceOf: bus.PieceOf{File: bus.RepositoryFile{SHA256: digestOf("x"), Size: size}}, Data: make([]byte, size)}
			testkit.Check(t, h.Connect(t, press).UploadPiece(within(t), press.Name, piece))
		})
	}
}
