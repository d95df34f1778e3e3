// Package publisher is a publisher's connection to the coordinators. A [Client] has the
// publisher's key and trust, uploads files, and verifies the evidence that it receives. The
// packages below internal/release and internal/repo make their requests through it.
//
// They print nothing: a Client reports its progress through a callback. Errors can carry an
// exit status and advice, see [failure].
package publisher

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// Client acts for one publisher. To follow releases, it needs no key.
type Client struct {
	Conn *bus.Conn
	Name string
	Key  attest.SigningKey

	Trust  evidence.Trust  // against which evidence is verified
	Policy *policy.Version // the newest; required for indexes and package archives

	// Deadline limits how long the client waits for releases, indexes and files. It does
	// not cancel a request in flight, or an upload that makes progress.
	Deadline time.Time
	// RemoteTimeout limits each transfer from or to a bucket or a Git branch, unless it is zero.
	RemoteTimeout time.Duration
	// Clock dates the indexes that the client writes. Nil stands for the system's clock.
	Clock Clock
	// AwaitPackages makes the client request an index again, until Deadline, while the
	// index is refused because of packages that it may not list.
	AwaitPackages bool

	// Invocation formats the commands that errors and hints suggest.
	Invocation words.Invocation

	Progress Progress
}

// SetTimeout sets the deadline. Until then, the client also retries if a server is unavailable.
func (c *Client) SetTimeout(d time.Duration) {
	c.Deadline = time.Now().Add(d)
	c.Conn.RepeatUntil(c.Deadline)
}

// Poll calls try until it returns an error or an empty reason. A non-empty reason describes
// the wait, and is reported to c.Progress. At the deadline, poll returns an error that
// wraps [ErrPending].
func (c *Client) Poll(ctx context.Context, try func() (reason string, err error)) error {
	const pause = 100 * time.Millisecond
	for {
		reason, err := try()
		if err != nil || reason == "" {
			return err
		}
		if !time.Now().Before(c.Deadline) {
			return Pendingf("%s", reason)
		}
		c.Progress.Wait(reason)
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// A Clock tells the time, and lets time pass.
type Clock interface {
	Now() time.Time
	// Sleep returns after d, or with the error of ctx. It returns at once unless d is positive.
	Sleep(ctx context.Context, d time.Duration) error
}

// SystemClock is the [Clock] of the machine.
type SystemClock struct{}

var _ Clock = SystemClock{}

// Now implements [Clock].
func (SystemClock) Now() time.Time { return time.Now() }

// Sleep implements [Clock].
func (SystemClock) Sleep(ctx context.Context, d time.Duration) error { return retry.Sleep(ctx, d) }
