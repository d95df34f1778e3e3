package signer

import (
	"cmp"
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

// logTimeout is how long a request waits for entries that it rests on and
// that are not published yet: a checkpoint is on its way a moment later.
const logTimeout = 500 * time.Millisecond

// recallTime bounds the whole look at the log. Who asked gives up not much later,
// and must not have the device sign for nothing.
const recallTime = 10 * time.Second

// Ledger is what the signer needs of its memory of the log.
type Ledger interface {
	// Ask calls use with everything that was published before; see [ledger.Ledger.Ask].
	Ask(ctx context.Context, patience time.Duration, ready func(ledger.View) bool, use func(ledger.View) error) error
	// Own notes a leaf whose signature need not be verified when it comes back.
	Own(leaf []byte)
}

// logView is what the log says, at one moment, of what one release needs.
type logView struct {
	translog.Release
	status

	logged  bool  // the opening is in the log
	stopped error // why the admins, or a later attempt, forbid any decision and signature
	names   error // why an artifact may not have its name
}

// status is what the log says, at one moment, about all that could be signed.
type status struct {
	newest  *policy.Version
	seen    attest.Time // when the witnesses saw the newest checkpoint; zero without witnesses
	problem string      // why nobody knows which policy is in force
}

func statusOf(v ledger.View) status {
	return status{newest: v.Chain().Newest(), seen: v.Seen, problem: v.Contradiction()}
}

// errNoLog says that the ledger gave no answer.
var errNoLog = refusal(bus.KindUnavailable, "signer does not know the log")

// recall asks the ledger. Whatever keeps it from answering keeps the signer
// from deciding and signing.
func (s *Signer) recall(ctx context.Context, ready func(ledger.View) bool, use func(ledger.View)) error {
	ctx, cancel := context.WithTimeout(ctx, recallTime)
	defer cancel()
	err := s.ledger.Ask(ctx, logTimeout, ready, func(v ledger.View) error {
		s.obeyRevocations(v)
		use(v)
		return nil
	})
	if err != nil {
		return fmt.Errorf("%w: %w", errNoLog, err)
	}
	return nil
}

// judge is [Signer.recall] for a use of the log that may end in a refusal.
func (s *Signer) judge(ctx context.Context, ready func(ledger.View) bool, use func(ledger.View) error) error {
	var refused error
	if err := s.recall(ctx, ready, func(v ledger.View) { refused = use(v) }); err != nil {
		return err
	}
	return refused
}

// viewLog picks out of a view what is about a release and its artifacts.
func (s *Signer) viewLog(v ledger.View, opening *attest.Envelope, artifacts attest.Artifacts) *logView {
	m := &logView{status: statusOf(v)}
	if opening == nil {
		return m
	}
	id := opening.Digest()
	if m.Release, m.logged = v.Release(id); !m.logged {
		return m
	}
	for _, a := range artifacts {
		if err := cmp.Or(s.lost.CheckName(v.Follower, m.Suite, m.Source, a.Name, a.SHA256), v.CheckLostName(m.Suite, m.Source, a.Name, a.SHA256)); err != nil {
			m.names = refusal(bus.KindDenied, "%w", err)
			break
		}
		if err := v.CheckSpelling(id, a.Name, a.SHA256); err != nil {
			m.names = refusal(bus.KindDenied, "%w", err)
			break
		}
	}
	switch err := stop.Release(v.Follower, id, attest.AgreedOf(artifacts), s.revoked); {
	case err != nil:
		m.stopped = refusal(bus.KindDenied, "%w", err)
	case m.Reopened:
		m.stopped = refusal(bus.KindDenied, "release %s had expired: a later attempt at its request is in the log", id.Short())
	}
	return m
}

// checkInForce reports why nothing may be decided or signed now, whatever it is.
func (m status) checkInForce(suite *policy.Suite, at attest.Time) error {
	if m.problem != "" {
		return refusal(bus.KindDenied, "%w (%s); they must sign one that follows", errContradictingPolicies, m.problem)
	}
	if err := m.newest.InForce(at); err != nil {
		return refusal(bus.KindDenied, "%w", err)
	}
	if m.seen.IsZero() {
		return nil // unwitnessed, as every verdict under this policy says
	}
	if limit := suite.CheckpointAge(); m.seen.Add(limit) < at {
		return refusal(bus.KindNotReady, "the log's newest checkpoint was seen by its witnesses at %v, more than %v ago: "+
			"later entries may be missing; check that coordinators and witnesses are running", m.seen, limit)
	}
	if m.seen > at.Add(MaxClockSkew) {
		return refusal(bus.KindNotReady, "the log's witnesses saw its newest checkpoint at %v, but the signer's clock says %v; fix the clock", m.seen, at)
	}
	return nil
}

// objections are those that the log raises against the release.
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
