// Package publisher is the publisher's side of index signing. It finds out which index of the
// policy a file is, has it checked or signed, verifies the evidence and writes the signatures.
//
// Make a [Client], read a file with [ReadIndex], and call [Client.Choose] and [Client.Sign].
//
// Only [ErrRefused] is a final answer. After any other error the index may still be signed, and
// then counts for the indexes after it. So keep the file, and call [Client.Sign] again before
// you write the next one.
package publisher

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/retry"
)

// Client acts for one publisher. The callbacks may be nil.
type Client struct {
	Conn   *bus.Conn // see [bus.Conn.RepeatUntil] for servers that are away
	Name   string
	Key    attest.SigningKey
	Trust  evidence.Trust  // against which evidence is verified
	Policy *policy.Version // the newest

	// Deadline ends all waiting. A question that is under way still gets its answer.
	Deadline time.Time
	// AwaitPackages has an index requested again while it lists packages that it may not list.
	AwaitPackages bool

	// Waiting is told why the client waits, possibly again with the same reason.
	Waiting func(reason string)
	// Notice is told what a person should know, although the work goes on.
	Notice func(text string)
	// Sending is told that done of all pieces are sent. It may be called concurrently.
	Sending func(file string, done, all int)
}

func (c *Client) waiting(reason string) {
	if c.Waiting != nil {
		c.Waiting(reason)
	}
}

func (c *Client) notice(format string, args ...any) {
	if c.Notice != nil {
		c.Notice(fmt.Sprintf(format, args...))
	}
}

// Until calls try until it returns an error, or no reason to wait. It reports the reason, and
// ends with [ErrPending] at the deadline.
func (c *Client) Until(ctx context.Context, try func() (reason string, err error)) error {
	const pause = 100 * time.Millisecond
	for {
		reason, err := try()
		if err != nil || reason == "" {
			return err
		}
		if !time.Now().Before(c.Deadline) {
			return pending("%s", reason)
		}
		c.waiting(reason)
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}
