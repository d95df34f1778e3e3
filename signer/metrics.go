package signer

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/service/metric"
)

// metrics counts the signer's decisions, refusals and signatures, for operators' alerts and
// for monitors.
type metrics struct {
	*metric.Set

	decisions prometheus.Counter
	refused   *prometheus.CounterVec
	// asked counts the signatures requested from the device, and signatures those that it
	// made and that verified.
	asked      prometheus.Counter
	signatures prometheus.Counter
	// repeated counts signatures that were discarded or may have been made twice. They can
	// explain why the device's count exceeds the log's.
	repeated prometheus.Counter
	failed   prometheus.Counter
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "signer"}
	set.Gauge("start_time_seconds", "When this process began to count, Unix time.").Set(float64(time.Now().Unix()))
	return &metrics{
		Set:        set,
		decisions:  set.Counter("decisions_total", "Decisions sealed."),
		refused:    set.CounterVec("refusals_total", "Requests refused, by step and kind. Denied ones mean that the coordinator asked for what it may not have.", "step", "kind"),
		asked:      set.Counter("signatures_asked_total", "Signatures that the device was asked for; its own count may not grow faster."),
		signatures: set.Counter("signatures_total", "Signatures that the device made and that verified."),
		repeated: set.Counter("signatures_repeated_total",
			"Signatures that another signer, or an earlier process of this one, may have had made too, or that were stopped while the device made them: the log does not show them."),
		failed: set.Counter("signing_failures_total", "Releases, indexes and approvals that could not be signed because the device failed."),
	}
}

// Collectors returns the signer's metrics.
func (s *Signer) Collectors() []prometheus.Collector { return s.metrics.Collectors() }
