package bus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/reprosign/reprosign/internal/base/retry"
)

// A frozen or unreachable server does not close the connection, so only its silence reveals
// the fault. The NATS client library counts unanswered pings, but on a slow link these
// queue behind a large message, and its timer waits for a blocked write. So [link] counts
// bytes instead: any received byte is a sign of life, and sent bytes that the server has
// not confirmed extend the allowed silence.
const (
	pingPause  = time.Second
	maxSilence = 5 * time.Second
	// slowUpload is the rate of a slow link, in bytes a second.
	slowUpload = 16 << 10
	// maxUpload limits how much an upload extends the allowed silence. After this time, its
	// request has failed anyway.
	maxUpload = 20 * time.Second
)

var errSilent = fmt.Errorf("the server has been silent for more than %v", maxSilence)

// link is a network connection that closes itself when the server is silent.
type link struct {
	net.Conn

	unconfirmed atomic.Int64 // bytes that may still be on their way
	quietTicks  atomic.Int64 // ticks of watch since the last read
	// silent is true once watch has closed the link because of silence.
	silent atomic.Bool
	stop   context.CancelFunc // ends watch
}

// Read implements [net.Conn].
func (l *link) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	l.quietTicks.Store(0)
	if err != nil && l.silent.Load() {
		err = &net.OpError{Op: "read", Net: "tcp", Addr: l.RemoteAddr(), Err: errSilent}
	}
	return n, err
}

// Write implements [net.Conn]. It hides the error if the server has closed the connection,
// and leaves it to Read to report that. A server that refuses a key sends the reason and
// closes the connection, and the library would not read that reason after a failed write.
func (l *link) Write(p []byte) (int, error) {
	l.unconfirmed.Add(int64(len(p)))
	n, err := l.Conn.Write(p)
	if errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) {
		return len(p), nil
	}
	return n, err
}

// Close implements [net.Conn].
func (l *link) Close() error {
	l.stop()
	return l.Conn.Close()
}

// watch closes the link when the server has been silent for too long, and runs until the
// link is closed. It counts ticks instead of reading the clock, so that time during which
// this process was suspended does not count as silence.
func (l *link) watch(ctx context.Context, longestUpload time.Duration) {
	for retry.Sleep(ctx, pingPause) == nil {
		upload := time.Duration(l.unconfirmed.Load()/slowUpload) * time.Second
		if time.Duration(l.quietTicks.Add(1))*pingPause > maxSilence+min(upload, longestUpload) {
			l.silent.Store(true)
			_ = l.Close() // the library then connects to the next server
		}
	}
}

// linkDialer makes the links of one [Conn].
type linkDialer struct {
	next nats.CustomDialer
	// longestUpload limits how much unconfirmed bytes extend the allowed silence. Zero
	// allows no extension.
	longestUpload time.Duration
	newest        atomic.Pointer[link]
}

// Dial implements [nats.CustomDialer].
func (d *linkDialer) Dial(network, address string) (net.Conn, error) {
	// The library uses one link at a time. If a handshake fails while the library reconnects, it
	// drops that link without closing it.
	if previous := d.newest.Load(); previous != nil {
		_ = previous.Close() // usually it is closed already
	}
	conn, err := d.next.Dial(network, address)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	l := &link{Conn: conn, stop: stop}
	d.newest.Store(l)
	go l.watch(ctx, d.longestUpload)
	return l, nil
}

// wrap is a [nats.Option] that wraps the configured dialer in d. It must be the last
// option.
func (d *linkDialer) wrap(o *nats.Options) error {
	d.next = o.CustomDialer
	if d.next == nil {
		d.next = &net.Dialer{Timeout: o.Timeout}
	}
	o.CustomDialer = d
	return nil
}

// ping pings the server periodically until the connection is closed, so that a healthy link
// is never silent. A response confirms all bytes that were written before the ping.
func (c *Conn) ping() {
	for c.pause(pingPause) {
		l := c.links.newest.Load()
		written := l.unconfirmed.Load()
		if c.Connected() && c.nc.FlushTimeout(maxSilence) == nil {
			l.unconfirmed.Add(-written)
		}
	}
}

// pause waits for d and returns true. It returns false as soon as the connection is closed
// for good.
func (c *Conn) pause(d time.Duration) bool {
	select {
	case <-c.closed:
		return false
	case <-time.After(d):
		return true
	}
}
