package coordinator

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// Notice is a state change or dissent on its way to a receiver of webhooks. It holds nothing
// that the public may not read.
type Notice struct {
	Sequence     int64 // unique; of one release in the order of its states
	Attempts     int   // to deliver it, so far
	Release      attest.Digest
	Suite        string
	Source       string
	Version      string
	Architecture string
	State        State
	Reason       string        // why it is in that state; empty if it has left it
	Diagnosis    bus.Diagnosis // as it is now
	At           attest.Time
	Insecure     bool // the policy of the release is marked so
	// Approved is set instead of Release, Version and Architecture if the notice is about a
	// file or a tag that was approved. State is then signed, refused or withdrawn.
	Approved *ApprovedNotice
	// Dissent is set if the notice is not about State, but about a vote for other files that came
	// at the time At, and did not stop the release.
	Dissent *DissentNotice
}

// DissentNotice says whose dissent a [Notice] is about.
type DissentNotice struct {
	Rebuilder string
	Operator  string
}

// ApprovedNotice says which approval a [Notice] is about.
type ApprovedNotice struct {
	Approval attest.Digest
	Kind     attest.ApprovedKind
	Name     string
	SHA256   attest.Digest
}

// Delivery is what came of notices that were claimed together.
type Delivery struct {
	Taken []int64                 // by the receiver
	Aside map[int64]time.Duration // not taken, and to be left alone for so long
	// Failures is how often in a row the receiver has taken nothing, and Pause how long
	// it is left alone.
	Failures int
	Pause    time.Duration
}

// WebhookStore is the outbox of state changes for receivers of webhooks. Its
// methods may be called from several replicas at once.
type WebhookStore interface {
	// KeepWebhook has state changes in some suites, or in all if none is named, kept for
	// a receiver from now on: for some days, unless it is called again. It gives up
	// what is older than WebhookPatience and returns how many notices that were.
	KeepWebhook(ctx context.Context, receiver string, suites []string) (lost int, err error)
	// ClaimNotices leases a receiver, and returns what it is to get now: of each
	// release or approval the oldest notice, and only one if the receiver failed last. If there is none,
	// or another replica is at it, wait says when to look again; zero if nothing is known.
	ClaimNotices(ctx context.Context, receiver string, limit int, lease time.Duration) (notices []Notice, failures int, wait time.Duration, err error)
	// Delivered ends the lease.
	Delivered(ctx context.Context, receiver string, d Delivery) error
}

// WebhookPatience is how long a notice waits for its receiver.
const WebhookPatience = 3 * 24 * time.Hour
