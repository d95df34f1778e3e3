package monitor_test

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/monitor/monitortest"
)

var install = evidencetest.LaterAdvice()

// nextPolicy returns the policy that follows a log's, to be changed and signed.
func nextPolicy(l *monitortest.Log) policy.Policy {
	p := l.Policy
	p.Serial, p.Previous = p.Serial+1, l.Envelope.Digest()
	return p
}

func TestAPolicyThatCannotBeReadIsAnAlarmThatStands(t *testing.T) {
	t.Parallel()
	for name, publish := range map[string]func(*monitortest.Log){
		"under the log's key": func(l *monitortest.Log) {
			l.Record(t, attest.RecordPolicy, l.SealLater(t, nextPolicy(l), evidencetest.LaterFormat()))
		},
		"with a key that it brings": func(l *monitortest.Log) {
			key := evidencetest.Ed25519Key(t, "next log key", evidencetest.Origin)
			p := nextPolicy(l)
			p.Log.Key = key.VerifierKey
			l.Record(t, attest.RecordPolicy, l.SealLater(t, p, evidencetest.LaterFormat()))
			l.World.Log.Key = key
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newMonitorFixture(t, lawful(t, evidencetest.Options{}), nil)
			s.wantQuiet(t)
			publish(s.Log)
			s.Open(t, evidencetest.Suite, "more", 1)
			s.Publish(t)
			s.wantRaised(t, install, monitor.UnreadablePolicy)
			s.restart(t)
			s.wantQuiet(t, monitor.UnreadablePolicy)
			_, err := monitor.Verify(t.Context(), open(t, s.Serve(t)), pinned(s.Log), monitor.VerifyOptions{})
			if !errors.Is(err, monitor.ErrNotVerified) || !errors.Is(err, policy.ErrUnreadable) || !strings.Contains(err.Error(), install) {
				t.Errorf("whole log: %v", err)
			}
		})
	}
}

func TestAnOlderPolicyThatCannotBeReadIsAnAlarmThatStands(t *testing.T) {
	t.Parallel()
	l := monitortest.New(t, evidencetest.New(t, evidencetest.Options{}))
	first := nextPolicy(l)
	later := l.SealLater(t, first, evidencetest.LaterFormat())
	first.Serial, first.Previous = 3, later.Digest()
	l.Record(t, attest.RecordPolicy, later)
	l.Use(t, l.Seal(t, first))
	l.Publish(t)
	s := newMonitorFixture(t, l, nil)
	s.wantRaised(t, install, monitor.UnreadablePolicy)
	s.wantQuiet(t, monitor.UnreadablePolicy)
}

// An earlier version may have skipped what this one reads.
func TestMemoryOfAnEarlierFormIsReadAnewWithoutGoingBackOrTellingTwice(t *testing.T) {
	t.Parallel()
	s := newMonitorFixture(t, lawful(t, evidencetest.Options{}), nil)
	s.wantQuiet(t)
	shorter := s.Files()
	r := s.Decide(t, 3)
	s.Made(t, attest.SignaturesMade{Release: r.ID, Decision: attest.SHA256(nil), LogIndex: 1}, r)
	second := s.Seal(t, nextPolicy(s.Log))
	s.Record(t, attest.RecordPolicy, second)
	s.Publish(t)
	s.wantRaised(t, "", monitor.NewPolicy, monitor.LoneSignature)

	s.stop(t)
	state, facts := fileOf(t, s, "state.json"), fileOf(t, s, "facts")
	old := strings.Replace(stateOf(t, s), "monitor-state/v8", "monitor-state/v6", 1)
	for path, data := range map[string][]byte{state: []byte(old), facts: bytes.Repeat([]byte("?"), 10_000)} {
		testkit.Check(t, os.WriteFile(path, data, 0o600))
	}
	s.start(t)
	whole := s.Swap(shorter)
	s.wantRaised(t, "served one of 9 before", monitor.Shrunk)
	s.Swap(whole)
	s.wantQuiet(t)
	s.Use(t, second)
	s.Release(t, 4)
	s.Publish(t)
	s.wantQuiet(t)
	s.restart(t)
	s.wantQuiet(t)
}
