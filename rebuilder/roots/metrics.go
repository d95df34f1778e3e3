package roots

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/service/metric"
)

// metrics reports the store's disk usage, downloads and installation times. newMetrics
// describes each metric.
type metrics struct {
	*metric.Set

	bytes, limit, kept prometheus.Gauge
	fetched, early     prometheus.Counter
	made               prometheus.Observer
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "rebuilder"}
	return &metrics{
		Set:     set,
		bytes:   set.Gauge("packages_bytes", "Size of the stored packages of build environments."),
		limit:   set.Gauge("packages_limit_bytes", "Size limit of the stored packages."),
		kept:    set.Gauge("environments", "Build environments that are installed."),
		fetched: set.Counter("packages_fetched_bytes_total", "Packages downloaded for build environments."),
		early:   set.Counter("packages_dropped_early_total", "Packages removed to free space before their suite's retention time ended. Raise the limit if this grows."),
		made: set.Histogram("environment_seconds", "Time to download and install a build environment.",
			prometheus.ExponentialBuckets(1, 2, 10)),
	}
}

// Collectors returns the store's metrics.
func (s *Store) Collectors() []prometheus.Collector { return s.metrics.Collectors() }
