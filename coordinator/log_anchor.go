package coordinator

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Unanchored is a logged decision that has no [Anchor] yet: it has not been added to the
// external transparency log, which gives independent proof of its existence.
type Unanchored struct {
	Release  attest.Digest
	Decision *attest.Envelope
	Leaf     []byte // the decision's entry in our log
	Attempts int    // attempts to anchor it, including this one
}

// Anchor is a decision's entry in an external transparency log.
type Anchor struct {
	Release attest.Digest
	Log     string // that log's origin
	Index   int64
	// Bundle is a Sigstore bundle v0.3 of the decision, with the external log's inclusion
	// proof instead of ours.
	Bundle []byte
	At     attest.Time // when it was stored; set by the store
}

// AnchorStore is the outbox of decisions to add to an external log. No decision or
// signature waits for it. Its methods may be called from several replicas at once.
type AnchorStore interface {
	// ClaimAnchors leases up to limit release decisions that are in the published log and
	// have no anchor, starting with those that have been due the longest. It skips
	// decisions whose release never became [Logged]. The leases need no fencing: if two
	// replicas anchor the same decision, they find the same entry, or the first stored
	// anchor wins.
	ClaimAnchors(ctx context.Context, limit int, lease time.Duration) ([]Unanchored, error)
	// Anchored stores a, unless the decision already has an anchor.
	Anchored(ctx context.Context, a Anchor) error
	// RetryAnchor records the reason for a failed attempt, and lets the release's decision
	// be claimed again after pause.
	RetryAnchor(ctx context.Context, release attest.Digest, reason string, pause time.Duration) error
	// AnchorsWaiting returns the number of decisions without an anchor, among those that
	// ClaimAnchors has found in the log so far.
	AnchorsWaiting(ctx context.Context) (int, error)
}
