package webhook

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/service/metric"
)

// metrics holds the Prometheus metrics of webhooks. delivered and failures are labeled with
// the receiver's host.
type metrics struct {
	*metric.Set

	delivered *prometheus.CounterVec
	failures  *prometheus.CounterVec
	lost      prometheus.Counter
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "webhook"}
	return &metrics{
		Set:       set,
		delivered: set.CounterVec("delivered_total", "Webhook notifications delivered.", "host"),
		failures:  set.CounterVec("failures_total", "Failed deliveries of webhook notifications; each is retried. Alarm when it keeps growing.", "host"),
		lost:      set.Counter("lost_total", "Webhook notifications dropped after three days of retries. Alarm on any."),
	}
}
