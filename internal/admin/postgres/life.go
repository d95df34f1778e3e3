package postgres

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"syscall"
	"time"
)

// errStopped reports a call after Stop.
var errStopped = errors.New("the PostgreSQL cluster has been stopped")

// Exited returns a channel that is closed when the running server ends: by Stop, Crash or
// Restart, or because it failed.
func (p *Postgres) Exited() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.server.exited
}

// Stop closes all connections, rolls back open transactions, and returns when the server has
// ended. It deletes a temporary directory. Further calls do nothing.
func (p *Postgres) Stop() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	p.closed = true
	err := p.halt()
	if p.temporary {
		err = errors.Join(err, os.RemoveAll(p.dir))
	}
	// Last, so that nobody takes the directory while it is in use.
	err = errors.Join(err, p.lock.Close())
	if err != nil {
		return fmt.Errorf("stopping PostgreSQL: %w", err)
	}
	p.logger.Info("postgres stopped", slog.String("dir", p.dir))
	return nil
}

// halt stops the server if one runs. The caller holds p.mu.
func (p *Postgres) halt() error {
	if p.server == nil {
		return nil
	}
	// SIGINT asks for a fast shutdown: PostgreSQL's words are smart (SIGTERM,
	// which waits for clients), fast and immediate (SIGQUIT).
	if err := p.server.process.Signal(os.Interrupt); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-p.server.exited:
		return nil
	case <-time.After(stopTimeout):
		return p.server.end(syscall.SIGQUIT)
	}
}

// Crash kills the server, for tests. The directory stays, even a temporary one, and Restart
// recovers the data.
func (p *Postgres) Crash() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return errStopped
	}
	if err := p.server.end(syscall.SIGQUIT); err != nil {
		return fmt.Errorf("crashing PostgreSQL: %w", err)
	}
	return nil
}

// Restart stops the server if it is running, and starts it again with the same data and the
// same DSN. It returns when the server accepts connections.
func (p *Postgres) Restart(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return errStopped
	}
	if err := p.halt(); err != nil {
		return fmt.Errorf("stopping PostgreSQL: %w", err)
	}
	err := p.run(ctx)
	p.recordStart(ctx, err)
	return err
}
