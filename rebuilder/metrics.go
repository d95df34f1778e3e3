package rebuilder

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/service/metric"
)

// metrics holds the agent's Prometheus metrics.
type metrics struct {
	*metric.Set

	tasks, builds, unbuilt, faults, receipts, failures, filesUploaded *prometheus.CounterVec

	building                                            *prometheus.GaugeVec
	resent, complaints, alarms                          prometheus.Counter
	unacknowledged, unpublishedComplaints, read, halted prometheus.Gauge
	duration                                            prometheus.Observer
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "rebuilder"}
	return &metrics{
		Set:    set,
		tasks:  set.CounterVec("tasks_total", "Tasks that were not built, by result: refused, dropped or reused. Alarm on refused.", "result"),
		builds: set.CounterVec("builds_total", "Builds ended, by signed outcome.", "outcome"),
		unbuilt: set.CounterVec("builds_without_artifacts_total",
			"Builds without artifacts, by cause: source and contradiction are faults of the package, the others of this machine. The log names the packages.", "cause"),
		faults:   set.CounterVec("faults_total", "Builds that failed because of a fault of this machine, by cause. Alarm when it grows: the log says what to do.", "cause"),
		receipts: set.CounterVec("receipts_total", "Statements acknowledged by the coordinator: received or rejected. Alarm on rejected.", "kind"),
		failures: set.CounterVec("failures_total",
			"Failed operations that are retried or ignored: subscriptions, receipts, policies, the log, complaints, a key in ssh-agent, the spool, uploads of build files.", "what"),
		filesUploaded:         set.CounterVec("files_brought_total", "Files that were uploaded to the coordinators: of differing or failed builds, and for publishers.", "kind"),
		building:              set.GaugeVec("building_since_seconds", "Start time of each running build.", "release", "source", "version"),
		resent:                set.Counter("statements_resent_total", "Statements resent because no receipt arrived."),
		unacknowledged:        set.Gauge("statements_unacknowledged", "Statements in the spool without receipt. Alarm when it does not fall."),
		complaints:            set.Counter("complaints_total", "Complaints signed: a decision lacks a statement that a receipt calls counted. Alarm on any."),
		unpublishedComplaints: set.Gauge("complaints_unpublished", "Complaints in the spool that the log does not show. Alarm when it does not fall: publish them yourself."),
		alarms:                set.Counter("log_alarms_total", "Inconsistencies and invalid entries found in the log. Alarm on any."),
		read:                  set.Gauge("log_entries_read", "How far the log was read and compared with a checkpoint. Alarm when it stays behind the log's size."),
		halted:                set.Gauge("halted", "1 while the rebuilder builds and signs nothing, since the admins signed a policy that this program cannot read. Alarm on 1."),
		duration: set.Histogram("build_seconds", "Duration of builds.",
			prometheus.ExponentialBuckets(1, 3, 10)),
	}
}

// Collectors returns the agent's metrics.
func (a *Agent) Collectors() []prometheus.Collector { return a.metrics.Collectors() }
