package signer

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/signer/ledger"
)

// entryWaitTimeout is how long a request waits for log entries that it needs. The
// coordinator can send a request a moment before the checkpoint that covers them is
// published.
const entryWaitTimeout = 500 * time.Millisecond

// readLogTimeout limits one call of [Signer.readLog]. The coordinator gives up soon after
// that, and the device should not make a signature that nobody waits for.
const readLogTimeout = 10 * time.Second

// Ledger is the signer's verified copy of the log. [ledger.Ledger] implements it.
type Ledger interface {
	// Ask catches up with the newest checkpoint that it can fetch, and calls use with a
	// view of the log. If ready is not nil, Ask first waits up to wait for it to return
	// true, and then calls use either way. The view must not change while use runs. Ask
	// returns the error from use, or an error without calling use if it has no verified
	// view. See [ledger.Ledger.Ask].
	Ask(ctx context.Context, wait time.Duration, ready func(ledger.View) bool, use func(ledger.View) error) error
	// Own records the leaf of a statement that this signer has signed, so that the ledger
	// can skip verifying the signature when it reads that leaf in the log.
	Own(leaf []byte)
}

// logView is a snapshot of one release's state in the log. Unlike a [ledger.View], it can
// be used after the ledger is unlocked.
type logView struct {
	translog.Release
	logStatus

	opened  bool  // the log has the opening, the signed statement that starts the release
	stopErr error // not nil if the release is stopped, as by a withdrawal, or a later attempt was opened
	nameErr error // not nil if the name of an artifact is taken

	hasNewRPMHeader bool // see [Signer.hasNewRPMHeader]
}

// logStatus is a snapshot of the log's state that applies to every kind of signature.
type logStatus struct {
	newest *policy.Version
	// seen is when the witnesses saw the newest checkpoint. It is zero without witnesses.
	seen attest.Time
	// contradiction is empty unless the admins have signed policies that contradict each other.
	contradiction string
}

func statusOf(v ledger.View) logStatus {
	return logStatus{newest: v.Chain().Newest(), seen: v.Seen, contradiction: v.Contradiction()}
}

// errNoLog is wrapped by errors that mean that the ledger could not provide a verified view
// of the log.
var errNoLog = refusal(bus.KindUnavailable, "signer does not know the log")

// readLog brings the ledger up to the newest published checkpoint, and calls use while the
// ledger is locked. If ready is not nil, readLog first waits up to [entryWaitTimeout] for
// it to return true, and then calls use either way.
//
// If the ledger cannot provide a view, the error wraps [errNoLog], and the signer neither
// decides nor signs.
func (s *Signer) readLog(ctx context.Context, ready func(ledger.View) bool, use func(ledger.View)) error {
	ctx, cancel := context.WithTimeout(ctx, readLogTimeout)
	defer cancel()
	err := s.ledger.Ask(ctx, entryWaitTimeout, ready, func(v ledger.View) error {
		s.recordRevocations(v)
		use(v)
		return nil
	})
	if err != nil {
		return fmt.Errorf("%w: %w", errNoLog, err)
	}
	return nil
}

// checkAgainstLog is like [Signer.readLog], but also returns the error from use.
func (s *Signer) checkAgainstLog(ctx context.Context, ready func(ledger.View) bool, use func(ledger.View) error) error {
	var refused error
	if err := s.readLog(ctx, ready, func(v ledger.View) { refused = use(v) }); err != nil {
		return err
	}
	return refused
}

// viewLog returns a snapshot of the release that opening starts. It also checks whether
// the release is stopped and whether the names of artifacts are free, and stores any
// refusals in stopErr and nameErr. If opening is nil or not in the log, only the
// logStatus is set.
func (s *Signer) viewLog(v ledger.View, opening *attest.Envelope, artifacts attest.Artifacts) *logView {
	log := &logView{logStatus: statusOf(v)}
	if opening == nil {
		return log
	}
	id := opening.Digest()
	log.Release, log.opened = v.Release(id)
	if !log.opened {
		return log
	}
	log.hasNewRPMHeader = s.hasNewRPMHeader(v, log.Release, artifacts)
	for _, a := range artifacts {
		if err := s.checkName(v, id, log.Release, a); err != nil {
			log.nameErr = refusal(bus.KindDenied, "%w", err)
			break
		}
	}
	if err := blocked.CheckRelease(v.Follower, id, attest.AgreedOf(artifacts), s.isRevoked); err != nil {
		log.stopErr = refusal(bus.KindDenied, "%w", err)
	} else if log.Reopened {
		log.stopErr = refusal(bus.KindDenied, "release %s had expired: a later attempt at its request is in the log", id.Short())
	}
	return log
}

// checkName returns an error if the name of a is taken by different content or belongs to
// another source, either in this log or in entries that were lost when the log was restored
// from a backup.
func (s *Signer) checkName(v ledger.View, id attest.Digest, r translog.Release, a attest.Artifact) error {
	if err := s.lost.CheckName(v.Follower, r.Suite, r.Source, a.Name, a.SHA256); err != nil {
		return err
	}
	if err := v.CheckLostName(r.Suite, r.Source, a.Name, a.SHA256); err != nil {
		return err
	}
	return v.CheckSpelling(id, a.Name, a.SHA256)
}

// checkInForce returns a refusal unless the policies are free of contradictions and the
// newest is in force at the time at. If the log has witnesses, their time must also show
// that the signer's view of the log is recent, and that its clock is not behind. Every
// decision and signature requires this check.
func (status logStatus) checkInForce(suite *policy.Suite, at attest.Time) error {
	if status.contradiction != "" {
		return refusal(bus.KindDenied, "%w (%s); they must sign one that follows", errContradictingPolicies, status.contradiction)
	}
	if err := status.newest.InForce(at); err != nil {
		return refusal(bus.KindDenied, "%w", err)
	}
	// The policy has no witnesses, and every verdict under it says so.
	if status.seen.IsZero() && status.newest.Witnesses.IsZero() {
		return nil
	}
	// The ledger accepts the first checkpoint over a policy without that policy's witnesses.
	if status.seen.IsZero() {
		return refusal(bus.KindNotReady, "the witnesses of policy %d have not cosigned a checkpoint yet; check that they are running", status.newest.Serial)
	}
	// A coordinator could hide a withdrawal by showing the signer an old checkpoint.
	limit := suite.CheckpointAge()
	if status.seen.Add(limit) < at {
		return refusal(bus.KindNotReady, "the log's newest checkpoint was seen by its witnesses at %v, more than %v ago: "+
			"later entries may be missing; check that coordinators and witnesses are running", status.seen, limit)
	}
	if status.seen > at.Add(MaxClockSkew) {
		return refusal(bus.KindNotReady, "the log's witnesses saw its newest checkpoint at %v, but the signer's clock says %v; fix the clock", status.seen, at)
	}
	return nil
}

// objections returns the log's objections to the release: each rebuilder that cast two
// different votes (an equivocation), and a withdrawal.
func (v *logView) objections() []policy.Objection {
	var out []policy.Objection
	for _, rebuilder := range v.Equivocators {
		out = append(out, policy.Objection{Kind: policy.ObjectionEquivocation, Rebuilder: rebuilder})
	}
	if v.Withdrawn {
		out = append(out, policy.Objection{Kind: policy.ObjectionWithdrawal})
	}
	return out
}
