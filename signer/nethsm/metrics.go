package nethsm

import (
	"errors"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/service/metric"
	"github.com/reprosign/reprosign/signer/key"
)

// metrics are the metrics of one client. They are always collected; [Device.Collectors]
// exposes them for registration.
type metrics struct {
	*metric.Set

	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	retries  prometheus.Counter
	ready    prometheus.Gauge
}

// The status labels of requests that got no response. They are distinct because the device
// cannot have counted a signature for a request that was never sent.
const (
	noStatus = "none"
	unsent   = "unsent"
)

func newMetrics(host string) *metrics {
	set := &metric.Set{Subsystem: "hsm", Labels: prometheus.Labels{"device": host}}
	return &metrics{
		Set:      set,
		requests: set.CounterVec("requests_total", "Requests to the hardware security module, by request and HTTP status; none for no answer, unsent for no connection.", "request", "status"),
		seconds: set.HistogramVec("request_seconds", "Time the hardware security module took to answer, without the time in the queue.",
			prometheus.ExponentialBuckets(0.001, 2, 16), "request"), // 1 ms to 33 s
		retries: set.Counter("retries_total", "Requests retried because there was no answer."),
		ready:   set.Gauge("ready", "0 if the hardware security module was last found unavailable, not operational, or refusing the credentials. Alarm on 0."),
	}
}

// observe counts and times one attempt at a request. resp is nil if the attempt failed with
// err.
func (m *metrics) observe(request string, resp *response, err error, took time.Duration) {
	status := noStatus
	var network *networkError
	switch {
	case resp != nil:
		status = strconv.Itoa(resp.status)
	case errors.As(err, &network) && network.failedToConnect():
		status = unsent
	}
	m.requests.WithLabelValues(request, status).Inc()
	m.seconds.WithLabelValues(request).Observe(took.Seconds())
}

// updateReady sets the ready gauge from err, the result of an authenticated request.
func (m *metrics) updateReady(err error) {
	switch {
	case err == nil:
		m.ready.Set(1)
	case errors.Is(err, key.ErrUnavailable), errors.Is(err, key.ErrLocked), errors.Is(err, key.ErrUnauthorized):
		m.ready.Set(0)
	}
}
