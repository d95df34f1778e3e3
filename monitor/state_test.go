package monitor_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/monitor/monitortest"
)

func TestFactsOfAPassThatDidNotHappenAreReadAgain(t *testing.T) {
	t.Parallel()
	s := newMonitorFixture(t, lawful(t, evidencetest.Options{}), nil)
	s.wantQuiet(t)
	r := s.Decide(t, 3)
	s.Made(t, attest.SignaturesMade{Release: r.ID, Decision: attest.SHA256(nil), LogIndex: 1}, r)
	s.Publish(t)
	// A crash between the facts and the state leaves the facts.
	before := stateOf(t, s)
	s.wantRaised(t, "", monitor.LoneSignature)
	testkit.Check(t, os.WriteFile(fileOf(t, s, "state.json"), []byte(before), 0o600))
	s.restart(t)
	s.wantRaised(t, "", monitor.LoneSignature)
	s.wantQuiet(t)
}

func TestMemoryThatWasChangedIsRefused(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(state, facts []byte) ([]byte, []byte){
		"a fact": func(state, facts []byte) ([]byte, []byte) {
			return state, []byte(strings.Replace(string(facts), `"kind":"`, `"kind":"x`, 1))
		},
		"facts missing": func(state, facts []byte) ([]byte, []byte) { return state, facts[:len(facts)-10] },
		"no state":      func(_, facts []byte) ([]byte, []byte) { return []byte("{}"), facts },
		"a number": func(state, facts []byte) ([]byte, []byte) {
			return []byte(strings.Replace(string(state), `"entries":5`, `"entries":4`, 1)), facts
		},
		"a schema": func(state, facts []byte) ([]byte, []byte) {
			return []byte(strings.Replace(string(state), `state/v8`, `state/v9`, 1)), facts
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newMonitorFixture(t, lawful(t, evidencetest.Options{}), nil)
			s.wantQuiet(t)
			paths := []string{fileOf(t, s, "state.json"), fileOf(t, s, "facts")}
			var whole [][]byte
			for _, path := range paths {
				data, err := os.ReadFile(path)
				testkit.Check(t, err)
				whole = append(whole, data)
			}
			s.stop(t)
			state, facts := change(slices.Clone(whole[0]), slices.Clone(whole[1]))
			put := func(state, facts []byte) {
				for i, data := range [][]byte{state, facts} {
					testkit.Check(t, os.WriteFile(paths[i], data, 0o600))
				}
			}
			put(state, facts)
			if m, err := monitor.New(s.config); err == nil {
				t.Errorf("it opens: %v", m)
			}
			put(whole[0], whole[1])
			s.start(t)
			s.wantQuiet(t)
		})
	}
}

func TestOlderPoliciesAreRememberedForDaysWithoutTheLog(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	l := monitortest.New(t, w)
	l.Record(t, attest.RecordPolicy, w.Envelope)
	l.Release(t, 1)
	next := w.Policy
	next.Serial, next.Previous = 2, w.Envelope.Digest()
	w.Use(t, w.Seal(t, next))
	l.Record(t, attest.RecordPolicy, w.Envelope)
	l.Publish(t)
	s := newMonitorFixture(t, l, nil)
	s.wantQuiet(t)
	files := s.Swap(map[string][]byte{})
	s.restart(t)
	s.wantQuiet(t)
	s.Swap(files)
	s.Release(t, 2)
	s.Publish(t)
	s.wantQuiet(t)
}

func FuzzMonitorStateReadsBackOrIsRefused(f *testing.F) {
	f.Add([]byte(`{"alarms":[],"device":{},"entries":0,"facts":0,"older":[],"pending":[],"schema":"reprosign/monitor-state/v5","trust":"00"}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if s, err := monitor.ParseState(data); err == nil && s == nil {
			t.Error("neither state nor error")
		}
	})
}

func FuzzSignerMetricsAreCountedOrRefused(f *testing.F) {
	for _, value := range []string{"3", "-1", "0.5", "NaN", "1e300"} {
		f.Add([]byte("reprosign_hsm_signatures{certificate=\"" + strings.Repeat("A", 40) + "\"} " + value + "\n"))
	}
	f.Add([]byte("reprosign_hsm_signatures{certificate=\"other\"} 3\n"))
	f.Add([]byte("reprosign_signer_signatures_repeated_total 3\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		made, unseen, err := monitor.ParseCounts(data)
		if err != nil {
			return
		}
		if len(made) == 0 || unseen < 0 {
			t.Errorf("accepted with the counts %v, and %d unseen", made, unseen)
		}
		for certificate, n := range made {
			if attest.CheckFingerprint(certificate) != nil || n < 0 || n > 1<<53 {
				t.Errorf("accepted %d signatures of certificate %q", n, certificate)
			}
		}
	})
}
