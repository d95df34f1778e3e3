package webhook

import "github.com/prometheus/client_golang/prometheus"

// metrics are what an operator who has webhooks alarms on, by the receiver's host.
type metrics struct {
	delivered *prometheus.CounterVec
	failures  *prometheus.CounterVec
	lost      prometheus.Counter
}

func newMetrics() *metrics {
	const namespace, subsystem = "reprosign", "webhook"
	return &metrics{
		delivered: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: namespace, Subsystem: subsystem, Name: "delivered_total", Help: "Webhook notifications delivered.",
		}, []string{"host"}),
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: namespace, Subsystem: subsystem, Name: "failures_total", Help: "Failed deliveries of webhook notifications; each is retried. Alarm when it keeps growing.",
		}, []string{"host"}),
		lost: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: namespace, Subsystem: subsystem, Name: "lost_total", Help: "Webhook notifications dropped after three days of retries. Alarm on any.",
		}),
	}
}

func (m *metrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.delivered, m.failures, m.lost}
}
