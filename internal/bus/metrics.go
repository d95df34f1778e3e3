package bus

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/service/metric"
)

// metrics holds the Prometheus metrics of one connection. Messages are counted by topic,
// the first token of the subject, such as task, vote or api.
type metrics struct {
	*metric.Set

	messages     *prometheus.CounterVec // direction, topic
	bytes        *prometheus.CounterVec // direction, topic
	redeliveries *prometheus.CounterVec // topic
	violations   prometheus.Counter
	reconnects   prometheus.Counter
	slow         prometheus.Counter
	connected    prometheus.Gauge
}

const (
	sent     = "sent"
	received = "received"
)

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "bus"}
	return &metrics{
		Set:          set,
		messages:     set.CounterVec("messages_total", "Messages on the bus, by direction and topic.", "direction", "topic"),
		bytes:        set.CounterVec("bytes_total", "Payload bytes on the bus, by direction and topic.", "direction", "topic"),
		redeliveries: set.CounterVec("redeliveries_total", "Messages that JetStream delivered again, by topic.", "topic"),
		violations:   set.Counter("permission_violations_total", "Subjects that the NATS server refused to this party."),
		reconnects:   set.Counter("reconnects_total", "Connections to NATS that were restored."),
		slow:         set.Counter("slow_consumer_total", "Times that messages were dropped because this process read too slowly."),
		connected:    set.Gauge("connected", "1 while a NATS server admits this party and answers."),
	}
}

func (m *metrics) count(direction, subject string, size int) {
	m.messages.WithLabelValues(direction, topic(subject)).Inc()
	m.bytes.WithLabelValues(direction, topic(subject)).Add(float64(size))
}

// Collectors returns the connection's metrics for registration.
func (c *Conn) Collectors() []prometheus.Collector { return c.metrics.Collectors() }
