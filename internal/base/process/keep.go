//go:build linux

package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprosign/reprosign/internal/base/retry"
)

const (
	// stopTimeout is how long a program may take to exit after SIGTERM.
	stopTimeout = 30 * time.Second
	// A program that exits is restarted with a backoff from firstPause to longestPause. The
	// backoff is reset if the program has run for resetAfter.
	firstPause   = time.Second
	longestPause = time.Minute
	resetAfter   = time.Minute
	// Keep polls Kept.Serves every servePollInterval, for at most serveTimeout, before it
	// starts the next program.
	serveTimeout      = time.Minute
	servePollInterval = 50 * time.Millisecond
)

// Kept is a program that [Keep] keeps running.
type Kept struct {
	Name    string // prefix of each line of its output
	Program string
	Args    []string
	Env     []string // added to the environment
	// Health is the address of its health checks, if it has any. Keep does not use it.
	Health string
	// Serves, if set, reports whether the program is ready for the programs after it. Keep
	// starts the next program once this one is ready, or after serveTimeout. It also goes
	// on once this program has printed a problem, because it may be waiting for a later
	// program.
	Serves func(context.Context) bool
	// Log, if set, receives all of the program's output. Routine lines, such as log lines
	// below the level warning, are then omitted from Keep's output.
	Log io.Writer
}

// Keep starts programs in order, runs them until ctx ends, and then stops them in reverse
// order. It restarts any program that exits. Their output goes to out, with the program's
// name before each line. Keep calls onStart with a program's index before its first start.
// It returns nil if ctx was simply canceled, and otherwise the cause.
func Keep(ctx context.Context, out io.Writer, programs []Kept, onStart func(i int)) error {
	lines := &lineWriter{out: out}
	width := 0
	for _, k := range programs {
		width = max(width, len(k.Name))
	}
	// Each program has its own context, so that they can be stopped one after the other.
	stops := make([]func(), 0, len(programs))
	for i, k := range programs {
		if ctx.Err() != nil {
			break
		}
		onStart(i)
		log := &prefixWriter{to: lines, prefix: fmt.Sprintf("%-*s | ", width, k.Name), fullLog: k.Log}
		programCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			k.keep(programCtx, log)
		}()
		stops = append(stops, func() { cancel(); <-ended })
		k.awaitServing(ctx, log)
	}
	<-ctx.Done()
	for _, stop := range slices.Backward(stops) {
		stop()
	}
	if errors.Is(context.Cause(ctx), context.Canceled) {
		return nil
	}
	return context.Cause(ctx)
}

// awaitServing waits until the next program may start: k is ready or has printed a problem,
// serveTimeout has passed, or ctx has ended.
func (k Kept) awaitServing(ctx context.Context, log *prefixWriter) {
	ctx, cancel := context.WithTimeout(ctx, serveTimeout)
	defer cancel()
	for k.Serves != nil && !log.sawProblem.Load() && !k.Serves(ctx) {
		if retry.Sleep(ctx, servePollInterval) != nil {
			return
		}
	}
}

// keep runs the program until ctx ends, and restarts it with backoff whenever it exits.
func (k Kept) keep(ctx context.Context, log *prefixWriter) {
	defer log.flush()
	pauses := retry.Pauses{First: firstPause, Longest: longestPause}
	for {
		began := time.Now()
		exitReason := k.runOnce(ctx, log)
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) >= resetAfter {
			pauses.Reset()
		}
		pause := pauses.Next()
		log.flush()
		fmt.Fprintf(log, "exited: %s; restarting in %v\n", exitReason, pause.Round(100*time.Millisecond))
		if retry.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// runOnce runs the program until it exits or ctx ends, and describes how it exited.
func (k Kept) runOnce(ctx context.Context, log *prefixWriter) string {
	p, err := Start(Command{Program: k.Program, Args: k.Args, Env: k.Env, Stdout: log, Stderr: log})
	if err != nil {
		return err.Error()
	}
	select {
	case <-p.exited:
	case <-ctx.Done():
		p.Stop(stopTimeout)
	}
	return p.Ended()
}

// maxLine is the length in bytes at which an unterminated line is split.
const maxLine = 64 << 10

// lineWriter writes the output of several programs, whole lines at a time.
type lineWriter struct {
	mu  sync.Mutex
	out io.Writer
}

// routine matches the lines that report no problem: slog records of level DEBUG or INFO, as
// text or JSON, and the startup messages of the software HSM.
var routine = regexp.MustCompile(`^(time=\S+ level=(DEBUG|INFO) |\{"time":"[^"]+","level":"(DEBUG|INFO)"|note: |listening )`)

// prefixWriter writes each line with a prefix. It buffers an incomplete line.
type prefixWriter struct {
	to      *lineWriter
	prefix  string
	fullLog io.Writer // Kept.Log; if set, it gets every line, without the prefix

	sawProblem atomic.Bool // there was a line that is not routine

	mu sync.Mutex
	// pending is the incomplete last line.
	pending []byte
}

// Write implements io.Writer. It never returns an error, because a closed terminal must not
// stop the program.
func (p *prefixWriter) Write(data []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending = append(p.pending, data...)
	for {
		i := bytes.IndexByte(p.pending, '\n')
		if i < 0 && len(p.pending) < maxLine {
			return len(data), nil
		}
		if i < 0 {
			i = maxLine - 1
		}
		p.writeLine(bytes.TrimSuffix(p.pending[:i+1], []byte("\n")))
		p.pending = p.pending[i+1:]
	}
}

// flush writes a buffered incomplete line.
func (p *prefixWriter) flush() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.pending) > 0 {
		p.writeLine(p.pending)
		p.pending = nil
	}
}

// writeLine writes line to p.fullLog, if that is set, and to the shared output. It omits a
// routine line from the shared output if p.fullLog has accepted it.
func (p *prefixWriter) writeLine(line []byte) {
	isRoutine := routine.Match(line)
	if !isRoutine {
		p.sawProblem.Store(true)
	}
	if p.fullLog != nil {
		_, err := fmt.Fprintf(p.fullLog, "%s\n", line)
		if err == nil && isRoutine {
			return
		}
	}
	p.to.write(p.prefix, line)
}

func (l *lineWriter) write(prefix string, line []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, _ = l.out.Write(append(append([]byte(prefix), line...), '\n'))
}
