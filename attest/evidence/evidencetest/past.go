package evidencetest

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
)

// Aged is evidence with a trust file from after its policy ended, and the verdict that every
// verifier must reach, whoever wrote it.
type Aged struct {
	Name string
	// Bundle, Index or Approved is the evidence.
	Bundle   *evidence.Bundle
	Index    *evidence.IndexBundle
	Approved *evidence.ApprovedBundle
	Trust    evidence.Trust

	Refused error  // what the error wraps; nil if the evidence verifies
	Why     string // in the error

	Insecure, Unwitnessed bool // what the verdict must say
}

// Ageds returns evidence of releases and indexes of all ages. It is shared by all who ask: nobody changes it.
func Ageds(tb testing.TB) []Aged {
	tb.Helper()
	return cached("aged", func() []Aged {
		return slices.Concat(agedByChanges(tb, slices.Concat(releaseChanges(), gitChanges(), indexChanges())), agedProofs(tb), agedChains(tb))
	})
}

// decidedAt is the entry of the decision in every past.
const decidedAt = 2

// pastWorld is a world that logs its policies, with evidence from under the first one.
type pastWorld struct {
	*World

	first    World // with the keys of that time
	firstLog Log
	policies []*attest.Envelope
	records  []int64 // the entry of each
	bundle   *evidence.Bundle
	index    *evidence.IndexBundle
	approved *evidence.ApprovedBundle
}

// newPast decides about the world's index or approved file if it has one, else about a release.
// There are three witnesses, unless the policy is changed.
func newPast(tb testing.TB, o Options, steps ...step) *pastWorld {
	tb.Helper()
	o.Witnesses = 3
	o.Artifacts = o.Claimed + 1 // a partial claim leaves one file out
	p := &pastWorld{World: New(tb, o)}
	p.first, p.firstLog = *p.World, *p.Log
	p.record(tb, p.Coordinator)
	p.decide(tb, p.World, 1)
	p.applySteps(tb, steps...)
	return p
}

func (p *pastWorld) decide(tb testing.TB, w *World, attempt int) {
	tb.Helper()
	if w.Options.Derived || w.Options.Index == "" && !w.Options.Approvals {
		p.bundle = w.Release(tb, attempt).Bundle(tb)
		return
	}
	w.Open(tb, Suite, Source, attempt) // as a release does, so that all are decided at the same entry
	if w.Options.Approvals {
		p.approved = w.NewApprovedFile().Sign(tb).Bundle(tb)
		return
	}
	p.index = w.NewIndex().Sign(tb).Bundle(tb)
}

// record logs the policy in force.
func (p *pastWorld) record(tb testing.TB, by attest.SigningKey) {
	tb.Helper()
	p.policies = append(p.policies, p.Envelope)
	p.records = append(p.records, p.Log.Record(tb, attest.RecordPolicy, by, p.Envelope))
}

// applySteps puts further policies in force. The coordinator of the one before logs each.
func (p *pastWorld) applySteps(tb testing.TB, steps ...step) {
	tb.Helper()
	for _, s := range steps {
		by := p.Coordinator
		s(tb, p.World)
		p.record(tb, by)
	}
}

// forge replaces the evidence by what a thief of all keys of the first policy makes today, who
// can append to the log too.
func (p *pastWorld) forge(tb testing.TB) {
	tb.Helper()
	key, witnesses := p.Log.Key, p.Log.Witnesses
	p.Log.Key, p.Log.Witnesses = p.firstLog.Key, p.firstLog.Witnesses
	p.decide(tb, &p.first, 2)
	p.Log.Key, p.Log.Witnesses = key, witnesses
}

func (p *pastWorld) entry() int64 {
	switch {
	case p.index != nil:
		return p.index.Decision.Material.Entries[0].LogIndex
	case p.approved != nil:
		return p.approved.Decision.Material.Entries[0].LogIndex
	}
	return p.bundle.Decision.Material.Entries[0].LogIndex
}

// prove returns the proof of the evidence under the log as it is, with the entry of the
// policy at a place in p.policies as the end. The right one is at 1.
func (p *pastWorld) prove(tb testing.TB, end int) *evidence.Proof {
	tb.Helper()
	return &evidence.Proof{
		Inclusions: []evidence.Inclusion{evidence.NewInclusion(p.Log.Prove(tb, p.entry()), p.Log.Prove(tb, p.records[end]))},
		Policies:   slices.Clone(p.policies[1:]),
		Record:     p.Log.Entries[p.records[end]].Envelope,
	}
}

// bareTrust is the trust of somebody who has only the policy in force.
func (p *pastWorld) bareTrust() evidence.Trust { return evidence.Trust{Policy: p.Envelope} }

// trustWithHistory is the trust file with all policies.
func (p *pastWorld) trustWithHistory() evidence.Trust {
	return evidence.Trust{Policy: p.Envelope, History: slices.Clone(p.policies[:len(p.policies)-1])}
}

// aged returns the evidence with a proof, which may be nil, as one that verifies.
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

func (a Aged) refused(err error, why string) Aged {
	a.Refused, a.Why = err, why
	return a
}

// edit is the step to a policy with a change. It shares nothing with the one before.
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

// editRules is [edit] where no key changes.
func editRules(change func(p *policy.Policy, s *policy.Suite)) step {
	return edit(func(_ testing.TB, _ *World, p *policy.Policy) { change(p, &p.Suites[0]) })
}
