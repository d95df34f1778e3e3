package coordinator

import (
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// Notice is an event that is to be sent to a webhook receiver: a state change, a new
// diagnosis of a release in conflict, or dissent, which is a vote for other files than the
// agreed ones. It contains only public information.
type Notice struct {
	Sequence     int64 // unique, and increasing with the state changes of one release
	Attempts     int   // delivery attempts so far
	Release      attest.Digest
	Suite        string
	Source       string
	Version      string
	Architecture string
	State        bus.State
	Reason       string        // the reason for State; empty if State is no longer the current state
	Diagnosis    bus.Diagnosis // the release's problem as diagnosed now, not at the time At
	At           attest.Time
	Insecure     bool // the release's policy is marked as insecure
	// Approved is set instead of Release, Version and Architecture if the notice is about a
	// file or a tag that was approved. State is then signed, refused or withdrawn.
	Approved *ApprovedNotice
	// Dissent is set if the notice reports a dissenting vote about an accepted release, not
	// a change of State. At is then the time at which the vote arrived.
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

// Delivery is the outcome of sending the notices of one call of ClaimNotices.
type Delivery struct {
	Taken []int64                 // sequence numbers of the notices that the receiver accepted
	Aside map[int64]time.Duration // by sequence number, the delay before a failed notice is retried
	// Failures counts the consecutive rounds in which the receiver accepted nothing. Pause
	// is the delay before the receiver can be leased again.
	Failures int
	Pause    time.Duration
}

// WebhookPatience is how long an undelivered notice is kept.
const WebhookPatience = 3 * 24 * time.Hour
