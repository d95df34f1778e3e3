package coordinator

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/service/metric"
)

// metrics holds the coordinator's Prometheus metrics.
type metrics struct {
	*metric.Set

	opened, decided, signed, withdrawn, equivocations, entriesRead prometheus.Counter
	votes, rejected, undecided, unsigned, failures, complaints     *prometheus.CounterVec
	approved                                                       *prometheus.CounterVec
	policyExpires                                                  prometheus.Gauge
}

// Values of the label "verdict" of the metric for complaints.
const (
	complaintTaken   = "taken"
	complaintRefused = "refused"
)

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "coordinator"}
	return &metrics{
		Set:           set,
		opened:        set.Counter("releases_opened_total", "Releases opened; each attempt counts."),
		decided:       set.Counter("decisions_total", "Decisions stored."),
		signed:        set.Counter("jobs_signed_total", "Signing jobs finished."),
		withdrawn:     set.Counter("withdrawals_total", "Withdrawals accepted."),
		equivocations: set.Counter("equivocations_total", "Proofs that an operator voted for two artifact sets. Alarm on any."),
		entriesRead:   set.Counter("log_entries_read_total", "Log entries sent to readers on the bus."),
		votes:         set.CounterVec("statements_total", "Verified rebuild statements, by what the store did with them.", "disposition"),
		rejected:      set.CounterVec("rejections_total", "Messages rejected, by code.", "code"),
		undecided:     set.CounterVec("decisions_refused_total", "Closed releases that the signer did not decide, by kind. Alarm on denied.", "kind"),
		unsigned:      set.CounterVec("signing_failures_total", "Signing jobs postponed for a retry, by kind. Alarm on denied and on a growing unavailable.", "kind"),
		complaints:    set.CounterVec("complaints_total", "Complaints of rebuilders that a decision lacks a counted statement, accepted or refused. Alarm on any.", "verdict"),
		approved:      set.CounterVec("approvals_total", "Accepted approvals of files and tags that were signed, or refused afterwards.", "result"),
		failures:      set.CounterVec("loop_failures_total", "Failed rounds of work, by loop. Alarm when growing.", "topic"),
		policyExpires: prometheus.NewGauge(prometheus.GaugeOpts{
			Namespace: "reprosign", Name: "policy_expires_seconds", Help: "When the newest policy expires, Unix time. Nothing is signed afterwards.",
		}),
	}
}

// Collectors returns the coordinator's metrics.
func (c *Coordinator) Collectors() []prometheus.Collector {
	return append(c.metrics.Collectors(), c.metrics.policyExpires)
}
