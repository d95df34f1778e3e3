package anchor

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/service/metric"
)

// metrics holds the Prometheus metrics of an [Anchorer], which adds decisions to a second
// transparency log. An anchor is that log's proof for one decision.
type metrics struct {
	*metric.Set

	anchored prometheus.Counter
	failures *prometheus.CounterVec
	waiting  prometheus.Gauge
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "anchor"}
	return &metrics{
		Set:      set,
		anchored: set.Counter("decisions_total", "Decisions added to the other log."),
		failures: set.CounterVec("failures_total", "Failed attempts, by kind. Raise an alarm if untrusted is not 0, or if unavailable or refused grows.", "kind"),
		waiting:  set.Gauge("waiting", "Logged decisions without an anchor. Raise an alarm if it does not fall."),
	}
}
