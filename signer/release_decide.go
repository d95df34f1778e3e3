package signer

import (
	"cmp"
	"context"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/ledger"
)

// Decide evaluates each case and seals a decision for those in which the
// operators agree. One refused case does not touch the others.
func (s *Signer) Decide(ctx context.Context, req bus.DecideRequest) bus.DecideReply {
	reply := bus.DecideReply{Results: make([]bus.DecideResult, len(req.Cases))}
	fail := func(err error) bus.DecideReply {
		for i := range reply.Results {
			reply.Results[i].Error = answer(err)
		}
		return reply
	}
	if len(req.Cases) > MaxCases {
		return fail(refusal(bus.KindInvalid, "%d cases, at most %d allowed", len(req.Cases), MaxCases))
	}
	// One look at the log for all cases.
	log := make([]*logView, len(req.Cases))
	end := func() {}
	defer func() { end() }()
	err := s.recall(ctx, func(v ledger.View) bool { return allOpened(v, req.Cases) }, func(v ledger.View) {
		end = s.pending.begin(v)
		for i, c := range req.Cases {
			log[i] = s.viewLog(v, c.Opening, c.Artifacts)
		}
	})
	if err != nil {
		return fail(err)
	}
	// Few goroutines for all cases: the stack of a new one has to grow first.
	var group sync.WaitGroup
	var next atomic.Int64
	for range min(runtime.GOMAXPROCS(0), len(req.Cases)) {
		group.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(req.Cases)); i = next.Add(1) - 1 {
				reply.Results[i] = s.answerCase(ctx, req.Cases[i], log[i])
			}
		})
	}
	group.Wait()
	return reply
}

func (s *Signer) answerCase(ctx context.Context, c bus.DecideCase, log *logView) bus.DecideResult {
	if ctx.Err() != nil {
		return bus.DecideResult{Error: answer(refusal(bus.KindUnavailable, "signer is stopping"))}
	}
	var decision *attest.Envelope
	err := s.guard(ctx, func() (err error) {
		decision, err = s.decide(c, log)
		return err
	})
	if err != nil {
		e := answer(err)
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

// allOpened reports whether the log holds the openings of all cases.
func allOpened(v ledger.View, cases []bus.DecideCase) bool {
	return !slices.ContainsFunc(cases, func(c bus.DecideCase) bool {
		if c.Opening == nil {
			return false
		}
		_, opened := v.Release(c.Opening.Digest())
		return !opened
	})
}

func (s *Signer) decide(c bus.DecideCase, log *logView) (*attest.Envelope, error) {
	at := attest.At(s.now())
	k, suite, err := log.openCase(c.Request, c.Opening, c.Claim, at)
	if err != nil {
		return nil, err
	}
	if err := log.mayDecide(s.key); err != nil {
		return nil, err
	}
	if err := openVotes(k, c.Votes); err != nil {
		return nil, err
	}
	set, err := c.Artifacts.SetDigest()
	if err != nil {
		return nil, err
	}
	k.Lists = map[attest.Digest]attest.Artifacts{set: c.Artifacts}
	verdict := policy.Evaluate(*k, at)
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
	if err := suite.CheckRelease(k.Request.Source, c.Artifacts); err != nil {
		return nil, err
	}
	if err := cmp.Or(log.names, s.validForFiles(suite, at)); err != nil {
		return nil, err
	}
	if err := s.pending.claim(suite.Name, k.Request.Source, k.Request.Version, c.Artifacts, at); err != nil {
		return nil, err
	}
	decision, err := attest.Decision{
		Signer: s.key.Name(), Release: k.Release, Request: k.RequestDigest,
		Policy: k.Policy.Digest, PolicySerial: k.Policy.Serial,
		Decided: at, Ground: attest.GroundQuorum,
		Set: set, Artifacts: attest.AgreedOf(c.Artifacts),
		Threshold: verdict.Threshold, Operators: verdict.Operators, Votes: verdict.Accepted,
		Blind: !k.Request.ClaimPublic, Reproduced: verdict.Reproduced,
	}.Seal(s.key)
	if err != nil {
		return nil, err
	}
	s.ledger.Own(translog.OwnLeaf(decision, s.key.VerifierKey))
	return decision, nil
}

// kindOf is the kind of a refusal because of a verdict: more votes help only a
// release that waits.
func kindOf(v policy.Verdict) bus.Kind {
	if v.Outcome == policy.Waiting {
		return bus.KindNotReady
	}
	return bus.KindDenied
}

// mayDecide refuses decisions under any other policy than the newest: who may
// vote or request is what the admins say now. And a release is decided once.
func (v *logView) mayDecide(own attest.SigningKey) error {
	newest := v.newest
	if newest.Digest != v.Policy.Digest {
		return refusal(bus.KindDenied, "policy %d is superseded by policy %d; open the release again", v.Policy.Serial, newest.Serial)
	}
	if err := mayState(own, newest); err != nil {
		return err
	}
	if d := v.Decision; d != nil {
		return refusal(bus.KindDenied, "release %s is decided already, at log entry %d", d.Release.Short(), d.Index)
	}
	return nil
}

// mayState refuses a statement key that a policy does not list.
func mayState(own attest.SigningKey, v *policy.Version) error {
	if key, err := v.SignerKey(own.Name()); err != nil || key.Fingerprint() != own.Fingerprint() {
		return refusal(bus.KindUnavailable, "statement key %q of this signer is not in policy %d", own.Name(), v.Serial)
	}
	return nil
}
