package monitor

import (
	"bytes"
	"context"
	"fmt"
	"math"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/reprosign/reprosign/attest"
)

// The Prometheus metrics of reprosign-signer that a monitor reads, in order to compare the
// number of signatures that the device (the HSM) has counted with the number in the log.
const (
	// deviceCount is the device's own count of a key's signatures, by certificate.
	deviceCount = "reprosign_hsm_signatures"
	// deviceUncounted replaces deviceCount if the device does not count signatures.
	deviceUncounted = "reprosign_hsm_uncounted"
	// deviceUnread replaces deviceCount if the count could not be read, as when a card is
	// pulled out.
	deviceUnread = "reprosign_hsm_count_unread"
	// deviceRequests counts the signer's requests to the device, by request and status. A
	// sign request that got no response may have produced a signature that only the device
	// knows of.
	deviceRequests = "reprosign_hsm_requests_total"
	// deviceRepeated counts signatures that may have been made twice, after a signer was killed or too slow.
	deviceRepeated = "reprosign_signer_signatures_repeated_total"
	// deviceRecorded counts, by key, the signatures that by design are in no log, such as
	// the extension of a certificate. The signer's commands record them before they send
	// the request to the device.
	deviceRecorded = "reprosign_hsm_recorded_signatures"
	// signerStarted is the start time of the signer's process, when its counters were zero.
	signerStarted = "reprosign_signer_start_time_seconds"

	// The metrics from which a [restore] is read.
	restoreBegun    = "reprosign_hsm_restore_begun_seconds"
	restoreFinished = "reprosign_hsm_restore_finished_seconds"
	restoreCount    = "reprosign_hsm_restore_signatures"
	restoreRecorded = "reprosign_hsm_restore_recorded_signatures"
	restoreEntries  = "reprosign_hsm_restore_log_entries"

	// maxMetrics is the maximum size of the signer's metrics, in bytes.
	maxMetrics = 4 << 20
)

// counts holds the data about devices from a signer's metrics.
type counts struct {
	made      map[string]int64  // signatures by certificate
	uncounted []string          // certificates whose device has no count
	unread    []string          // certificates whose count the signer could not read
	keys      map[string]string // key ids in the device, by certificate
	recorded  map[string]int64  // the values of deviceRecorded, by key id
	unseen    int64             // signatures that the device may count though the signer never saw them
	started   int64             // when the signer started counting unseen
	restore   restore
}

// restore is what `reprosign hsm restore` has recorded on the signer's machine.
type restore struct {
	begun    attest.Time // start of an unfinished restore, or zero
	finished attest.Time // end of the last restore, which the fields below describe, or zero

	made, recorded map[string]int64 // signature counts when it finished, by key id
	entries        int64            // size of the log when it began
	leaf           string           // leaf hash of the last of those entries
}

// logged returns how many uses of certificate's key are accounted for. signed holds the
// logged signatures by certificate, and recorded holds the values of deviceRecorded by key
// id. A device counts by key, so logged adds up signed for all certificates in c.keys that
// share the key, plus the key's count in recorded.
//
// A recorded signature that the device never made could hide a secret one. [deviceRecord]
// discards such slack after a while, as it does for a logged signature that the device's
// count has lost.
func (c *counts) logged(certificate string, signed, recorded map[string]int64) int64 {
	n := recorded[c.keys[certificate]]
	for other, key := range c.keys {
		if key == c.keys[certificate] {
			n += signed[other]
		}
	}
	return n
}

// readCounts reads the metrics of a signer.
func readCounts(ctx context.Context, source Source) (counts, error) {
	data, err := source.Get(ctx, "metrics", maxMetrics)
	if err != nil {
		return counts{}, err
	}
	return parseCounts(data)
}

// parseCounts parses a signer's metrics, which are in the Prometheus text format.
func parseCounts(data []byte) (counts, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(data))
	if err != nil {
		return counts{}, fmt.Errorf("parsing the signer's metrics: %w", err)
	}
	r := metricsReader{families: families}
	c := counts{made: map[string]int64{}, keys: map[string]string{}, recorded: r.byKey(deviceRecorded), unseen: r.sum(deviceRepeated), started: r.sum(signerStarted)}
	for _, m := range families[deviceCount].GetMetric() {
		certificate := r.certificate(m)
		c.keys[certificate] = label(m, "key")
		c.made[certificate] = r.count(m)
	}
	for _, m := range families[deviceUncounted].GetMetric() {
		c.uncounted = append(c.uncounted, r.certificate(m))
	}
	for _, m := range families[deviceUnread].GetMetric() {
		certificate := r.certificate(m)
		c.keys[certificate] = label(m, "key") // another certificate of the key may have a count
		c.unread = append(c.unread, certificate)
	}
	for _, m := range families[deviceRequests].GetMetric() {
		// The status "none" means that the request got no response.
		if label(m, "request") == "sign" && label(m, "status") == "none" {
			c.unseen += r.count(m)
		}
	}
	c.restore = restore{
		begun: r.time(restoreBegun), finished: r.time(restoreFinished), made: r.byKey(restoreCount), recorded: r.byKey(restoreRecorded),
	}
	for _, m := range families[restoreEntries].GetMetric() {
		c.restore.entries, c.restore.leaf = r.count(m), label(m, "leaf")
	}
	switch {
	case r.err != nil:
		return counts{}, fmt.Errorf("parsing the signer's metrics: %w", r.err)
	case len(c.made) == 0 && len(c.uncounted) == 0:
		return counts{}, fmt.Errorf("the signer's metrics have no %s; it may be waiting for its device", deviceCount)
	}
	return c, nil
}

// metricsReader reads values, and keeps the first error.
type metricsReader struct {
	families map[string]*dto.MetricFamily
	err      error
}

// count returns the value of a counter or gauge. It records an error unless the value is an
// integer from 0 to 2^53.
func (r *metricsReader) count(m *dto.Metric) int64 {
	v := m.GetCounter().GetValue() + m.GetGauge().GetValue() + m.GetUntyped().GetValue()
	const most = 1 << 53 // float64 cannot represent every larger integer
	if v != math.Trunc(v) || v < 0 || v > most {
		r.keepFirst(fmt.Errorf("%v is not a valid count", v))
		return 0
	}
	return int64(v)
}

func (r *metricsReader) sum(name string) (n int64) {
	for _, m := range r.families[name].GetMetric() {
		n += r.count(m)
	}
	return n
}

// time returns the named metric as a time. It records an error if the monitor's state could
// not store that time.
func (r *metricsReader) time(name string) attest.Time {
	t := attest.Time(r.sum(name))
	if _, err := t.MarshalText(); err != nil && !t.IsZero() {
		r.keepFirst(fmt.Errorf("%s: %w", name, err))
	}
	return t
}

func (r *metricsReader) byKey(name string) map[string]int64 {
	values := map[string]int64{}
	for _, m := range r.families[name].GetMetric() {
		values[label(m, "key")] = r.count(m)
	}
	return values
}

func (r *metricsReader) certificate(m *dto.Metric) string {
	certificate := label(m, "certificate")
	// The label names an X.509 certificate, or else must be an OpenPGP fingerprint.
	if !attest.IsX509(certificate) {
		r.keepFirst(attest.CheckFingerprint(certificate))
	}
	return certificate
}

func label(m *dto.Metric, name string) string {
	for _, l := range m.GetLabel() {
		if l.GetName() == name {
			return l.GetValue()
		}
	}
	return ""
}

// keepFirst records an error, which may be nil, unless there was an earlier error.
func (r *metricsReader) keepFirst(err error) {
	if r.err == nil {
		r.err = err
	}
}
