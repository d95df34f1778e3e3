package main

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/signingkey"
	"github.com/reprosign/reprosign/signer/key"
)

// countTime bounds the device's answer to one look at the metrics.
const countTime = 5 * time.Second

// deviceCounts is a metric: how often each certificate's key was used, by the
// device's own count. `reprosign log monitor` compares it with the log and the recorded signatures
// (docs/design/invariants.md, 11). The device is asked each time the metrics are read. If
// it does not answer, the count is left out.
type deviceCounts struct {
	ctx            context.Context // ends with the program; collecting has none of its own
	device         key.Device
	state          signingkey.State
	log            *slog.Logger
	made, recorded *prometheus.Desc

	mu  sync.Mutex
	ids map[string]string // of keys in the device, by certificate
}

func newDeviceCounts(ctx context.Context, device key.Device, state signingkey.State, log *slog.Logger) *deviceCounts {
	return &deviceCounts{
		ctx: ctx, device: device, state: state, ids: map[string]string{}, log: log,
		made: prometheus.NewDesc("reprosign_hsm_signatures",
			"Signatures by the device's own count, by certificate. The log and recorded attempts explain all of them.", []string{"certificate", "key"}, nil),
		recorded: prometheus.NewDesc("reprosign_hsm_recorded_signatures",
			"Signatures that commands have recorded because they are not in the log, such as extensions of certificates, by key.", []string{"key"}, nil),
	}
}

// keyOf returns the id of a certificate's key, or "" if it is not counted.
func (d *deviceCounts) keyOf(fingerprint string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.ids[fingerprint]
}

// add counts the signatures of one more certificate.
func (d *deviceCounts) add(fingerprint, id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ids[fingerprint] = id
}

// Collectors returns the counts.
func (d *deviceCounts) Collectors() []prometheus.Collector { return []prometheus.Collector{d} }

// Describe implements prometheus.Collector.
func (d *deviceCounts) Describe(descs chan<- *prometheus.Desc) {
	descs <- d.made
	descs <- d.recorded
}

// Collect implements prometheus.Collector.
func (d *deviceCounts) Collect(metrics chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(d.ctx, countTime)
	defer cancel()
	d.mu.Lock()
	ids := maps.Clone(d.ids)
	d.mu.Unlock()
	var counted []prometheus.Metric
	for certificate, id := range ids {
		n, err := d.device.Signatures(ctx, id)
		if err != nil {
			d.log.WarnContext(ctx, "reading the device's signature count failed", slog.String("certificate", certificate), slog.Any("reason", err))
			continue
		}
		counted = append(counted, prometheus.MustNewConstMetric(d.made, prometheus.GaugeValue, float64(n), certificate, id))
	}
	// Read after the counts, because a signature is recorded before it is made. Counts without
	// the record would look like secret signatures.
	recorded, err := d.state.Recorded()
	if err != nil {
		d.log.WarnContext(ctx, "reading the recorded signatures failed", slog.Any("reason", err))
		return
	}
	for id, n := range recorded {
		metrics <- prometheus.MustNewConstMetric(d.recorded, prometheus.GaugeValue, float64(n), id)
	}
	for _, m := range counted {
		metrics <- m
	}
}
