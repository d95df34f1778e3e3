package keyprogram

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/signer/key"
)

const (
	// requestTimeout limits one run of the program. It is shorter than the coordinator's
	// timeout, so that the cause of a failure is reported with the release.
	requestTimeout = 15 * time.Second
	// createTimeout limits a run that creates or imports a key. A service may take minutes for RSA-4096.
	createTimeout = 5 * time.Minute
	// maxOutput limits the standard output of a run, and its standard error, in bytes.
	maxOutput = 16 << 10
	// maxRunning is how many programs run at a time. It limits the memory that they take.
	maxRunning = 4
)

// environment is the program's entire environment. The program inherits nothing, because
// the signer's environment reveals where its other secrets are, and because a login from
// the user's shell would make init succeed although the signer's service would fail.
var environment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8"}

var (
	errTimeout        = errors.New("it did not answer in time")
	errOutputTooLarge = fmt.Errorf("it printed more than %d bytes", maxOutput)
	errNoCommand      = errors.New("the key program is not named; give its absolute path, and then its arguments")
)

// ParseCommand splits a command line into the program and its arguments, and checks that the program
// is installed. Errors name only the program, in case a person has put a secret into the arguments.
func ParseCommand(command string) ([]string, error) {
	words := strings.Fields(command)
	if len(words) == 0 {
		return nil, errNoCommand
	}
	if strings.ContainsAny(command, `"'\`) {
		return nil, errors.New("the key program's command has a quote or a backslash, but no shell reads it: it is only split at spaces; use paths without spaces, or name a script")
	}
	if !filepath.IsAbs(words[0]) {
		return nil, errors.New("the key program's command must begin with an absolute path, such as /usr/lib/reprosign/vault-transit")
	}
	if process.Find(words[0]) == "" {
		return nil, fmt.Errorf("the key program %s is missing or not executable; install it, or correct its path", words[0])
	}
	return words, nil
}

// program runs a key program: an executable, chosen by the operator, through which the
// signer uses a key service such as Vault (docs/spec/key-program.md). Each request is one
// run of the executable.
type program struct {
	command []string
	// secret returns the program's login secret for the key service. It is called for each
	// run.
	secret func() ([]byte, error)

	lifetime context.Context // canceled by close
	close    context.CancelFunc
	running  chan struct{} // semaphore with one element for each running program
}

func newProgram(command []string, secret func() ([]byte, error)) *program {
	p := &program{command: command, secret: secret, running: make(chan struct{}, maxRunning)}
	p.lifetime, p.close = context.WithCancel(context.Background())
	return p
}

// request describes one run of the program.
type request struct {
	// operation is the protocol's verb, such as "sign", and id names the key in the
	// service.
	operation, id string
	detail        string // the scheme for sign, or the type for create
	// input is the program's standard input.
	input   []byte
	timeout time.Duration // zero means [requestTimeout]
}

func (r request) arguments() []string {
	if r.detail == "" {
		return []string{r.operation, r.id}
	}
	return []string{r.operation, r.id, r.detail}
}

// run executes r and returns the program's standard output. If the program fails, the error
// wraps a sentinel of package key. If ctx ends, run returns ctx's error.
func (p *program) run(ctx context.Context, r request) ([]byte, error) {
	// A valid ID cannot be mistaken for a flag, and cannot escape its segment of a path or
	// URL.
	if err := key.CheckID(r.id); err != nil {
		return nil, err
	}
	select {
	case p.running <- struct{}{}:
		defer func() { <-p.running }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if p.lifetime.Err() != nil {
		return nil, key.ErrClosed
	}
	saved, err := p.secret()
	if err != nil {
		return nil, err
	}
	secret, err := input.CleanSecret(saved)
	if err != nil {
		return nil, fmt.Errorf("%w: the file of key_program.secret: %w", key.ErrUnavailable, err)
	}
	defer clear(secret)

	stdout, stderr, err := p.execute(ctx, r, secret)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case p.lifetime.Err() != nil:
		return nil, key.ErrClosed
	case err != nil:
		// Redact r.input too, because for import it is a private key.
		return nil, runError(r, err, withoutSecrets(stderr, secret, r.input))
	}
	return stdout, nil
}

// execute runs the program with the limits on time and output, and passes secret through an
// extra file descriptor. When a limit is reached, it kills the program's children too.
func (p *program) execute(ctx context.Context, r request, secret []byte) (stdout, stderr []byte, err error) {
	ctx, kill := context.WithCancelCause(ctx)
	defer kill(nil)
	timer := time.AfterFunc(cmp.Or(r.timeout, requestTimeout), func() { kill(errTimeout) })
	defer timer.Stop()
	stopWatching := context.AfterFunc(p.lifetime, func() { kill(key.ErrClosed) })
	defer stopWatching()

	secretPipe, closePipe, err := pipeWith(secret)
	if err != nil {
		return nil, nil, err
	}
	defer closePipe()
	out := &limitedBuffer{kill: kill}
	messages := &limitedBuffer{kill: kill}
	err = process.Tool{
		Program: p.command[0], Args: slices.Concat(p.command[1:], r.arguments()), Dir: "/", Env: environment,
		Streams:    process.Streams{Stdin: bytes.NewReader(r.input), Stdout: out, Stderr: messages},
		ExtraFiles: []*os.File{secretPipe}, Detached: true, Untrusted: true,
	}.Run(ctx)
	if ctx.Err() != nil {
		// Discard the output. It may end in the middle of a secret, which could then not be
		// redacted.
		return nil, nil, context.Cause(ctx)
	}
	return out.data, messages.data, err
}

// pipeWith returns a pipe from which a program can read data. Call done after the program has ended.
func pipeWith(data []byte) (pipe *os.File, done func(), err error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	written := make(chan struct{})
	go func() {
		defer close(written)
		_, _ = writer.Write(data) // A program need not read it.
		_ = writer.Close()
	}()
	done = func() {
		_ = reader.Close()
		_ = writer.Close() // This ends a write that is still blocked.
		<-written
	}
	return reader, done, nil
}

// limitedBuffer collects a program's output, and kills the program if it prints more than [maxOutput].
type limitedBuffer struct {
	data []byte
	kill context.CancelCauseFunc
}

// Write implements io.Writer.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	if len(b.data)+len(p) > maxOutput {
		b.kill(errOutputTooLarge)
		return 0, errOutputTooLarge
	}
	b.data = append(b.data, p...)
	return len(p), nil
}
