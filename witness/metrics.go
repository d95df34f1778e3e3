package witness

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/service/metric"
)

// metrics counts the witness's requests and possible forks, and shows the last cosigned
// checkpoint of each log.
type metrics struct {
	*metric.Set

	requests, contradictions *prometheus.CounterVec
	size, last               *prometheus.GaugeVec
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "witness"}
	return &metrics{
		Set:      set,
		requests: set.CounterVec("requests_total", "Requests to cosign, by status. Alert on any 500.", "status"),
		contradictions: set.CounterVec("contradictions_total",
			"Checkpoints signed by the log without a valid consistency proof from the last cosigned one, by log. Alert on any: it may be a fork.", "origin"),
		size: set.GaugeVec("log_size", "Entries of the largest tree that was cosigned, by log.", "origin"),
		last: set.GaugeVec("last_cosignature_seconds", "Time of the last cosignature, by log, Unix time; 0 if never.", "origin"),
	}
}

// update sets the gauges of l from its last cosigned checkpoint.
func (m *metrics) update(l *logState) {
	m.size.WithLabelValues(l.origin).Set(float64(l.last.Size))
	m.last.WithLabelValues(l.origin).Set(float64(l.at))
}

// Collectors returns the witness's metrics.
func (w *Witness) Collectors() []prometheus.Collector { return w.metrics.Collectors() }
