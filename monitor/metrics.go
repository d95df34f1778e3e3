package monitor

import (
	"github.com/prometheus/client_golang/prometheus"
)

// metrics are what an operator of the monitor alarms on, where no webhook does.
type metrics struct {
	alarms                                                       *prometheus.CounterVec
	standing                                                     *prometheus.GaugeVec
	size, read, pending, lastResponse, policySerial, undelivered *prometheus.GaugeVec
}

func newMetrics() *metrics {
	opts := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Namespace: "reprosign", Subsystem: "monitor", Name: name, Help: help}
	}
	gauge := func(name, help string) *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(prometheus.GaugeOpts(opts(name, help)), []string{"log"})
	}
	return &metrics{
		alarms: prometheus.NewCounterVec(prometheus.CounterOpts(opts("alarms_total", "Alarms raised, by log and kind. Alert on any.")), []string{"log", "kind"}),
		standing: prometheus.NewGaugeVec(prometheus.GaugeOpts(opts("alarms_standing",
			"Active alarms, by log and kind.")), []string{"log", "kind"}),
		size:         gauge("log_size", "Size of the newest checkpoint that is consistent with all earlier ones."),
		read:         gauge("entries_read", "Entries that were read and checked. Alert if it stays below log_size."),
		pending:      gauge("decisions_pending", "Decisions not re-evaluated yet, because their evidence is not public."),
		lastResponse: gauge("last_answer_seconds", "Time of the log's last response, Unix time."),
		policySerial: gauge("policy_serial", "Serial of the newest policy in the log."),
		undelivered:  gauge("alarms_untold", "Alarms not delivered to the webhook yet."),
	}
}

// Collectors returns the monitor's metrics.
func (m *Monitor) Collectors() []prometheus.Collector {
	x := m.metrics
	return []prometheus.Collector{x.alarms, x.standing, x.size, x.read, x.pending, x.lastResponse, x.policySerial, x.undelivered}
}
