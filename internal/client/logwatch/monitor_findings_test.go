package logwatch

import (
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/monitor/monitortest"
)

func TestAnAlarmIsAFindingUntilItEndsOrIsOld(t *testing.T) {
	t.Parallel()
	const month = 30 * 24 * time.Hour
	now := evidencetest.Issued.Time()
	w := evidencetest.New(t, evidencetest.Options{})
	log := monitortest.New(t, w)
	s := settings.Monitor{State: t.TempDir(), Logs: []settings.WatchedLog{{URL: log.Serve(t), Name: "log.example.org"}}}
	m := testkit.Must(monitor.New(monitor.Config{
		Dir: s.State, Now: func() time.Time { return now },
		Logs: []monitor.Watched{{Source: testkit.Must(sourceOf(s.Logs[0])), Trust: evidence.Trust{Policy: w.Envelope}}},
	}))
	defer m.Close()
	expect := func(after time.Duration, want ...monitor.Kind) {
		t.Helper()
		testkit.Must(m.Once(t.Context()))
		var got []monitor.Kind
		for _, f := range Findings(s, now.Add(after)) {
			got = append(got, monitor.Kind(f.Name))
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	log.Publish(t)
	expect(0)
	log.Set("checkpoint", []byte("nothing"))
	expect(month, monitor.Unsigned)
	log.Publish(t)
	expect(0)
	log.Append(t, w.Signer, testkit.Must(attest.Seal(attest.PolicyType, []byte("{}"), w.Signer)))
	log.Publish(t)
	expect(0, monitor.ForeignEntry)
	expect(month)
}
