package pkcs11

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/keys/cryptoki"
	"github.com/reprosign/reprosign/signer/key"
)

const (
	// generateTimeout limits the generation of a key. Small devices take minutes for RSA-4096.
	generateTimeout = 15 * time.Minute

	// stopTimeout is how long the program has to exit by itself.
	stopTimeout = 5 * time.Second

	// maxOutputBytes is how much of a module's output is kept for an error.
	maxOutputBytes = 400
)

// module is a running [Program] that has loaded the PKCS #11 module. It handles one call at
// a time.
type module struct {
	process           *process.Process
	requests, answers *os.File
	conn              *cryptoki.Conn
	output            headBuffer // read it only after stop
	timeout           time.Duration
}

// startModule starts [Program] and makes it load the module. Here and in [module.call], the
// end of ctx is reported as key.ErrClosed, because the context of a session ends only when
// the device is closed.
func (d *Device) startModule(ctx context.Context) (*module, error) {
	if ctx.Err() != nil {
		return nil, key.ErrClosed
	}
	c := d.config
	theirRequests, requests, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", key.ErrUnavailable, err)
	}
	answers, theirAnswers, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", key.ErrUnavailable, errors.Join(err, requests.Close(), theirRequests.Close()))
	}
	m := &module{requests: requests, answers: answers, conn: cryptoki.NewConn(answers, requests), timeout: c.Timeout}
	m.process, err = process.Start(process.Command{
		Program: c.Program, Args: []string{cryptoki.Protocol}, Env: c.URI.Env,
		Stdin: theirRequests, Stdout: theirAnswers, Stderr: &m.output,
	})
	// Close the child's ends of the pipes, or its exit would go unnoticed.
	_, _ = theirRequests.Close(), theirAnswers.Close()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", key.ErrUnavailable, errors.Join(err, requests.Close(), answers.Close()))
	}
	_, err = m.call(ctx, "loading the module", cryptoki.Request{Call: cryptoki.Load, Module: c.URI.Module})
	if err == nil {
		d.outputLogged = false
		return m, nil
	}
	if e, ok := errors.AsType[*moduleError](err); ok {
		err = fmt.Errorf("%w: the module does not start (%s); check that it reaches its device and finds its configuration (module-env in the URI)", key.ErrUnavailable, e.name)
	}
	m.stop()
	// The output is shown only here, before any PIN is sent, because a module that is being
	// debugged prints its arguments. The output is attached as advice and is not in the
	// error's text, which can become public.
	output := words.Plain(strings.Join(strings.Fields(string(m.output)), " "))
	if output == "" {
		return nil, err
	}
	if !d.outputLogged {
		c.Logger.WarnContext(ctx, "the PKCS #11 module does not start", slog.String("output", output))
		d.outputLogged = true
	}
	return nil, failure.Advise(err, "the module printed: %s", output)
}

// call sends r to the module and returns its response. doing describes the call in errors.
// If the module returns an error code, the error is a [moduleError]. After any other error,
// only stop may be called.
func (m *module) call(ctx context.Context, doing string, r cryptoki.Request) (cryptoki.Answer, error) {
	limit := m.timeout
	if r.Call == cryptoki.Generate {
		limit = max(limit, generateTimeout)
	}
	callCtx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	// Send and Receive take no context, so interrupt them by expiring the deadlines of
	// the pipes.
	stopInterrupt := context.AfterFunc(callCtx, func() {
		_, _ = m.requests.SetDeadline(time.Now()), m.answers.SetDeadline(time.Now())
	})
	var a cryptoki.Answer
	err := m.conn.Send(r)
	if err == nil {
		err = m.conn.Receive(&a)
	}
	if !stopInterrupt() {
		err = os.ErrDeadlineExceeded // even after a response, because the pipes' deadlines have passed
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return a, key.ErrClosed
	case errors.Is(err, os.ErrDeadlineExceeded):
		return a, fmt.Errorf("%w: %s: the module did not answer within %v", key.ErrUnavailable, doing, limit)
	case err != nil:
		m.stop()
		if errors.Is(err, io.EOF) {
			return a, fmt.Errorf("%w: %s: the module crashed (%s of %s)", key.ErrUnavailable, doing, m.process.Ended(), Program)
		}
		return a, fmt.Errorf("%w: %s: no answer from %s (%s): %w", key.ErrUnavailable, doing, Program, m.process.Ended(), err)
	case a.Code != 0:
		return a, &moduleError{doing: doing, code: a.Code, name: a.Failure}
	case a.Failure != "":
		return a, fmt.Errorf("%w: %s: %s", key.ErrUnavailable, doing, words.Plain(a.Failure))
	}
	return a, nil
}

// stop ends the program and waits for it to exit. It may be called more than once.
func (m *module) stop() {
	_ = m.requests.Close() // the program then closes its session
	m.process.Stop(stopTimeout)
	_ = m.answers.Close()
}

// headBuffer keeps the first [maxOutputBytes] that are written to it.
type headBuffer []byte

func (b *headBuffer) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), maxOutputBytes-len(*b))]...)
	return len(p), nil
}
