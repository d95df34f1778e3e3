package main

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
)

// countTime bounds the device's answer to one look at the metrics.
const countTime = 5 * time.Second

// deviceCounts is a metric: how often each certificate's key was used, by the
// device's own count. `reprosign log monitor` compares it with the log
// (docs/design/invariants.md, 11). The device is asked each time the metrics are read. If
// it does not answer, the count is left out.
type deviceCounts struct {
	ctx    context.Context // ends with the program; collecting has none of its own
	device key.Device
	log    *slog.Logger
	desc   *prometheus.Desc

	mu  sync.Mutex
	ids map[string]string // of keys in the device, by certificate
}

func newDeviceCounts(ctx context.Context, device key.Device, opened []signer.Certificate, configured []certificate, log *slog.Logger) *deviceCounts {
	d := &deviceCounts{ctx: ctx, device: device, ids: map[string]string{}, log: log, desc: prometheus.NewDesc("reprosign_hsm_signatures",
		"Signatures by the device's own count, by certificate. The log and recorded attempts explain all of them.", []string{"certificate", "key"}, nil)}
	for i, c := range opened {
		d.ids[c.Certificate.Fingerprint()] = configured[i].Key
	}
	return d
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
func (d *deviceCounts) Describe(descs chan<- *prometheus.Desc) { descs <- d.desc }

// Collect implements prometheus.Collector.
func (d *deviceCounts) Collect(metrics chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(d.ctx, countTime)
	defer cancel()
	d.mu.Lock()
	ids := maps.Clone(d.ids)
	d.mu.Unlock()
	for certificate, id := range ids {
		n, err := d.device.Signatures(ctx, id)
		if err != nil {
			d.log.WarnContext(ctx, "reading the device's signature count failed", slog.String("certificate", certificate), slog.Any("reason", err))
			continue
		}
		metrics <- prometheus.MustNewConstMetric(d.desc, prometheus.GaugeValue, float64(n), certificate, id)
	}
}
