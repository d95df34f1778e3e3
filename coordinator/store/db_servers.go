package store

import (
	"context"
	"errors"
	"net"
	"sync"
)

// errRetired is the error for dialing a database server that was retired in favor of
// another.
var errRetired = errors.New("left for another server")

// servers dials the servers of a connection string, except retired ones. A [watch], which
// monitors the database and handles failover, retires a server when it chooses another. pgx
// tries the servers in order, so without this, every new connection would first wait for a
// dead server.
type servers struct {
	mu      sync.Mutex
	periods map[string]usePeriod // by server address
}

// usePeriod is the period during which a server is in use. Calling end retires the server
// and closes its connections.
type usePeriod struct {
	ctx context.Context
	end context.CancelFunc
}

// periodOf returns the current usePeriod of the server at address. It starts a new period
// if the server is unknown, or if it is retired and revive is true.
func (s *servers) periodOf(address string, revive bool) usePeriod {
	s.mu.Lock()
	defer s.mu.Unlock()
	u, known := s.periods[address]
	if !known || revive && u.ctx.Err() != nil {
		u.ctx, u.end = context.WithCancel(context.Background()) //nolint:gosec // G118: it has no parent to leak in
		s.periods[address] = u
	}
	return u
}

func (s *servers) isRetired(address string) bool { return s.periodOf(address, false).ctx.Err() != nil }

// choose puts the server at address into use, and retires the others. Calls that are
// waiting for a retired server fail at once.
func (s *servers) choose(address string, others []string) {
	s.periodOf(address, true)
	for _, other := range others {
		if other != address {
			s.periodOf(other, false).end()
		}
	}
}

// dial connects to address. If the server is retired, now or later, the dial fails or the
// connection is closed.
func (s *servers) dial(ctx context.Context, network, address string) (net.Conn, error) {
	period := s.periodOf(address, false).ctx
	if period.Err() != nil {
		return nil, errRetired
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(period, cancel)()
	conn, err := dial(ctx, network, address)
	switch {
	case err != nil && period.Err() != nil:
		return nil, errRetired // not context.Canceled: the caller has not canceled
	case err != nil:
		return nil, err
	}
	return usedConn{conn, context.AfterFunc(period, func() { _ = conn.Close() })}, nil
}

// usedConn is a connection that is closed when its server is retired.
type usedConn struct {
	net.Conn

	stopWatching func() bool
}

// Close implements [net.Conn].
func (c usedConn) Close() error {
	c.stopWatching()
	return c.Conn.Close()
}
