package signer

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/status/stop"
	"github.com/reprosign/reprosign/signer/ledger"
)

// entryWaitTimeout is how long a request waits for log entries that it needs. The coordinator can send a
// request a moment before the checkpoint that covers them is published.
const entryWaitTimeout = 500 * time.Millisecond

// readLogTimeout limits one reading of the log. The coordinator gives up soon after that, and the device
// should not make a signature that nobody waits for.
const readLogTimeout = 10 * time.Second

// Ledger is what the signer needs of its memory of the log.
type Ledger interface {
	// Ask calls use with everything that was published before; see [ledger.Ledger.Ask].
	Ask(ctx context.Context, wait time.Duration, ready func(ledger.View) bool, use func(ledger.View) error) error
	// Own notes a leaf whose signature need not be verified when it comes back.
	Own(leaf []byte)
}

// logView is a copy of what the log says about one release, at one moment.
type logView struct {
	translog.Release
	logStatus

	opened  bool  // the opening is in the log
	stopErr error // why the admins, or a later attempt, forbid any decision and signature
	nameErr error // why one of the artifacts may not have its name
}

// logStatus is the part of the log that matters for every kind of signature, at one moment.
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

// errNoLog says that the ledger gave no answer.
var errNoLog = refusal(bus.KindUnavailable, "signer does not know the log")

// readLog brings the ledger up to the newest published checkpoint, and calls use while the ledger is
// locked. If ready is not nil, readLog first waits up to [entryWaitTimeout] for it to become true.
//
// If the ledger cannot answer, the signer neither decides nor signs.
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

// checkAgainstLog is [Signer.readLog] for a function that can refuse. It returns that refusal.
func (s *Signer) checkAgainstLog(ctx context.Context, ready func(ledger.View) bool, use func(ledger.View) error) error {
	var refused error
	if err := s.readLog(ctx, ready, func(v ledger.View) { refused = use(v) }); err != nil {
		return err
	}
	return refused
}

// viewLog copies from the log what concerns a release and its artifacts.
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
	for _, a := range artifacts {
		if err := s.checkName(v, id, log.Release, a); err != nil {
			log.nameErr = refusal(bus.KindDenied, "%w", err)
			break
		}
	}
	if err := stop.CheckRelease(v.Follower, id, attest.AgreedOf(artifacts), s.isRevoked); err != nil {
		log.stopErr = refusal(bus.KindDenied, "%w", err)
	} else if log.Reopened {
		log.stopErr = refusal(bus.KindDenied, "release %s had expired: a later attempt at its request is in the log", id.Short())
	}
	return log
}

// checkName refuses an artifact whose name stands for other content or belongs to another source, in
// this log or in what a restore has lost.
func (s *Signer) checkName(v ledger.View, id attest.Digest, r translog.Release, a attest.Artifact) error {
	if err := s.lost.CheckName(v.Follower, r.Suite, r.Source, a.Name, a.SHA256); err != nil {
		return err
	}
	if err := v.CheckLostName(r.Suite, r.Source, a.Name, a.SHA256); err != nil {
		return err
	}
	return v.CheckSpelling(id, a.Name, a.SHA256)
}

// checkInForce refuses every decision and signature unless one policy is in force, and the witnesses
// show that the signer's view of the log is recent.
func (m logStatus) checkInForce(suite *policy.Suite, at attest.Time) error {
	if m.contradiction != "" {
		return refusal(bus.KindDenied, "%w (%s); they must sign one that follows", errContradictingPolicies, m.contradiction)
	}
	if err := m.newest.InForce(at); err != nil {
		return refusal(bus.KindDenied, "%w", err)
	}
	// The policy has no witnesses, and every verdict under it says so.
	if m.seen.IsZero() {
		return nil
	}
	// A coordinator could hide a withdrawal by showing the signer an old checkpoint.
	limit := suite.CheckpointAge()
	if m.seen.Add(limit) < at {
		return refusal(bus.KindNotReady, "the log's newest checkpoint was seen by its witnesses at %v, more than %v ago: "+
			"later entries may be missing; check that coordinators and witnesses are running", m.seen, limit)
	}
	if m.seen > at.Add(MaxClockSkew) {
		return refusal(bus.KindNotReady, "the log's witnesses saw its newest checkpoint at %v, but the signer's clock says %v; fix the clock", m.seen, at)
	}
	return nil
}

// objections returns what the log holds against the release: equivocations and a withdrawal.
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
