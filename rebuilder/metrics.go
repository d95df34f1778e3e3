package rebuilder

import "github.com/prometheus/client_golang/prometheus"

// metrics are what an operator of agents alarms on.
type metrics struct {
	tasks, builds, unbuilt, faults, receipts, failures, brought *prometheus.CounterVec

	building                              *prometheus.GaugeVec
	resent, complaints, alarms            prometheus.Counter
	unacknowledged, unheard, read, halted prometheus.Gauge
	duration                              prometheus.Histogram
}

func newMetrics() *metrics {
	opts := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Namespace: "reprosign", Subsystem: "rebuilder", Name: name, Help: help}
	}
	by := func(label, name, help string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts(opts(name, help)), []string{label})
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts(opts(name, help)))
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts(opts(name, help)))
	}
	return &metrics{
		tasks:    by("result", "tasks_total", "Tasks that were not built, by result. Alarm on refused."),
		builds:   by("outcome", "builds_total", "Builds ended, by signed outcome."),
		unbuilt:  by("cause", "builds_without_artifacts_total", "Builds without artifacts, by cause: source and contradiction are faults of the package, the others of this machine. The log names the packages."),
		faults:   by("cause", "faults_total", "Builds that failed because of a fault of this machine, by cause. Alarm when it grows: the log says what to do."),
		receipts: by("kind", "receipts_total", "Statements acknowledged by the coordinator: received or rejected. Alarm on rejected."),
		failures: by("what", "failures_total", "Failed operations that are retried or ignored: subscriptions, receipts, policies, the log, complaints, a key in ssh-agent, the spool, uploads of build files."),
		brought:  by("kind", "files_brought_total", "Files that were uploaded to the coordinators: of differing or failed builds, and for publishers."),

		building: prometheus.NewGaugeVec(prometheus.GaugeOpts(opts("building_since_seconds", "Start time of each running build.")),
			[]string{"release", "source", "version"}),
		resent:         counter("statements_resent_total", "Statements resent because no receipt arrived."),
		unacknowledged: gauge("statements_unacknowledged", "Statements in the spool without receipt. Alarm when it does not fall."),
		complaints:     counter("complaints_total", "Complaints signed: a decision lacks a statement that a receipt calls counted. Alarm on any."),
		unheard:        gauge("complaints_unpublished", "Complaints in the spool that the log does not show. Alarm when it does not fall: publish them yourself."),
		alarms:         counter("log_alarms_total", "Inconsistencies and invalid entries found in the log. Alarm on any."),
		read:           gauge("log_entries_read", "How far the log was read and compared with a checkpoint. Alarm when it stays behind the log's size."),
		halted:         gauge("halted", "1 while the agent builds and signs nothing, since the admins signed a policy that this program cannot read. Alarm on 1."),

		duration: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "reprosign", Subsystem: "rebuilder", Name: "build_seconds", Help: "Duration of builds.",
			Buckets: prometheus.ExponentialBuckets(1, 3, 10),
		}),
	}
}

// Collectors returns the agent's metrics.
func (a *Agent) Collectors() []prometheus.Collector {
	m := a.metrics
	return []prometheus.Collector{m.tasks, m.builds, m.unbuilt, m.building, m.faults, m.receipts, m.failures, m.brought, m.resent, m.unacknowledged, m.duration, m.complaints, m.unheard, m.alarms, m.read, m.halted}
}
