package coordinator

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// Notice is a state change or dissent that is to be sent to a webhook receiver. It contains
// only public information.
type Notice struct {
	Sequence     int64 // unique, and increasing with the state changes of one release
	Attempts     int   // delivery attempts so far
	Release      attest.Digest
	Suite        string
	Source       string
	Version      string
	Architecture string
	State        State
	Reason       string        // the reason for State; empty if the state has changed again since
	Diagnosis    bus.Diagnosis // the current diagnosis, not that at the time At
	At           attest.Time
	Insecure     bool // the release's policy is marked as insecure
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

// Delivery is the outcome of sending the notices of one [WebhookStore.ClaimNotices] call.
type Delivery struct {
	Taken []int64                 // sequence numbers of the notices that the receiver accepted
	Aside map[int64]time.Duration // for each notice that was not accepted, the delay before its retry
	// Failures counts the consecutive rounds in which the receiver accepted nothing. Pause
	// is the delay before the receiver can be leased again.
	Failures int
	Pause    time.Duration
}

// WebhookStore is the outbox of notices for webhook receivers. Its methods may be called
// from several replicas at once.
type WebhookStore interface {
	// KeepWebhook subscribes receiver to the state changes in suites, or in all suites if
	// suites is empty. The subscription lapses after some days unless the call is repeated.
	// KeepWebhook also deletes the notices of all receivers that are older than
	// [WebhookPatience], and returns their number.
	KeepWebhook(ctx context.Context, receiver string, suites []string) (lost int, err error)
	// ClaimNotices leases receiver, and returns up to limit notices that are due for it,
	// with the stored [Delivery].Failures. For each release or approval it returns only the
	// oldest notice. If failures is not zero, it returns at most one notice.
	//
	// If no notice is due, or another replica holds the lease, wait is the time until the
	// next call is worthwhile. It is zero if no notice is pending.
	ClaimNotices(ctx context.Context, receiver string, limit int, lease time.Duration) (notices []Notice, failures int, wait time.Duration, err error)
	// Delivered deletes the accepted notices, reschedules those in d.Aside, and ends the
	// lease of receiver after d.Pause.
	Delivered(ctx context.Context, receiver string, d Delivery) error
}

// WebhookPatience is how long an undelivered notice is kept.
const WebhookPatience = 3 * 24 * time.Hour
