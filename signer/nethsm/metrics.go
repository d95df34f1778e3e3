package nethsm

import (
	"errors"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/signer/key"
)

// metrics are counted for every device and registered by whoever wants them.
type metrics struct {
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	retries  prometheus.Counter
	ready    prometheus.Gauge
}

// Status labels of requests without an answer. One that found no connection is no
// signature that the device may have counted.
const (
	noStatus = "none"
	unsent   = "unsent"
)

func newMetrics(host string) *metrics {
	labels := prometheus.Labels{"device": host}
	return &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "reprosign_hsm_requests_total", ConstLabels: labels,
			Help: "Requests to the hardware security module, by request and HTTP status; none for no answer, unsent for no connection.",
		}, []string{"request", "status"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "reprosign_hsm_request_seconds", ConstLabels: labels,
			Help:    "Time the hardware security module took to answer, without the time in the queue.",
			Buckets: prometheus.ExponentialBuckets(0.001, 2, 16), // 1 ms to 33 s
		}, []string{"request"}),
		retries: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "reprosign_hsm_retries_total", ConstLabels: labels,
			Help: "Requests retried because there was no answer.",
		}),
		ready: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "reprosign_hsm_ready", ConstLabels: labels,
			Help: "0 if the hardware security module was last found unavailable, not operational, or refusing the credentials. Alarm on 0.",
		}),
	}
}

func (m *metrics) observe(request string, a *answer, err error, took time.Duration) {
	status := noStatus
	var network *networkError
	switch {
	case a != nil:
		status = strconv.Itoa(a.status)
	case errors.As(err, &network) && network.unsent():
		status = unsent
	}
	m.requests.WithLabelValues(request, status).Inc()
	m.seconds.WithLabelValues(request).Observe(took.Seconds())
}

// judge takes the outcome of a request with credentials.
func (m *metrics) judge(err error) {
	switch {
	case err == nil:
		m.ready.Set(1)
	case errors.Is(err, key.ErrUnavailable), errors.Is(err, key.ErrLocked), errors.Is(err, key.ErrUnauthorized):
		m.ready.Set(0)
	}
}

func (m *metrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.requests, m.seconds, m.retries, m.ready}
}
