package signerd

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

func TestTheDevicesOwnCountIsAMetricOfEachCertificate(t *testing.T) {
	t.Parallel()
	in := install(t)
	registry := prometheus.NewRegistry()
	registry.MustRegister(in.start(t).counts.Collectors()...)
	want := func(want map[string]float64) {
		t.Helper()
		families, err := registry.Gather()
		testkit.Check(t, err)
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
	stable, lapsed := "reprosign_hsm_signatures "+signertest.Certificate(in.Stable).Fingerprint(), "reprosign_hsm_signatures "+signertest.Certificate(in.Lapsed).Fingerprint()
	want(map[string]float64{stable: 2, lapsed: 2})
	signertest.Write(t, in.Path("state/key-signatures.jsonl"), `{"time":"20`) // a crash cut it short
	in.extend(t)
	want(map[string]float64{stable: 3, lapsed: 2, "reprosign_hsm_recorded_signatures stable": 1})
	in.machine.Close()
	unread := strings.NewReplacer("_signatures", "_count_unread").Replace
	want(map[string]float64{unread(stable): 1, unread(lapsed): 1, "reprosign_hsm_recorded_signatures stable": 1})
}

// gather returns a function that returns the values of metrics, by their name and last label.
func gather(t *testing.T, counts *deviceCounts) func() map[string]float64 {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(counts)
	return func() map[string]float64 {
		t.Helper()
		families, err := registry.Gather()
		testkit.Check(t, err)
		values := map[string]float64{}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				name := strings.TrimPrefix(f.GetName(), "reprosign_hsm_")
				if labels := m.GetLabel(); len(labels) > 0 {
					name += " " + labels[len(labels)-1].GetValue()
				}
				values[name] = m.GetGauge().GetValue()
			}
		}
		return values
	}
}

// answering is a device that answers the question for a count with a function.
type answering struct {
	key.Device

	answer func() (uint64, error)
}

func (d answering) Signatures(context.Context, string) (uint64, error) { return d.answer() }

func TestADeviceWithoutACountIsAMetricAlsoWhileItIsUnplugged(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	answer := key.ErrNoCount
	device := answering{answer: func() (uint64, error) { return 0, answer }}
	counts := newDeviceCounts(t.Context(), device, signingkey.State(t.TempDir()), nil, slog.New(slog.NewTextHandler(&log, nil)))
	counts.add("A", "stable")
	values := gather(t, counts)
	for _, answer = range []error{key.ErrNoCount, key.ErrUnavailable} {
		if got := values(); !maps.Equal(got, map[string]float64{"uncounted stable": 1}) || log.Len() > 0 {
			t.Errorf("%v: got %v and the log %q", answer, got, &log)
		}
	}
}

func TestTheStepsOfARestoreAreMetrics(t *testing.T) {
	t.Parallel()
	state, now, leaf := signingkey.State(t.TempDir()), time.Unix(1000, 0), attest.SHA256([]byte("entry"))
	meanwhile, replaced := func() error { return nil }, false
	device := answering{answer: func() (uint64, error) { return 9, meanwhile() }}
	counts := newDeviceCounts(t.Context(), device, state, func() bool { return replaced }, slog.New(slog.DiscardHandler))
	counts.add("A", "stable")
	values := gather(t, counts)
	expected := map[string]float64{"signatures stable": 9}
	expect := func(step string, err error) {
		t.Helper()
		if diff := cmp.Diff(expected, values()); diff != "" || err != nil {
			t.Errorf("%s: %v (-expected +got):\n%s", step, err, diff)
		}
	}
	begin := func() error { return state.BeginRestore(now, 12, leaf) }
	finish := func() error { return state.FinishRestore(map[string]uint64{"stable": 7}, now) }

	expect("finished without a start", finish())
	expect("refused", errors.Join(begin(), state.AbandonRestore(now)))
	expected["restore_begun_seconds"] = 1000
	expect("begun", begin())
	expect("interrupted, then refused", errors.Join(begin(), state.AbandonRestore(now)))

	expected = map[string]float64{
		"signatures stable": 9, "recorded_signatures stable": 2, "restore_finished_seconds": 1000,
		"restore_signatures stable": 7, "restore_recorded_signatures stable": 1, "restore_log_entries " + leaf.String(): 12,
	}
	expect("finished", errors.Join(state.Record("stable", "test", now), finish(), state.Record("stable", "test", now)))
	expect("finished twice", finish())

	replaced, expected["restore_begun_seconds"] = true, 1000
	expect("to another address, and the signer is not restarted yet", nil)

	meanwhile, replaced = func() error { return errors.Join(begin(), finish()) }, false
	expected["restore_begun_seconds"], expected["restore_finished_seconds"], expected["restore_recorded_signatures stable"] = 1001, 1001, 2
	expect("another one in the same second, while the old device answers", nil)
}

func TestADeviceWithoutACountIsAMetricBeforeItHasEverAnswered(t *testing.T) {
	t.Parallel()
	in := install(t)
	device := answering{answer: func() (uint64, error) { return 0, key.ErrUnavailable }}
	counts := newDeviceCounts(t.Context(), device, signingkey.State(t.TempDir()), nil, slog.New(slog.DiscardHandler))
	counts.markUncounted(signingkey.Uses{OpenPGP: []signingkey.Key{{File: in.Stable, ID: "stable"}, {File: in.Path("absent"), ID: "retired"}}})
	if got := gather(t, counts)(); !maps.Equal(got, map[string]float64{"uncounted stable": 1}) {
		t.Errorf("got %v, expected that stable has no count", got)
	}
}

// mixed is a device whose keys have the count 7, or an error.
type mixed struct {
	key.Device

	errs map[string]error // by id
}

func (d mixed) Signatures(_ context.Context, id string) (uint64, error) { return 7, d.errs[id] }

func TestAKeyWithoutACountDoesNotHideThatOfACard(t *testing.T) {
	t.Parallel()
	device := mixed{errs: map[string]error{"file": key.ErrNoCount}}
	counts := newDeviceCounts(t.Context(), device, signingkey.State(t.TempDir()), nil, slog.New(slog.DiscardHandler))
	counts.add("A", "file")
	counts.add("B", "card")
	values := gather(t, counts)
	expect := func(expected map[string]float64) {
		t.Helper()
		if got := values(); !maps.Equal(got, expected) {
			t.Errorf("with %v: got %v, expected %v", device.errs, got, expected)
		}
	}
	expect(map[string]float64{"uncounted file": 1, "signatures card": 7})
	device.errs["card"] = key.ErrUnavailable
	expect(map[string]float64{"uncounted file": 1, "count_unread card": 1})
	clear(device.errs) // the other key has moved to a card too
	expect(map[string]float64{"signatures file": 7, "signatures card": 7})
}
