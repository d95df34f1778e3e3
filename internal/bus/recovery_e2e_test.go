//go:build e2e

package bus_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/admin/natsserver"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EReadersGoOnAfterTheBusHasLostItsStorage(t *testing.T) {
	t.Parallel()
	h, _ := startRestartable(t)
	c := h.Connect(t, one)
	r := h.Connect(t, alpha)
	open := task(t, "open")
	testkit.Background(t, func(ctx context.Context) error {
		return c.KeepStreams(ctx, bus.StreamOptions{Replicas: 1}, func(ctx context.Context, _ time.Duration) error {
			return errors.Join(c.EnsureRebuilder(ctx, alpha.Name), c.PublishTask(ctx, "stable", open))
		})
	})
	tasks := make(chan bus.TaskMessage, 10)
	run(t, func(ctx context.Context) error {
		return r.Tasks(ctx, alpha.Name, 1, func(_ context.Context, m bus.TaskMessage) { tasks <- m })
	})
	b := newVoteCollector(1)
	voted := b.complete
	run(t, func(ctx context.Context) error { return c.Votes(ctx, 1, b.collect) })
	receive(t, tasks)
	h.NATS.Shutdown()
	h.NATS = testkit.Must(natsserver.Start(t.Context(), h.conf, natsserver.Options{Dir: t.TempDir(), Listen: strings.TrimPrefix(h.URL, "nats://")}))
	receive(t, tasks)
	publishVote(t, r, alpha.Name, "built")
	receive(t, voted)
}

func TestE2EAServiceWaitsUntilItIsAddedAndItsMetricSaysSo(t *testing.T) {
	t.Parallel()
	h, restart := startRestartable(t)
	former := testkit.Must(bus.LoadSeed(h.Seeds[alpha])).Public()
	h.conf = strings.Replace(h.conf, former, h.Enrol(t, alpha.Role, alpha.Name), 1)
	registry := prometheus.NewRegistry()
	connected := func() float64 {
		for _, family := range testkit.Must(registry.Gather()) {
			if family.GetName() == "reprosign_bus_connected" {
				return family.GetMetric()[0].GetGauge().GetValue()
			}
		}
		return -1
	}
	config := h.ConnConfig(alpha)
	config.Metrics = registry
	config.Connecting = func(reason error) {
		wantKind(t, reason, bus.KindDenied, "rebuilder alpha is not added yet")
		if got := connected(); got != 0 {
			t.Errorf("the metric is %v while it waits", got)
		}
		restart()
	}
	c, err := bus.Connect(timeoutContext(t), config)
	testkit.Check(t, err)
	defer c.Close()
	if got := connected(); got != 1 {
		t.Errorf("the metric is %v", got)
	}
}
