package main

import (
	"maps"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestTheDevicesOwnCountIsAMetricOfEachCertificate(t *testing.T) {
	t.Parallel()
	in := install(t)
	registry := prometheus.NewRegistry()
	registry.MustRegister(in.start(t).counts.Collectors()...)
	want := func(want map[string]float64) {
		t.Helper()
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		got := map[string]float64{}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				got[f.GetName()+" "+m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
			}
		}
		if !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	stable, lapsed := "reprosign_hsm_signatures "+published(t, in.stable).Fingerprint(), "reprosign_hsm_signatures "+published(t, in.lapsed).Fingerprint()
	want(map[string]float64{stable: 2, lapsed: 2})
	write(t, in.path("state/key-signatures.jsonl"), `{"time":"20`) // a crash cut it short
	keyRun(t, "extend", in.stable, "--until", inYears(5))
	want(map[string]float64{stable: 3, lapsed: 2, "reprosign_hsm_recorded_signatures stable": 1})
	in.machine.close()
	want(map[string]float64{"reprosign_hsm_recorded_signatures stable": 1})
}
