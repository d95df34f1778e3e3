package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/reprosign/reprosign/internal/retry"
)

const (
	// stopPatience is how long a program may take to end when it is asked to.
	stopPatience = 30 * time.Second
	// A program that ends is started again after pauses from firstPause to longestPause. They
	// begin anew when it has run for steady.
	firstPause   = time.Second
	longestPause = time.Minute
	steady       = time.Minute
)

// Kept is a program that [Keep] keeps running.
type Kept struct {
	Name    string // before each line of its log
	Program string
	Args    []string
	// Health is the address of its health checks. Empty: it is ready as soon as it runs.
	Health string
}

// Keep runs programs until ctx ends, and then ends them in the reverse order. It starts those
// again that end by themselves. All that they print goes to out, each line with the program's
// name before it. Keep calls ready once, when all have been ready.
func Keep(ctx context.Context, out io.Writer, programs []Kept, ready func()) error {
	lines := &lines{out: out}
	width := 0
	for _, k := range programs {
		width = max(width, len(k.Name))
	}
	var waiting sync.WaitGroup
	waiting.Add(len(programs))
	over := make(chan struct{})
	go func() {
		waiting.Wait()
		if ctx.Err() == nil {
			ready()
		}
		close(over)
	}()
	// Each program has a context of its own, so that they can end one after the other.
	stops := make([]func(), 0, len(programs))
	for _, k := range programs {
		own, cancel := context.WithCancel(context.WithoutCancel(ctx))
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			k.keep(own, lines.of(fmt.Sprintf("%-*s | ", width, k.Name)), sync.OnceFunc(waiting.Done))
		}()
		stops = append(stops, func() { cancel(); <-ended })
	}
	<-ctx.Done()
	for i := len(stops) - 1; i >= 0; i-- {
		stops[i]()
	}
	<-over
	if errors.Is(context.Cause(ctx), context.Canceled) {
		return nil
	}
	return context.Cause(ctx)
}

// keep runs one program until ctx ends. It calls ready at the end in any case.
func (k Kept) keep(ctx context.Context, log *prefixed, ready func()) {
	defer ready()
	defer log.flush()
	pauses := retry.Pauses{First: firstPause, Longest: longestPause}
	for {
		began := time.Now()
		how := k.once(ctx, log, ready)
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) >= steady {
			pauses.Reset()
		}
		pause := pauses.Next()
		log.flush()
		fmt.Fprintf(log, "exited: %s; restarting in %v\n", how, pause.Round(100*time.Millisecond))
		if retry.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// once runs the program until it ends or ctx does, and says how it ended.
func (k Kept) once(ctx context.Context, log *prefixed, ready func()) string {
	p, err := Start(Command{Program: k.Program, Args: k.Args, Stdout: log, Stderr: log})
	if err != nil {
		return err.Error()
	}
	if k.Health == "" {
		ready()
	} else if p.AwaitReady(ctx, k.Health) == nil && !p.hasExited() {
		ready()
	}
	select {
	case <-p.exited:
	case <-ctx.Done():
		p.Stop(stopPatience)
	}
	return p.Ended()
}

func (p *Process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}
