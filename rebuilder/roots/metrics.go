package roots

import "github.com/prometheus/client_golang/prometheus"

// metrics say how full the store is, and what it costs.
type metrics struct {
	bytes, limit, kept prometheus.Gauge
	fetched, early     prometheus.Counter
	made               prometheus.Histogram
}

func newMetrics() *metrics {
	opts := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Namespace: "reprosign", Subsystem: "rebuilder", Name: name, Help: help}
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts(opts(name, help)))
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts(opts(name, help)))
	}
	return &metrics{
		bytes:   gauge("packages_bytes", "Size of the stored packages of build environments."),
		limit:   gauge("packages_limit_bytes", "Size limit of the stored packages."),
		kept:    gauge("environments", "Build environments that are installed."),
		fetched: counter("packages_fetched_bytes_total", "Packages downloaded for build environments."),
		early:   counter("packages_dropped_early_total", "Packages removed to free space before their suite's retention time ended. Raise the limit if this grows."),
		made: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "reprosign", Subsystem: "rebuilder", Name: "environment_seconds", Help: "Time to download and install a build environment.",
			Buckets: prometheus.ExponentialBuckets(1, 2, 10),
		}),
	}
}

// Collectors returns the store's metrics.
func (s *Store) Collectors() []prometheus.Collector {
	m := s.metrics
	return []prometheus.Collector{m.bytes, m.limit, m.kept, m.fetched, m.early, m.made}
}
