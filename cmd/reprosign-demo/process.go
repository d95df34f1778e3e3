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
	// stopTimeout is how long a process may take to end when it is asked to.
	stopTimeout = 15 * time.Second
	// readyTimeout bounds the start of a process; initdb on a slow disk is the longest part.
	readyTimeout = 90 * time.Second
	// tailLines is how much of a log a person sees when its process died.
	tailLines = 12
)

// supervisor starts the processes of the demo, and ends everything when one of
// them dies: a demo with a party missing would show nothing.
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

	stopping atomic.Bool // somebody asked it to end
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

// exitError says what is known about the end of a process.
func (p *party) exitError() error {
	return fmt.Errorf("%s exited unexpectedly (%s); the end of %s:\n%s", p.name, p.Ended(), p.log, tail(p.log))
}

func tail(path string) string {
	data, err := os.ReadFile(path)
	if err != nil {
		return "  " + err.Error()
	}
	lines := strings.Split(strings.TrimSpace(strings.ToValidUTF8(string(data), "?")), "\n")
	lines = lines[max(0, len(lines)-tailLines):]
	return "  " + strings.Join(lines, "\n  ")
}

// awaitReady waits until the process says at address that it is of use.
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

// stop asks a process to end, and ends it with all it started if it does not.
func (p *party) stop() {
	p.stopping.Store(true)
	p.Stop(stopTimeout)
}

// stopAll ends everything: first those that use the database and the bus, then
// the coordinator, which runs both, and what was there before it.
func (s *supervisor) stopAll() {
	s.mu.Lock()
	running := s.running
	s.running = nil
	s.mu.Unlock()
	base := slices.IndexFunc(running, func(p *party) bool { return p.name == coordinatorName }) + 1
	for _, wave := range [][]*party{running[base:], running[:base]} {
		var group sync.WaitGroup
		for _, p := range wave {
			group.Go(p.stop)
		}
		group.Wait()
	}
}
