// Package metric declares the Prometheus metrics of a component.
package metric

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"
)

// Set creates metrics named reprosign_SUBSYSTEM_NAME, and collects them for registration.
type Set struct {
	Subsystem string
	Labels    prometheus.Labels // of every metric; may be nil

	all []prometheus.Collector
}

// Collectors returns all metrics of the set.
func (s *Set) Collectors() []prometheus.Collector { return slices.Clone(s.all) }

// Counter adds a counter.
func (s *Set) Counter(name, help string) prometheus.Counter {
	return add(s, prometheus.NewCounter(prometheus.CounterOpts(s.opts(name, help))))
}

// CounterVec adds a counter with labels.
func (s *Set) CounterVec(name, help string, labels ...string) *prometheus.CounterVec {
	return add(s, prometheus.NewCounterVec(prometheus.CounterOpts(s.opts(name, help)), labels))
}

// Gauge adds a gauge.
func (s *Set) Gauge(name, help string) prometheus.Gauge {
	return add(s, prometheus.NewGauge(prometheus.GaugeOpts(s.opts(name, help))))
}

// GaugeVec adds a gauge with labels.
func (s *Set) GaugeVec(name, help string, labels ...string) *prometheus.GaugeVec {
	return add(s, prometheus.NewGaugeVec(prometheus.GaugeOpts(s.opts(name, help)), labels))
}

// HistogramVec adds a histogram with labels.
func (s *Set) HistogramVec(name, help string, buckets []float64, labels ...string) *prometheus.HistogramVec {
	o := s.opts(name, help)
	return add(s, prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: o.Name, Help: o.Help, ConstLabels: o.ConstLabels, Buckets: buckets}, labels))
}

// Histogram adds a histogram.
func (s *Set) Histogram(name, help string, buckets []float64) prometheus.Observer {
	return s.HistogramVec(name, help, buckets).WithLabelValues()
}

func (s *Set) opts(name, help string) prometheus.Opts {
	return prometheus.Opts{Name: prometheus.BuildFQName("reprosign", s.Subsystem, name), Help: help, ConstLabels: s.Labels}
}

func add[C prometheus.Collector](s *Set, c C) C {
	s.all = append(s.all, c)
	return c
}
