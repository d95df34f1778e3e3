package signer

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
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

// openCase makes the checks that a decision and a signature both need, and returns the
// rules of the release's suite and its [policy.Case]: the input for evaluating the policy,
// still without votes. The opening must be in the log, the publisher must have signed the
// request, the policy must admit the request, and nothing, such as a withdrawal, may have
// stopped the release.
//
// opening is the coordinator's signed start of the release, and its digest is the release's
// id. Its signature was verified when the signer read it in the log. claim describes the
// files of the publisher's own build, and may be nil.
func (v *logView) openCase(request, opening *attest.Envelope, claim *attest.Claim, at attest.Time) (*policy.Case, *policy.Suite, error) {
	if request == nil || opening == nil {
		return nil, nil, refusal(bus.KindInvalid, "request or opening missing")
	}
	c := &policy.Case{Policy: v.Policy, RequestDigest: request.Digest(), Release: opening.Digest(), Claim: claim, Objections: v.objections()}
	if !v.opened {
		return nil, nil, refusal(bus.KindNotReady, "opening of release %s is not in the published log", c.Release.Short())
	}
	var err error
	c.Opening, err = attest.ParseOpening(opening.Payload)
	if err != nil {
		return nil, nil, err
	}
	c.Request, err = attest.OpenRequest(request, v.Policy.PublisherKey)
	if err != nil {
		return nil, nil, err
	}
	if c.Opening.Request != c.RequestDigest {
		return nil, nil, fmt.Errorf("opening is of request %s, not of %s", c.Opening.Request.Short(), c.RequestDigest.Short())
	}
	if v.stopErr != nil {
		return nil, nil, v.stopErr
	}
	if c.Opening.Opened > at.Add(MaxClockSkew) {
		return nil, nil, refusal(bus.KindNotReady, "opening is from %v, which is later than the signer's clock (%v)", c.Opening.Opened, at)
	}
	if err := v.Policy.Admit(c.Request); err != nil {
		return nil, nil, err
	}
	suite, err := v.Policy.Suite(c.Request.Suite)
	if err != nil {
		return nil, nil, err
	}
	if err := v.checkInForce(suite, at); err != nil {
		return nil, nil, err
	}
	return c, suite, nil
}

// openVotes verifies the votes in envelopes, and sets policyCase.Votes to them without
// duplicates. One bad vote makes the signer refuse the whole case, because an honest
// coordinator stores and sends only votes that it has verified.
func openVotes(policyCase *policy.Case, envelopes []*attest.Envelope) error {
	policyCase.Votes = make([]policy.Vote, 0, len(envelopes))
	seen := make(map[attest.Digest]bool, len(envelopes))
	for _, e := range envelopes {
		rebuild, err := attest.OpenRebuild(e, policyCase.Policy.RebuilderKey)
		if err != nil {
			return err
		}
		digest := e.Digest()
		if rebuild.Release != policyCase.Release {
			return refusal(bus.KindDenied, "vote of %s is for release %s, not %s", rebuild.Rebuilder, rebuild.Release.Short(), policyCase.Release.Short())
		}
		if seen[digest] {
			continue
		}
		seen[digest] = true
		policyCase.Votes = append(policyCase.Votes, policy.Vote{Statement: digest, Rebuild: rebuild})
	}
	return nil
}

const (
	// pendingTime is how long the signer reserves the names in a decision that has not reached the log.
	// A decision arrives much sooner. If it got lost, its names must not block other releases for ever.
	pendingTime = 10 * time.Minute
	// sweepEvery is the minimum number of new names between two sweeps, which delete old
	// reservations.
	sweepEvery = 1 << 12
)

// pending reserves the file names of decisions that are not in the log yet. The log
// prevents a second content under a name, but only once it has the first decision. Until
// then, for at most pendingTime, pending keeps this process from deciding one.
type pending struct {
	mu             sync.Mutex
	names          map[suiteName]reservation
	lastReserved   attest.Time // the time of the last reservation; sweeps use it as the current time
	sweepAt        int         // the number of names that triggers the next sweep
	activeRequests int         // how many requests are between begin and end

	// qualified lists the reserved names that are qualified, such as
	// hello@1.2@amd64@SHA256SUMS, so that checkSpelling can find them by their short name.
	qualified map[translog.SpellingKey][]string
}

type suiteName struct{ suite, name string }

type reservation struct {
	sha256  attest.Digest
	source  string
	version string // of the source
	until   attest.Time
}

// decidedNames is the part of a view of the log that pending uses.
type decidedNames interface {
	DecidedFile(suite, name string) (sha256 attest.Digest, ok bool)
}

// begin registers a request that will reserve names after checking them against log, its
// view of the log. The request must call end after its last call of reserve.
//
// From time to time, begin deletes expired reservations. It also deletes the names that are
// in the log, but only if no other request is active, because that request's older view may
// lack them.
func (p *pending) begin(log decidedNames) (end func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.names) >= p.sweepAt {
		maps.DeleteFunc(p.names, func(n suiteName, reserved reservation) bool {
			_, logged := log.DecidedFile(n.suite, n.name)
			expired := reserved.until <= p.lastReserved
			return expired || (logged && p.activeRequests == 0)
		})
		p.sweepSpellings()
		p.sweepAt = 2*len(p.names) + sweepEvery
	}
	p.activeRequests++
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.activeRequests--
	}
}

// reserve reserves the names of a release's artifacts for pendingTime, all or none. It
// returns a refusal if a name is reserved for different content or another source, or fails
// [pending.checkSpelling].
func (p *pending) reserve(suite, source, version string, artifacts attest.Artifacts, at attest.Time) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range artifacts {
		reserved, taken := p.names[suiteName{suite, a.Name}]
		differs := reserved.sha256 != a.SHA256 || reserved.source != source
		if taken && reserved.until > at && differs {
			return refusal(bus.KindNotReady, "the file name %s was decided a moment ago with other content or for another source; "+
				"once that is in the log, or in %v at the latest, this can be judged", a.Name, pendingTime)
		}
		if err := p.checkSpelling(suite, translog.NamedFile{Source: source, Version: version, Name: a.Name, SHA256: a.SHA256}, at); err != nil {
			return err
		}
	}
	p.lastReserved = at
	for _, a := range artifacts {
		p.names[suiteName{suite, a.Name}] = reservation{a.SHA256, source, version, at.Add(pendingTime)}
		p.recordSpelling(suite, source, a.Name)
	}
	return nil
}

// checkSpelling returns a refusal if a pending decision, one that is not in the log yet,
// has different content for file under another spelling of its name. A file has two
// spellings: a short name such as SHA256SUMS, and a qualified name such as
// hello@1.2@amd64@SHA256SUMS. [translog.NamedFile.Contradicts] defines a conflict. The caller
// holds p.mu.
func (p *pending) checkSpelling(suite string, file translog.NamedFile, at attest.Time) error {
	qualified := p.qualified[translog.SpellingKeyOf(suite, file.Source, file.Name)]
	for _, name := range append(slices.Clone(qualified), artifactname.Short(file.Name)) {
		reserved, taken := p.names[suiteName{suite, name}]
		if !taken || reserved.until <= at {
			continue
		}
		if file.Contradicts(translog.NamedFile{Source: reserved.source, Version: reserved.version, Name: name, SHA256: reserved.sha256}) {
			return refusal(bus.KindNotReady, "%v was decided a moment ago with other content, under the name %s; "+
				"once that is in the log, or in %v at the latest, this can be judged", file, name, pendingTime)
		}
	}
	return nil
}

// recordSpelling adds name to p.qualified if it is a qualified name, so that checkSpelling
// finds it. The caller holds p.mu.
func (p *pending) recordSpelling(suite, source, name string) {
	if !artifactname.IsQualified(name) {
		return
	}
	if p.qualified == nil {
		p.qualified = map[translog.SpellingKey][]string{}
	}
	key := translog.SpellingKeyOf(suite, source, name)
	if !slices.Contains(p.qualified[key], name) {
		p.qualified[key] = append(p.qualified[key], name)
	}
}

// sweepSpellings rebuilds p.qualified from the names that are still pending. The caller
// holds p.mu.
func (p *pending) sweepSpellings() {
	clear(p.qualified)
	for n, reserved := range p.names {
		p.recordSpelling(n.suite, reserved.source, n.name)
	}
}
