package monitor_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/monitor/monitortest"
)

// begun returns a log that begins with its policy, and has a signed release.
func begun(t *testing.T) *monitortest.Log {
	t.Helper()
	l := monitortest.New(t, evidencetest.New(t, evidencetest.Options{}))
	l.Record(t, attest.RecordPolicy, l.Envelope)
	l.Release(t, 1)
	l.Publish(t)
	return l
}

// usePolicy returns the policy after a world's, and has the world use it.
func usePolicy(t *testing.T, w *evidencetest.World, change func(*policy.Policy)) *attest.Envelope {
	t.Helper()
	p := w.Policy
	p.Serial, p.Previous = p.Serial+1, w.Version.Digest
	if change != nil {
		change(&p)
	}
	w.Use(t, w.Seal(t, p))
	return w.Envelope
}

func (s *monitorFixture) pin(t *testing.T, e *attest.Envelope) {
	t.Helper()
	s.config.Logs[0].Trust = evidence.Trust{Policy: e}
	s.restart(t)
}

func TestAMonitorKeepsItsStateWhicheverPolicyIsPinned(t *testing.T) {
	t.Parallel()
	s := newMonitorFixture(t, begun(t), nil)
	s.wantQuiet(t)
	first, shorter, fork := s.Envelope, s.Files(), *s.World
	second, third := usePolicy(t, s.World, nil), usePolicy(t, s.World, nil)
	s.pin(t, third)
	s.wantRaised(t, "policy 1 is in force", monitor.PinMissing)
	s.Record(t, attest.RecordPolicy, second)
	s.Record(t, attest.RecordPolicy, third)
	s.Publish(t)
	s.wantQuiet(t)

	// A policy with another origin must find the same directory.
	s.World.Log.Key = evidencetest.Ed25519Key(t, "next log", "next.example.org")
	fourth := usePolicy(t, s.World, func(p *policy.Policy) { p.Log.Origin, p.Log.Key = "next.example.org", s.World.Log.Key.VerifierKey })
	s.Record(t, attest.RecordPolicy, fourth)
	s.Publish(t)
	for _, e := range []*attest.Envelope{fourth, first} {
		s.pin(t, e)
		s.wantQuiet(t)
		whole := s.Swap(shorter)
		s.wantRaised(t, "", monitor.Shrunk)
		s.Swap(whole)
	}

	s.stop(t)
	s.config.Logs[0].Trust.Policy = usePolicy(t, &fork, func(p *policy.Policy) { p.Issued++ })
	if _, err := monitor.New(s.config); !errors.Is(err, policy.ErrOtherChain) || !strings.Contains(err.Error(), "pin a policy that is in this log") {
		t.Errorf("a fork: %v", err)
	}
	s.config.Logs[0].Trust.Policy = second
	s.start(t)
	s.wantQuiet(t)
}

func TestLateDecisionsAndRepeatedPoliciesAreFoundWithEveryPin(t *testing.T) {
	t.Parallel()
	l := begun(t)
	first, old := l.Envelope, *l.World
	o := old.Open(t, evidencetest.Suite, "other", 1)
	second := usePolicy(t, l.World, nil)
	l.Record(t, attest.RecordPolicy, second)
	o.Decide(t, &old, evidencetest.File(t, "other.deb", "content"))
	for _, want := range [][]monitor.Kind{{monitor.LateDecision}, {monitor.ForeignEntry, monitor.LateDecision}} {
		l.Publish(t)
		for _, pinned := range []*attest.Envelope{first, second} {
			report, err := monitor.Verify(t.Context(), open(t, l.Serve(t)), evidence.Trust{Policy: pinned}, monitor.VerifyOptions{WithoutEvidence: true})
			found := slices.DeleteFunc(kinds(report.Findings), monitor.Kind.Announces)
			if broken := len(want) > 1; !slices.Equal(found, want) || errors.Is(err, monitor.ErrNotVerified) != broken {
				t.Errorf("found %v, want %v; %v", report.Findings, want, err)
			}
		}
		l.Record(t, attest.RecordPolicy, second)
	}
}

func TestAMonitorFollowsANextLogAndTellsWhatWasLost(t *testing.T) {
	t.Parallel()
	for _, more := range []int{0, 3} {
		s := newMonitorFixture(t, begun(t), nil)
		s.Release(t, 2)
		s.Publish(t)
		s.wantQuiet(t)
		restored := monitortest.New(t, evidencetest.New(t, evidencetest.Options{}))
		for _, e := range s.World.Log.Entries[:1] {
			restored.World.Log.Add(t, e)
		}
		restored.World.Log.Key = evidencetest.Ed25519Key(t, "next log", "next.example.org")
		restored.Record(t, attest.RecordPolicy, usePolicy(t, restored.World, func(p *policy.Policy) {
			p.Serial, p.Log.Origin, p.Log.Key = 20270301120000, "next.example.org", restored.World.Log.Key.VerifierKey
		}))
		for attempt := range more {
			restored.Release(t, attempt+1)
		}
		restored.Publish(t)
		ended := s.Swap(restored.Files())
		s.wantRaised(t, "lacks its entries 1 to 6 (2 decision, 2 opening, 2 signatures-made)", monitor.NewPolicy, monitor.NextLog)
		s.restart(t)
		s.wantQuiet(t)
		s.Swap(ended)
		if p := s.runPass(t); !p.Alarming() || slices.Contains(kinds(p.Raised), monitor.NextLog) {
			t.Errorf("the ended log again: %v", p.Raised)
		}
	}
}

func TestALogVerifiesWithAPinFromBeforeItsWitnessesWereReplaced(t *testing.T) {
	t.Parallel()
	l := monitortest.New(t, evidencetest.New(t, evidencetest.Options{Witnesses: 2}))
	old := evidence.Trust{Policy: l.Envelope}
	own := evidence.Trust{Policy: l.Envelope, Witnesses: l.Policy.Witnesses}
	l.Record(t, attest.RecordPolicy, l.Envelope)
	l.World.Log.Witnesses = []attest.SigningKey{evidencetest.WitnessKey(t, "witness-3"), evidencetest.WitnessKey(t, "witness-4")}
	l.World.Log.Now = evidencetest.Opened
	l.Record(t, attest.RecordPolicy, usePolicy(t, l.World, func(p *policy.Policy) { p.Witnesses = evidencetest.WitnessesOf(l.World.Log.Witnesses...) }))
	l.Publish(t)
	log := open(t, l.Serve(t))
	if report, err := monitor.Verify(t.Context(), log, old, monitor.VerifyOptions{}); err != nil || report.Unwitnessed {
		t.Errorf("%+v, %v", report, err)
	}
	if _, err := monitor.Verify(t.Context(), log, own, monitor.VerifyOptions{}); !errors.Is(err, monitor.ErrNotVerified) {
		t.Errorf("with witnesses of the verifier's own choice: %v", err)
	}
}
