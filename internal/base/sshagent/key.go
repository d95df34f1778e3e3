// Package sshagent signs with Ed25519 keys that are in ssh-agent.
//
// An OpenSSH public key file selects the key, as it does for git and ssh-keygen -Y. The agent makes
// plain Ed25519 signatures, so nobody who verifies them can tell where the key is.
package sshagent

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"slices"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
	"golang.org/x/term"
)

// SocketVariable is the environment variable that names the agent's socket.
const SocketVariable = "SSH_AUTH_SOCK"

const (
	// Timeout bounds one request. It leaves a person time to confirm a signature.
	Timeout = time.Minute
	// noticeAfter is how long a request may take before a waiting notice is printed to the
	// terminal.
	noticeAfter = 2 * time.Second
)

// ErrUnavailable is wrapped by every error of the agent: it is not running, is locked, does not
// have the key, refuses, hangs, or answers wrongly. The same request may succeed later.
var ErrUnavailable = errors.New("the key in ssh-agent is unavailable")

// Key is a key in an agent. It connects for each request, so the agent may be restarted. It is
// safe for concurrent use.
type Key struct {
	public ed25519.PublicKey
	wire   ssh.PublicKey
	socket string
}

var _ crypto.Signer = (*Key)(nil)

// Public implements [crypto.Signer]. It returns an [ed25519.PublicKey], and does not ask the agent.
func (k *Key) Public() crypto.PublicKey { return k.public }

// Socket returns the path of the agent's socket, as it was passed to [Select]. It may be
// empty.
func (k *Key) Socket() string { return k.socket }

// String returns the fingerprint, as ssh-add -l prints it.
func (k *Key) String() string { return ssh.FingerprintSHA256(k.wire) }

// PublicFile returns the content of a file for [Select].
func (k *Key) PublicFile() []byte { return ssh.MarshalAuthorizedKey(k.wire) }

// Check returns nil if the agent has the key now. It makes no signature.
func (k *Key) Check(ctx context.Context) error { return k.withAgent(ctx, k.checkListed) }

// Sign implements [crypto.Signer] for plain Ed25519. It verifies the signature.
func (k *Key) Sign(_ io.Reader, message []byte, opts crypto.SignerOpts) (signature []byte, err error) {
	if opts.HashFunc() != 0 {
		return nil, errors.New("ssh-agent signs messages, not digests")
	}
	err = k.withAgent(context.Background(), func(a agent.Agent) error {
		made, err := a.Sign(k.wire, message)
		if err != nil {
			// The agent's protocol reports no reason for a failure, so list the keys to
			// find one.
			if err := k.checkListed(a); err != nil {
				return err
			}
			return fmt.Errorf("the agent refused to sign with %v; confirm the request when it asks, or add the key without ssh-add -c and -h", k)
		}
		if made.Format != ssh.KeyAlgoED25519 || !ed25519.Verify(k.public, message, made.Blob) {
			return fmt.Errorf("the agent at %s returned a signature that does not verify with %v", k.socket, k)
		}
		signature = made.Blob
		return nil
	})
	return signature, err
}

// checkListed returns an error unless the agent lists k among its keys.
func (k *Key) checkListed(a agent.Agent) error {
	keys, err := a.List()
	switch {
	case err != nil:
		return fmt.Errorf("no valid answer from %s: %w", k.socket, err)
	case len(keys) == 0: // a locked agent lists none
		return fmt.Errorf("the agent is locked or has no keys; unlock it with ssh-add -X, or add %v with ssh-add", k)
	case !slices.ContainsFunc(keys, func(listed *agent.Key) bool { return bytes.Equal(listed.Blob, k.wire.Marshal()) }):
		return fmt.Errorf("the agent does not have %v; add it with ssh-add", k)
	}
	return nil
}

// withAgent opens a new connection to the agent and calls requests with a client for it.
// The call is bounded by [Timeout] and ends on SIGINT. Errors wrap [ErrUnavailable].
func (k *Key) withAgent(ctx context.Context, requests func(agent.Agent) error) error {
	if k.socket == "" {
		return fmt.Errorf("%w: %s is not set; start ssh-agent, or keep the variable with sudo --preserve-env=%[2]s", ErrUnavailable, SocketVariable)
	}
	// crypto.Signer has no context, and Ctrl-C must end the wait for a confirmation.
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", k.socket)
	if err != nil {
		// The error is not wrapped, because callers would blame a network error on their own server.
		return fmt.Errorf("%w: %s; start ssh-agent, or correct %s", ErrUnavailable, err.Error(), SocketVariable)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	defer time.AfterFunc(noticeAfter, k.printNotice).Stop()
	switch err := requests(agent.NewClient(conn)); {
	case err == nil:
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("%w: the agent at %s did not answer in time; confirm the request if it asks, or restart it", ErrUnavailable, k.socket)
	case ctx.Err() != nil:
		return fmt.Errorf("%w: interrupted while waiting for the agent", ErrUnavailable)
	default:
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
}

// printNotice tells the user that the program is waiting for the agent. It prints nothing
// unless standard error is a terminal, because a log needs only the error.
func (k *Key) printNotice() {
	if term.IsTerminal(int(os.Stderr.Fd())) {
		fmt.Fprintf(os.Stderr, "waiting for ssh-agent; confirm the use of %v if it asks\n", k)
	}
}
