package monitor

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/service/metric"
)

// metrics holds the monitor's Prometheus metrics. Operators can alert on them instead of
// using a webhook.
type metrics struct {
	*metric.Set

	alarms                                                       *prometheus.CounterVec
	standing                                                     *prometheus.GaugeVec
	size, read, pending, lastResponse, policySerial, undelivered *prometheus.GaugeVec
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "monitor"}
	return &metrics{
		Set:          set,
		alarms:       set.CounterVec("alarms_total", "Alarms raised, by log and kind. Alert on any.", "log", "kind"),
		standing:     set.GaugeVec("alarms_standing", "Active alarms, by log and kind.", "log", "kind"),
		size:         set.GaugeVec("log_size", "Size of the newest checkpoint that is consistent with all earlier ones.", "log"),
		read:         set.GaugeVec("entries_read", "Entries that were read and checked. Alert if it stays below log_size.", "log"),
		pending:      set.GaugeVec("decisions_pending", "Decisions not re-evaluated yet, because their evidence is not public.", "log"),
		lastResponse: set.GaugeVec("last_answer_seconds", "Time of the log's last response, Unix time.", "log"),
		policySerial: set.GaugeVec("policy_serial", "Serial of the newest policy in the log.", "log"),
		undelivered:  set.GaugeVec("alarms_untold", "Alarms not delivered to the webhook yet.", "log"),
	}
}

// Collectors returns the monitor's metrics.
func (m *Monitor) Collectors() []prometheus.Collector { return m.metrics.Collectors() }
