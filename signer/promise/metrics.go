package promise

import "github.com/prometheus/client_golang/prometheus"

// newCount returns the gauge of the number of promises, the signer's records of which
// decision each signature names. Operators alert on a decrease.
func newCount() prometheus.Gauge {
	return prometheus.NewGauge(prometheus.GaugeOpts{
		Namespace: "reprosign", Subsystem: "signer", Name: "promises",
		Help: "Promises of which decision a signature names. Alarm if it falls: the file was lost, or an old copy put back.",
	})
}

// Collectors returns the book's metrics for registration.
func (b *Book) Collectors() []prometheus.Collector { return []prometheus.Collector{b.count} }
