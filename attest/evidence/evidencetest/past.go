package evidencetest

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
)

// Aged is a test case for evidence that is verified after a later policy has replaced the
// policy under which it was made. It holds the evidence, the trust file, and the verdict
// that every implementation of the verifier must reach. The evidence may carry an
// [evidence.Proof], which shows that the decision was logged before its policy was
// replaced.
type Aged struct {
	Name string
	// Exactly one of Bundle, Index and Approved is set.
	Bundle   *evidence.Bundle
	Index    *evidence.IndexBundle
	Approved *evidence.ApprovedBundle
	Trust    evidence.Trust

	Refused error  // error that the result must wrap; nil if the evidence is valid
	Why     string // text that the error must contain

	Insecure, Unwitnessed bool // flags that the report must have
}

// Ageds returns the test cases for aged evidence of releases and indexes. The result is
// shared between callers and must not be modified.
func Ageds(tb testing.TB) []Aged {
	tb.Helper()
	return cached("aged", func() []Aged {
		return slices.Concat(agedByChanges(tb, slices.Concat(releaseChanges(), gitChanges(), indexChanges())), agedProofs(tb), agedChains(tb))
	})
}

// decidedAt is the index in the log of the decision that [newPast] makes. The first policy
// and the opening precede it.
const decidedAt = 2

// pastWorld is a [World] that logs each of its policies. One of bundle, index and approved
// holds evidence, which [newPast] makes under the first policy.
type pastWorld struct {
	*World

	first    World // copy of the world with the keys of the first policy
	firstLog Log   // copy of the log, for its first key and witnesses
	policies []*attest.Envelope
	records  []int64 // log entry of each policy
	bundle   *evidence.Bundle
	index    *evidence.IndexBundle
	approved *evidence.ApprovedBundle
}

// newPast builds a world with three witnesses, makes evidence under its first policy, and
// then applies steps, each of which puts a further policy in force.
func newPast(tb testing.TB, o Options, steps ...step) *pastWorld {
	tb.Helper()
	o.Witnesses = 3
	o.Artifacts = o.Claimed + 1 // one file, plus those of the publisher's partial claim
	p := &pastWorld{World: New(tb, o)}
	p.first, p.firstLog = *p.World, *p.Log
	p.record(tb, p.Coordinator)
	p.decide(tb, p.World, 1)
	p.applySteps(tb, steps...)
	return p
}

// decide makes evidence with the keys of w, and stores it in p. The evidence is about an
// approved file or an index if the options ask for one, and otherwise about a release. With
// derived values it is always about a release, although such a world has an index.
func (p *pastWorld) decide(tb testing.TB, w *World, attempt int) {
	tb.Helper()
	if w.Options.Derived || w.Options.Index == "" && !w.Options.Approvals {
		p.bundle = w.Release(tb, attempt).Bundle(tb)
		return
	}
	w.Open(tb, Suite, Source, attempt) // takes one log entry as a release does, so that decidedAt fits all kinds
	if w.Options.Approvals {
		p.approved = w.NewApprovedFile().Sign(tb).Bundle(tb)
		return
	}
	p.index = w.NewIndex().Sign(tb).Bundle(tb)
}

// record logs the current policy in a record that coordinator signs.
func (p *pastWorld) record(tb testing.TB, coordinator attest.SigningKey) {
	tb.Helper()
	p.policies = append(p.policies, p.Envelope)
	p.records = append(p.records, p.Log.Record(tb, attest.RecordPolicy, coordinator, p.Envelope))
}

// applySteps puts further policies in force. Each is logged by the coordinator of the
// preceding policy.
func (p *pastWorld) applySteps(tb testing.TB, steps ...step) {
	tb.Helper()
	for _, s := range steps {
		previousCoordinator := p.Coordinator
		s(tb, p.World)
		p.record(tb, previousCoordinator)
	}
}

// forge replaces the evidence with a forgery by an attacker who has stolen all keys of the
// first policy, and can append to the current log.
func (p *pastWorld) forge(tb testing.TB) {
	tb.Helper()
	// p.first shares its *Log with p. So the forgery goes into the current log, which
	// signs with the old keys meanwhile.
	key, witnesses := p.Log.Key, p.Log.Witnesses
	p.Log.Key, p.Log.Witnesses = p.firstLog.Key, p.firstLog.Witnesses
	p.decide(tb, &p.first, 2)
	p.Log.Key, p.Log.Witnesses = key, witnesses
}

// entry returns the log entry of the evidence's decision.
func (p *pastWorld) entry() int64 {
	switch {
	case p.index != nil:
		return p.index.Decision.Material.Entries[0].LogIndex
	case p.approved != nil:
		return p.approved.Decision.Material.Entries[0].LogIndex
	}
	return p.bundle.Decision.Material.Entries[0].LogIndex
}

// prove returns a proof for the evidence under the current checkpoint. It presents the log
// entry of p.policies[replacing] as the entry that replaced the first policy. In an honest
// proof, replacing is 1.
func (p *pastWorld) prove(tb testing.TB, replacing int) *evidence.Proof {
	tb.Helper()
	return &evidence.Proof{
		Inclusions: []evidence.Inclusion{evidence.NewInclusion(p.Log.Prove(tb, p.entry()), p.Log.Prove(tb, p.records[replacing]))},
		Policies:   slices.Clone(p.policies[1:]),
		Record:     p.Log.Entries[p.records[replacing]].Envelope,
	}
}

// bareTrust returns a trust with only the current policy.
func (p *pastWorld) bareTrust() evidence.Trust { return evidence.Trust{Policy: p.Envelope} }

// trustWithHistory returns a trust with the current policy and all earlier policies.
func (p *pastWorld) trustWithHistory() evidence.Trust {
	return evidence.Trust{Policy: p.Envelope, History: slices.Clone(p.policies[:len(p.policies)-1])}
}

// aged returns a test case that expects the evidence to verify with trust and proof. proof
// may be nil.
func (p *pastWorld) aged(name string, proof *evidence.Proof, trust evidence.Trust) Aged {
	a := Aged{Name: name, Trust: trust}
	switch {
	case p.index != nil:
		b := *p.index
		b.Proof, a.Index, a.Name = proof, &b, "index: "+name
	case p.approved != nil:
		b := *p.approved
		b.Proof, a.Approved, a.Name = proof, &b, "approved: "+name
	default:
		b := *p.bundle
		b.Proof, a.Bundle = proof, &b
	}
	return a
}

// refused returns a copy of a that expects an error which wraps err and contains why.
func (a Aged) refused(err error, why string) Aged {
	a.Refused, a.Why = err, why
	return a
}

// edit returns a step that puts a successor policy in force. change modifies a deep copy of
// the current policy.
func edit(change func(tb testing.TB, w *World, p *policy.Policy)) step {
	return func(tb testing.TB, w *World) {
		tb.Helper()
		useNextPolicy(tb, w, func(p *policy.Policy) {
			own, err := policy.Parse(w.Envelope.Payload)
			if err != nil {
				tb.Fatal(err)
			}
			own.Serial, own.Previous = p.Serial, p.Previous
			*p = own
			change(tb, w, p)
		})
	}
}

// editRules is like [edit], for changes that replace no key. change also receives the
// policy's first suite.
func editRules(change func(p *policy.Policy, s *policy.Suite)) step {
	return edit(func(_ testing.TB, _ *World, p *policy.Policy) { change(p, &p.Suites[0]) })
}
