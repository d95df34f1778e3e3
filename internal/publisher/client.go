// Package publisher implements a publisher's requests to the coordinators. It prints
// nothing: a [Client] reports its progress through a callback. Errors can carry an exit
// status and advice, see [failure].
//
// # Releases
//
// [Client.Prepare] reads the source to build. [Client.SubmitSource] requests its releases,
// with their source files and claims (the digests of the publisher's own build).
// [Client.Wait] follows releases and verifies their evidence. Repeating a request continues
// its release, so it is safe to call any of them again.
//
// # Indexes
//
// Read a file with [ReadIndex], find it in the policy with [Client.ChooseIndex], and call
// [Client.SignIndex], which verifies the evidence and writes the signatures.
// [Client.Publish] does all this for a repository that it manages itself.
//
// Only [ErrRefused] is final. After any other error the index may still be signed, and
// later indexes are then checked against it. So keep the file, and call [Client.SignIndex]
// again before you write the next index.
package publisher

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/invocation"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/source/recipe"
)

// Client acts for one publisher. To follow releases, it needs no key.
type Client struct {
	Conn *bus.Conn
	Name string
	Key  attest.SigningKey

	Trust  evidence.Trust  // against which evidence is verified
	Policy *policy.Version // the newest; required for indexes and package archives

	// CheckRecipe is required to request releases.
	CheckRecipe recipe.Checker
	// Sources, if not nil, checks the URLs of a release's sources before it is requested.
	Sources *SourceCheck

	// Urgent requests that releases are opened at once, and built before others.
	Urgent bool

	// Deadline limits how long the client waits for releases, indexes and files. It does
	// not cancel a request in flight, or an upload that makes progress.
	Deadline time.Time
	// RemoteTimeout limits each transfer from or to a bucket or a Git branch, unless it is zero.
	RemoteTimeout time.Duration
	// AwaitPackages makes the client request an index again, until Deadline, while the
	// index is refused because of packages that it may not list.
	AwaitPackages bool

	// Invocation formats the commands that errors and hints suggest.
	Invocation invocation.Invocation

	Progress Progress
	// WatchWork adds the rebuilders' activity to [Waiting] events, if the coordinator
	// reports it.
	WatchWork bool
	// Agents, if not nil, warns of missing rebuilders that a release waits for.
	Agents *query.MissingAgents
}

// SetTimeout sets the deadline. Until then, the client also retries if a server is unavailable.
func (c *Client) SetTimeout(d time.Duration) {
	c.Deadline = time.Now().Add(d)
	c.Conn.RepeatUntil(c.Deadline)
}

// poll calls try until it returns an error or an empty reason. A non-empty reason describes
// the wait, and is reported to c.Progress. At the deadline, poll returns an error that
// wraps [ErrPending].
func (c *Client) poll(ctx context.Context, try func() (reason string, err error)) error {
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
