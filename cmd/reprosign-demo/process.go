package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/service/observe"
)

const (
	// stopTimeout is how long a process may take to shut down gracefully.
	stopTimeout = 15 * time.Second
	// readyTimeout bounds the start of a process; initdb on a slow disk is the longest part.
	readyTimeout = 90 * time.Second
	// tailLines is the number of log lines that are shown when a process dies.
	tailLines = 12
)

// supervisor starts the demo's processes, and cancels the whole demo if one of them dies,
// because the demo cannot work with a party missing.
type supervisor struct {
	bin  string // directory of the programs
	logs string // directory of their logs
	fail context.CancelCauseFunc

	mu      sync.Mutex
	running []*party
}

// party is one running process of the demo.
type party struct {
	*process.Process

	name string
	log  string // path

	stopping atomic.Bool // set by stop, so that the exit is not reported as a failure
}

// start starts a program under a name. Its standard output goes to stdout, if
// that is not nil; everything else goes to logs/NAME.log.
func (s *supervisor) start(name, program string, stdout *os.File, args ...string) (*party, error) {
	p := &party{name: name, log: filepath.Join(s.logs, name+".log")}
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644) //nolint:gosec // G302: logs hold no secrets, and these are there to be read
	if err != nil {
		return nil, fmt.Errorf("opening the log of %s: %w", name, err)
	}
	defer log.Close()
	c := process.Command{Program: filepath.Join(s.bin, program), Args: args, Stdout: log, Stderr: log}
	if stdout != nil {
		c.Stdout = stdout
	}
	if p.Process, err = process.Start(c); err != nil {
		if errors.Is(err, os.ErrNotExist) {
			return nil, fmt.Errorf("%w; make build puts all programs beside this one", err)
		}
		return nil, err
	}
	go func() {
		<-p.Exited()
		if !p.stopping.Load() {
			s.fail(p.exitError())
		}
	}()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = append(s.running, p)
	return p, nil
}

// exitError returns an error with the exit status of p and the end of its log.
func (p *party) exitError() error {
	return fmt.Errorf("%s exited unexpectedly (%s); the end of %s:\n%s", p.name, p.Ended(), p.log, tail(p.log))
}

// tail returns the last tailLines lines of the file at path, indented, or else the reason
// why it cannot be read.
func tail(path string) string {
	data, err := os.ReadFile(path)
	if err != nil {
		return "  " + err.Error()
	}
	lines := strings.Split(strings.TrimSpace(strings.ToValidUTF8(string(data), "?")), "\n")
	lines = lines[max(0, len(lines)-tailLines):]
	return "  " + strings.Join(lines, "\n  ")
}

// awaitReady waits until the process reports at address that it is ready. It fails if the
// process exits, or after readyTimeout.
func (p *party) awaitReady(ctx context.Context, address string) error {
	limited, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	err := observe.AwaitReady(limited, address, p.Exited())
	select {
	case <-p.Exited():
		return p.exitError()
	default:
	}
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%s was not ready after %v; the end of %s:\n%s", p.name, readyTimeout, p.log, tail(p.log))
	}
	return err
}

// stop shuts the process down, and kills it with its children if it has not exited after
// stopTimeout.
func (p *party) stop() {
	p.stopping.Store(true)
	p.Stop(stopTimeout)
}

// stopAll stops all processes in two waves. It first stops those that were started after
// the coordinator, which use its database and bus, and then the coordinator and the earlier
// processes.
func (s *supervisor) stopAll() {
	s.mu.Lock()
	running := s.running
	s.running = nil
	s.mu.Unlock()
	afterCoordinator := slices.IndexFunc(running, func(p *party) bool { return p.name == coordinatorName }) + 1
	for _, wave := range [][]*party{running[afterCoordinator:], running[:afterCoordinator]} {
		var group sync.WaitGroup
		for _, p := range wave {
			group.Go(p.stop)
		}
		group.Wait()
	}
}
