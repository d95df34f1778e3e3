package signerd

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/signer/key"
)

// countTimeout limits how long one scrape of the metrics waits for the device.
const countTimeout = 5 * time.Second

// The metrics of [deviceCounts]. Monitors of all versions read them by these names.
var (
	madeMetric = prometheus.NewDesc("reprosign_hsm_signatures",
		"Signatures by the device's own count, by certificate. The log and recorded attempts explain all of them.", []string{"certificate", "key"}, nil)
	uncountedMetric = prometheus.NewDesc("reprosign_hsm_uncounted",
		"1 for each certificate whose device does not count signatures.", []string{"certificate", "key"}, nil)
	unreadMetric = prometheus.NewDesc("reprosign_hsm_count_unread",
		"1 for each certificate whose count the device did not give just now.", []string{"certificate", "key"}, nil)
	recordedMetric = prometheus.NewDesc("reprosign_hsm_recorded_signatures",
		"Signatures that commands have recorded because they are not in the log, such as extensions of certificates, by key.", []string{"key"}, nil)
	restoreBegunMetric = prometheus.NewDesc("reprosign_hsm_restore_begun_seconds",
		"Start of a restore of the device that is not finished, Unix time.", nil, nil)
	restoreFinishedMetric = prometheus.NewDesc("reprosign_hsm_restore_finished_seconds",
		"End of the last restore of the device, Unix time.", nil, nil)
	restoreMadeMetric = prometheus.NewDesc("reprosign_hsm_restore_signatures",
		"Signatures by the device's own count at the end of the last restore, by key.", []string{"key"}, nil)
	restoreRecordedMetric = prometheus.NewDesc("reprosign_hsm_restore_recorded_signatures",
		"Recorded signatures at the end of the last restore, by key.", []string{"key"}, nil)
	restoreEntriesMetric = prometheus.NewDesc("reprosign_hsm_restore_log_entries",
		"Entries of the log at the start of the last restore, with the leaf hash of the last one.", []string{"leaf"}, nil)
)

// deviceCounts is a Prometheus collector that exports how often each certificate's key was
// used, by the device's own count. To detect secret signatures, `reprosign log monitor`
// compares the counts with the signatures in the log plus the recorded signatures.
//
// A recorded signature is one that a command makes without a log entry, for example to
// extend a certificate. The command records it in the signer's state instead
// (docs/design/invariants.md, 11). Restoring the device from a backup changes its counts,
// so restores are exported too.
type deviceCounts struct {
	ctx    context.Context // lifetime of the program; Collect receives no context
	device key.Device
	state  signingkey.State
	log    *slog.Logger
	// deviceReplaced reports whether the settings now name a different NetHSM. The signer
	// keeps using the old device until it is restarted.
	deviceReplaced func() bool

	// neverCounts is set before the first collection if no device of this kind has a count.
	neverCounts bool
	// uncounted is the set of key ids for which the device last reported that it has no
	// count. An id stays in the set while the device is unplugged or locked.
	uncounted sync.Map

	// configured is like ids, but is filled from the settings by markUncounted, so that it
	// does not depend on a response from the device. It is complete before the first
	// collection.
	configured map[string]string

	mu  sync.Mutex
	ids map[string]string // key ids in the device, by certificate fingerprint
}

func newDeviceCounts(ctx context.Context, device key.Device, state signingkey.State, replaced func() bool, log *slog.Logger) *deviceCounts {
	return &deviceCounts{ctx: ctx, device: device, state: state, deviceReplaced: replaced, configured: map[string]string{}, ids: map[string]string{}, log: log}
}

// markUncounted records that the device counts no signatures for the certificates in u.
// Monitors then learn this even from a signer that started without its device. It must be
// called before the first collection.
func (d *deviceCounts) markUncounted(u signingkey.Uses) {
	d.neverCounts = true
	for _, entry := range slices.Concat(u.OpenPGP, u.SecureBoot) {
		if fingerprint, err := signingkey.Fingerprint(entry.File); err == nil { // an unreadable certificate is reported when it is loaded
			d.configured[fingerprint] = entry.ID
		}
	}
}

// keyOf returns the key id that add stored for a certificate, or "".
func (d *deviceCounts) keyOf(fingerprint string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.ids[fingerprint]
}

// add includes a certificate and its key id in the exported counts.
func (d *deviceCounts) add(fingerprint, id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ids[fingerprint] = id
}

// Collectors returns d as the only collector.
func (d *deviceCounts) Collectors() []prometheus.Collector { return []prometheus.Collector{d} }

// Describe implements prometheus.Collector.
func (d *deviceCounts) Describe(descs chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{
		madeMetric, uncountedMetric, unreadMetric, recordedMetric,
		restoreBegunMetric, restoreFinishedMetric, restoreMadeMetric, restoreRecordedMetric, restoreEntriesMetric,
	} {
		descs <- desc
	}
}

// Collect implements prometheus.Collector.
func (d *deviceCounts) Collect(metrics chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(d.ctx, countTimeout)
	defer cancel()
	// State.Restore only reads the record of the device's restores. Read it before and after
	// the counts, to detect a restore that finishes in between.
	restoreBefore, errBefore := d.state.Restore()
	all := d.collectCounts(ctx)
	// Read the records after the counts, because a signature or a restore is recorded
	// before it is made. A count without its record would look like a secret signature.
	recorded, errRecorded := d.state.Recorded()
	restore, errRestore := d.state.Restore()
	if err := errors.Join(errBefore, errRecorded, errRestore); err != nil {
		d.log.WarnContext(ctx, "reading the recorded signatures failed", slog.Any("reason", err))
		return
	}
	// The counts may be from the old device if a restore finished during this collection,
	// or if the signer has not been restarted for the new device. Export the restore as
	// still in progress, so that monitors do not mistake them for the restored device's
	// counts.
	if !restore.Finished.Equal(restoreBefore.Finished) || !restore.Finished.IsZero() && d.deviceReplaced() {
		restore.Begun = restore.Finished
	}
	for id, n := range recorded {
		all = append(all, gauge(recordedMetric, n, id))
	}
	for _, m := range append(all, restoreMetrics(restore)...) {
		metrics <- m
	}
}

// collectCounts queries the device, and returns for each certificate a metric with its
// key's count, or with the reason why there is no count. It omits a certificate for which
// the device returns key.ErrMisconfigured, as it does for a deleted key.
func (d *deviceCounts) collectCounts(ctx context.Context) []prometheus.Metric {
	ids := maps.Clone(d.configured)
	d.mu.Lock()
	maps.Copy(ids, d.ids)
	d.mu.Unlock()
	var all []prometheus.Metric
	for certificate, id := range ids {
		switch n, err := d.count(ctx, id); {
		case errors.Is(err, key.ErrNoCount):
			all = append(all, gauge(uncountedMetric, 1, certificate, id))
		case err != nil:
			d.log.WarnContext(ctx, "reading the device's signature count failed", slog.String("certificate", certificate), slog.Any("reason", err))
			if !errors.Is(err, key.ErrMisconfigured) { // a retired key may have been deleted
				all = append(all, gauge(unreadMetric, 1, certificate, id))
			}
		default:
			all = append(all, gauge(madeMetric, n, certificate, id))
		}
	}
	return all
}

// count returns the device's signature count for the key id, or key.ErrNoCount if the key
// has none. This can differ between keys and over time: gpg-agent can hold keys with and
// without a count, and a key can move from a file to a card. If the query fails for a key
// that had no count before, the result is still key.ErrNoCount.
func (d *deviceCounts) count(ctx context.Context, id string) (uint64, error) {
	if d.neverCounts {
		return 0, key.ErrNoCount
	}
	n, err := d.device.Signatures(ctx, id)
	switch _, uncounted := d.uncounted.Load(id); {
	case err == nil:
		d.uncounted.Delete(id)
	case uncounted || errors.Is(err, key.ErrNoCount):
		d.uncounted.Store(id, true)
		return 0, key.ErrNoCount
	}
	return n, err
}

func restoreMetrics(r signingkey.Restore) []prometheus.Metric {
	var all []prometheus.Metric
	if !r.Begun.IsZero() {
		all = append(all, gauge(restoreBegunMetric, r.Begun.Unix()))
	}
	if !r.Finished.IsZero() {
		all = append(all, gauge(restoreFinishedMetric, r.Finished.Unix()), gauge(restoreEntriesMetric, r.Entries, r.Leaf.String()))
	}
	for id, n := range r.Counts {
		all = append(all, gauge(restoreMadeMetric, n, id), gauge(restoreRecordedMetric, r.Recorded[id], id))
	}
	return all
}

func gauge[N int | int64 | uint64](desc *prometheus.Desc, n N, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(n), labels...)
}
