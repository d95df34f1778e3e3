package sequencer

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/service/metric"
)

// metrics holds the sequencer's Prometheus metrics.
type metrics struct {
	*metric.Set

	size, last, forked     prometheus.Gauge
	exchanges              *prometheus.CounterVec
	up, cosigned, disputes *prometheus.GaugeVec
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "log"}
	return &metrics{
		Set:       set,
		size:      set.Gauge("published_size", "Entries under the newest checkpoint that this process published."),
		last:      set.Gauge("published_seconds", "When this process published it, Unix time. Alarm when old while entries wait."),
		forked:    set.Gauge("forked", "1 while the database does not continue what was signed: nothing is signed. Alarm on 1."),
		exchanges: set.CounterVec("witness_exchanges_total", "Exchanges with witnesses, by how they ended: ok or failed.", "witness", "result"),
		up:        set.GaugeVec("witness_up", "1 if the last exchange with a witness succeeded. Alarm when too few are left for the quorum.", "witness"),
		cosigned:  set.GaugeVec("witness_cosigned_seconds", "When a witness cosigned last, Unix time.", "witness"),
		disputes:  set.GaugeVec("witness_disputes", "1 if a witness says that it cosigned another history. Alarm on 1.", "witness"),
	}
}

// Collectors returns the sequencer's metrics.
func (s *Sequencer) Collectors() []prometheus.Collector { return s.metrics.Collectors() }

// recordDrain records whether err, the result of a round of sequencing, reports a fork.
func (m *metrics) recordDrain(err error) {
	m.forked.Set(gaugeValue(errors.Is(err, coordinator.ErrForked)))
}

func (m *metrics) recordPublished(tree coordinator.Tree) {
	m.size.Set(float64(tree.Size))
	m.last.Set(float64(time.Now().Unix()))
}

// recordExchange records the result of an exchange with w. It ignores an exchange that
// failed because ctx was canceled.
func (m *metrics) recordExchange(ctx context.Context, w *witness, err error) {
	name := w.key.Name()
	if err != nil && errors.Is(context.Cause(ctx), context.Canceled) {
		return
	}
	result := "ok"
	if err != nil {
		result = "failed"
	}
	var c *contradiction
	m.exchanges.WithLabelValues(name, result).Inc()
	m.up.WithLabelValues(name).Set(gaugeValue(err == nil))
	m.disputes.WithLabelValues(name).Set(gaugeValue(errors.As(err, &c)))
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.cosignedAt.IsZero() {
		m.cosigned.WithLabelValues(name).Set(float64(w.cosignedAt))
	}
}

func gaugeValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
