package signer

import (
	"context"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/ledger"
)

// Decide evaluates each case, which is one release with its votes. It signs a decision for
// each case in which enough operators agree and the other checks pass. The reply has one
// result per case, in the same order. The refusal of one case does not affect the others.
func (s *Signer) Decide(ctx context.Context, req bus.DecideRequest) bus.DecideReply {
	reply := bus.DecideReply{Results: make([]bus.DecideResult, len(req.Cases))}
	fail := func(err error) bus.DecideReply {
		for i := range reply.Results {
			reply.Results[i].Error = busError(err)
		}
		return reply
	}
	if len(req.Cases) > MaxCases {
		return fail(refusal(bus.KindInvalid, "%d cases, at most %d allowed", len(req.Cases), MaxCases))
	}
	// The signer reads the log once for all cases.
	views := make([]*logView, len(req.Cases))
	endReservations := func() {}
	defer func() { endReservations() }()
	// readLog waits a short time for the openings to appear in the log.
	isPublished := func(v ledger.View) bool { return allOpened(v, req.Cases) }
	err := s.readLog(ctx, isPublished, func(v ledger.View) {
		// The cases reserve their file names against this view of the log, until Decide
		// returns.
		endReservations = s.pending.begin(v)
		for i, c := range req.Cases {
			views[i] = s.viewLog(v, c.Opening, c.Artifacts)
		}
	})
	if err != nil {
		return fail(err)
	}
	// A few workers share the cases. A goroutine for each case would spend much of its time growing its stack.
	var group sync.WaitGroup
	var next atomic.Int64
	for range min(runtime.GOMAXPROCS(0), len(req.Cases)) {
		group.Go(func() {
			for {
				i := int(next.Add(1)) - 1
				if i >= len(req.Cases) {
					return
				}
				reply.Results[i] = s.handleCase(ctx, req.Cases[i], views[i])
			}
		})
	}
	group.Wait()
	return reply
}

// handleCase decides one case, and logs and counts the result.
func (s *Signer) handleCase(ctx context.Context, c bus.DecideCase, log *logView) bus.DecideResult {
	if ctx.Err() != nil {
		return bus.DecideResult{Error: busError(refusal(bus.KindUnavailable, "signer is stopping"))}
	}
	var decision *attest.Envelope
	err := s.recoverPanic(ctx, func() (err error) {
		decision, err = s.decide(c, log)
		return err
	})
	if err != nil {
		e := busError(err)
		s.metrics.refused.WithLabelValues("decide", string(e.Kind)).Inc()
		s.logger.WarnContext(ctx, "decision refused", slog.Any("release", caseID(c)), slog.Any("reason", err))
		return bus.DecideResult{Error: e}
	}
	s.metrics.decisions.Inc()
	s.logger.InfoContext(ctx, "decided", slog.Any("release", caseID(c)), slog.Any("decision", decision.Digest()))
	return bus.DecideResult{Decision: decision}
}

func caseID(c bus.DecideCase) string {
	if c.Opening == nil {
		return ""
	}
	return c.Opening.Digest().String()
}

// allOpened reports whether the log holds the openings of all cases, the statements that
// start their releases. It ignores a case without an opening, which is refused later.
func allOpened(v ledger.View, cases []bus.DecideCase) bool {
	for _, c := range cases {
		if c.Opening == nil {
			continue
		}
		if _, opened := v.Release(c.Opening.Digest()); !opened {
			return false
		}
	}
	return true
}

// decide verifies the votes of a case and evaluates the policy. If enough operators agree
// on the case's artifacts, their names are free, and the suite's certificates permit it,
// decide returns the signed decision.
func (s *Signer) decide(c bus.DecideCase, log *logView) (*attest.Envelope, error) {
	at := attest.At(s.now())
	policyCase, suite, err := log.openCase(c.Request, c.Opening, c.Claim, at)
	if err != nil {
		return nil, err
	}
	if err := log.checkMayDecide(s.key); err != nil {
		return nil, err
	}
	if err := openVotes(policyCase, c.Votes); err != nil {
		return nil, err
	}
	set, err := c.Artifacts.SetDigest()
	if err != nil {
		return nil, err
	}
	// Votes name a set of artifacts by its digest, so the evaluation needs the set itself.
	policyCase.Lists = map[attest.Digest]attest.Artifacts{set: c.Artifacts}
	verdict := policy.Evaluate(*policyCase, at)
	switch verdict.Outcome {
	case policy.Agreed:
	case policy.Waiting:
		return nil, refusal(kindOf(verdict), "%s", verdict.Explanation)
	case policy.Expired:
		return nil, refusal(kindOf(verdict), "%w: %s", errExpired, verdict.Explanation)
	default:
		return nil, refusal(kindOf(verdict), "%s: %s", verdict.Outcome, verdict.Explanation)
	}
	if set != verdict.Set {
		return nil, refusal(bus.KindDenied, "artifact list is not the set that the operators agree on")
	}
	if err := suite.CheckRelease(policyCase.Request.Source, c.Artifacts); err != nil {
		return nil, err
	}
	if log.nameErr != nil {
		return nil, log.nameErr
	}
	if err := s.checkValidForFiles(suite, at); err != nil {
		return nil, err
	}
	if log.hasNewRPMHeader {
		if err := s.short.require(log.newest, at); err != nil {
			return nil, err
		}
	}
	// This is the last check, because it reserves the names.
	if err := s.pending.reserve(suite.Name, policyCase.Request.Source, policyCase.Request.Version, c.Artifacts, at); err != nil {
		return nil, err
	}
	decision, err := attest.Decision{
		Signer: s.key.Name(), Release: policyCase.Release, Request: policyCase.RequestDigest,
		Policy: policyCase.Policy.Digest, PolicySerial: policyCase.Policy.Serial,
		Decided: at, Ground: attest.GroundQuorum,
		Set: set, Artifacts: attest.AgreedOf(c.Artifacts),
		Threshold: verdict.Threshold, Operators: verdict.Operators, Votes: verdict.Accepted,
		Blind: !policyCase.Request.ClaimPublic, Reproduced: verdict.Reproduced,
	}.Seal(s.key)
	if err != nil {
		return nil, err
	}
	// The ledger, the signer's copy of the log, need not verify this signature when it
	// reads it back.
	s.ledger.Own(translog.OwnLeaf(decision, s.key.VerifierKey))
	return decision, nil
}

// kindOf returns the kind of refusal for a verdict. The coordinator should retry only if
// the release still waits for votes.
func kindOf(v policy.Verdict) bus.Kind {
	if v.Outcome == policy.Waiting {
		return bus.KindNotReady
	}
	return bus.KindDenied
}

// checkMayDecide returns a refusal if the log already has a decision about the release,
// or if the newest policy does not list own, this signer's statement key. It also refuses
// a release that was opened under an older policy, because the admins may since have
// removed a rebuilder or the publisher.
func (v *logView) checkMayDecide(own attest.SigningKey) error {
	newest := v.newest
	if newest.Digest != v.Policy.Digest {
		return refusal(bus.KindDenied, "policy %d is superseded by policy %d; open the release again", v.Policy.Serial, newest.Serial)
	}
	if err := checkStatementKey(own, newest); err != nil {
		return err
	}
	if v.Decision != nil {
		return refusal(bus.KindDenied, "release %s is decided already, at log entry %d", v.Decision.Release.Short(), v.Decision.Index)
	}
	return nil
}

// checkStatementKey refuses a statement key that a policy does not list.
func checkStatementKey(own attest.SigningKey, v *policy.Version) error {
	listed, err := v.SignerKey(own.Name())
	if err != nil || listed.Fingerprint() != own.Fingerprint() {
		return refusal(bus.KindUnavailable, "statement key %q of this signer is not in policy %d", own.Name(), v.Serial)
	}
	return nil
}
