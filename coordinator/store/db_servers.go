package store

import (
	"context"
	"errors"
	"net"
	"sync"
)

var errRetired = errors.New("left for another server")

// servers connects to the servers of a connection string, except those that were left. pgx tries
// them in their order, so without this every connection would first wait for a dead one.
type servers struct {
	mu      sync.Mutex
	periods map[string]usePeriod // by address
}

// usePeriod is the time for which a server is used. Its connections end with it.
type usePeriod struct {
	ctx context.Context
	end context.CancelFunc
}

// periodOf returns the use of a server; with again, a new one if it was left.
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

// choose uses one server, and leaves others. Calls that wait for those fail at once.
func (s *servers) choose(address string, others []string) {
	s.periodOf(address, true)
	for _, other := range others {
		if other != address {
			s.periodOf(other, false).end()
		}
	}
}

func (s *servers) dial(ctx context.Context, network, address string) (net.Conn, error) {
	used := s.periodOf(address, false).ctx
	if used.Err() != nil {
		return nil, errRetired
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(used, cancel)()
	conn, err := dial(ctx, network, address)
	switch {
	case err != nil && used.Err() != nil:
		return nil, errRetired // the caller has not cancelled
	case err != nil:
		return nil, err
	}
	return usedConn{conn, context.AfterFunc(used, func() { _ = conn.Close() })}, nil
}

// usedConn is closed when its server is left.
type usedConn struct {
	net.Conn

	stopWatching func() bool
}

// Close implements [net.Conn].
func (c usedConn) Close() error {
	c.stopWatching()
	return c.Conn.Close()
}
