package ledger

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/service/metric"
)

// metrics reports the ledger's progress and halts, for operators' alerts.
type metrics struct {
	*metric.Set

	size, seen    prometheus.Gauge
	halted        *prometheus.GaugeVec
	entries       prometheus.Counter
	problems      *prometheus.CounterVec
	interruptions prometheus.Counter
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "signer"}
	m := &metrics{
		Set:           set,
		size:          set.Gauge("log_size", "Entries of the evidence log that the signer has verified."),
		seen:          set.Gauge("log_witnessed_seconds", "When the log's witnesses saw the newest verified checkpoint, Unix time; 0 without witnesses."),
		halted:        set.GaugeVec("log_halted", "1 while the signer decides and signs nothing because of the log, by reason. Alarm on any; on forked at once.", "reason"),
		entries:       set.Counter("log_entries_total", "Log entries read."),
		problems:      set.CounterVec("log_problems_total", "Log entries that violate the log's rules, by kind. Alarm on any.", "kind"),
		interruptions: set.Counter("log_interruptions_total", "Times that reading the log failed."),
	}
	for reason := range haltReasons {
		m.halted.WithLabelValues(reason).Set(0)
	}
	return m
}

// haltReasons maps each label value of the halted gauge to its error.
var haltReasons = map[string]error{
	"forked": ErrForked, "shrunk": ErrShrunk, "missing-body": ErrMissingBody, "old-policy": ErrOldPolicy,
	"unwitnessed": ErrUnwitnessed, "bad-checkpoint": ErrBadCheckpoint, "unreadable-policy": ErrUnreadablePolicy,
	"next-log": ErrNextLog, "other-chain": policy.ErrOtherChain, "pinned-policy-missing": translog.ErrPinNotLogged,
}

// setHalted sets the halted gauge to 1 for each reason that err matches, and to 0 for the
// others.
func (m *metrics) setHalted(err error) {
	for reason, reasonErr := range haltReasons {
		value := 0.0
		if errors.Is(err, reasonErr) {
			value = 1
		}
		m.halted.WithLabelValues(reason).Set(value)
	}
}

// Collectors returns the ledger's metrics for registration.
func (l *Ledger) Collectors() []prometheus.Collector { return l.metrics.Collectors() }
