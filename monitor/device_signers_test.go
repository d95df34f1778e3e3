package monitor_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
)

func TestTwoSignersExplainTheCountOfTheirDeviceTogether(t *testing.T) {
	t.Parallel()
	l := lawful(t, evidencetest.Options{})
	first := &fakeSignerMetrics{certificate: l.Certificate.Fingerprint()}
	second := &fakeSignerMetrics{certificate: first.certificate}
	var sources []monitor.Source
	for _, m := range []*fakeSignerMetrics{first, second} {
		source, err := monitor.Open(serve(t, m))
		testkit.Check(t, err)
		sources = append(sources, source)
	}
	s := newMonitorFixture(t, l, func(c *monitor.Config) {
		c.Logs[0].Device = sources[0]
		c.Logs[0].FurtherSigners = sources[1:]
	})
	sign := func(n int64) {
		second.made.Store(first.made.Add(n))
		s.wantQuiet(t)
		s.now += 15 * 60
	}
	sign(4)
	for _, explain := range []func(){
		func() { second.recorded.Add(1) },
		func() { first.repeated.Add(1) },
		func() { second.repeated.Store(first.repeated.Swap(0)) },                      // the first restarts, and the sum stays
		func() { second.extraLines.Store("reprosign_signer_start_time_seconds 7\n") }, // the second restarts, and has one again
	} {
		explain()
		sign(1)
		s.restart(t)
		s.wantQuiet(t)
	}
	sign(1)
	s.wantRaised(t, "1 are unexplained", monitor.DeviceCount)
}
