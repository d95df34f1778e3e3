package monitor

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/reprosign/reprosign/attest"
)

// Metrics of reprosign-signer that a monitor reads.
const (
	// deviceCount is the device's own count of a key's signatures, by certificate.
	deviceCount = "reprosign_hsm_signatures"
	// deviceRequests counts the signer's requests by what was asked and answered. Each
	// one to sign that got no answer may be a signature that only the device knows of.
	deviceRequests = "reprosign_hsm_requests_total"
	// deviceRepeated counts signatures that a signer which was killed may have had made before.
	deviceRepeated = "reprosign_signer_signatures_repeated_total"
	// deviceRecorded counts signatures that are in no log by design, such as the extension of a
	// certificate, by key. The signer's commands record them before they ask the device.
	deviceRecorded = "reprosign_hsm_recorded_signatures"
	// maxMetrics bounds the signer's answer, in bytes.
	maxMetrics = 4 << 20
)

// counts is what the signer's metrics say of its devices.
type counts struct {
	made     map[string]int64  // signatures by certificate
	keys     map[string]string // ids in the device, by certificate
	recorded map[string]int64  // signatures by id in the device
	unseen   int64             // signatures that the device may count though the signer never saw them
}

// logged adds up the signatures of all certificates that have the same key as this one,
// because a device counts by key. Recorded signatures count as logged: one that the device
// never made then stops explaining others, like a logged one that the device forgot.
func (c counts) logged(certificate string, signed map[string]int64) int64 {
	n := c.recorded[c.keys[certificate]]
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

// parseCounts reads these metrics in the Prometheus text format.
func parseCounts(data []byte) (counts, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(data))
	if err != nil {
		return counts{}, fmt.Errorf("parsing the signer's metrics: %w", err)
	}
	c := counts{made: map[string]int64{}, keys: map[string]string{}, recorded: map[string]int64{}}
	for _, m := range families[deviceCount].GetMetric() {
		certificate := label(m, "certificate")
		if err := attest.CheckFingerprint(certificate); err != nil {
			return counts{}, fmt.Errorf("parsing the signer's metrics: %s: %w", deviceCount, err)
		}
		c.keys[certificate] = cmp.Or(label(m, "key"), certificate) // earlier signers do not name the key
		if c.made[certificate], err = whole(m); err != nil {
			return counts{}, err
		}
	}
	for _, m := range families[deviceRecorded].GetMetric() {
		if c.recorded[label(m, "key")], err = whole(m); err != nil {
			return counts{}, err
		}
	}
	unseen := families[deviceRepeated].GetMetric()
	for _, m := range families[deviceRequests].GetMetric() {
		if label(m, "request") == "sign" && label(m, "status") == "none" {
			unseen = append(unseen, m)
		}
	}
	for _, m := range unseen {
		n, err := whole(m)
		if err != nil {
			return counts{}, err
		}
		c.unseen += n
	}
	if len(c.made) == 0 {
		return counts{}, fmt.Errorf("the signer's metrics have no %s", deviceCount)
	}
	return c, nil
}

func label(m *dto.Metric, name string) string {
	for _, l := range m.GetLabel() {
		if l.GetName() == name {
			return l.GetValue()
		}
	}
	return ""
}

// whole returns the value of a counter or gauge, which counts something.
func whole(m *dto.Metric) (int64, error) {
	v := m.GetCounter().GetValue() + m.GetGauge().GetValue() + m.GetUntyped().GetValue()
	const most = 1 << 53 // above it floating point skips numbers
	if v != math.Trunc(v) || v < 0 || v > most {
		return 0, fmt.Errorf("parsing the signer's metrics: %v is not a valid count", v)
	}
	return int64(v), nil
}

// unwritten is more than the longest time that a device's newest uses of a key are in its
// memory alone. A NetHSM writes its counts once an hour; a member of a cluster may then write
// an older count of its own over that of another, which takes back another hour's.
const unwritten = 2 * time.Hour

// deviceRecord balances the signatures that a device counts for one certificate
// against those that the log explains (docs/design/invariants.md, 11).
//
// The device may be ahead of the log by what is explained for good, and for a while
// by signatures that are on their way into the log. What is more than that was made
// in secret.
//
// A device that loses power forgets what it has not written. Its count may therefore
// go back to where it was [unwritten] ago, and no further. All that is remembered here
// goes back with it: a signature in excess that was seen once stays in excess, and is
// an alarm in time. What was made and forgotten between two looks was never seen. If it
// is in the log, the device seems to have made too few from then on, and a secret
// signature would pass for one of those; so what was not needed for as long as
// [unwritten] explains nothing any more.
type deviceRecord struct {
	// Explained is what the device counts beyond the log for known reasons:
	// whatever stood there at the first look, and since
	// then signatures that the signer asked for and never saw.
	Explained int64 `json:"explained"`
	Count     int64 `json:"count"`   // at the last look
	Retries   int64 `json:"retries"` // signatures that the signer never saw, at the last look
	// Ahead is the count that was ahead of the log, and Since when: the log
	// follows the device, not the other way round.
	Ahead int64       `json:"ahead"`
	Since attest.Time `json:"since"`

	// Period is when the latest period of [unwritten] began, Begun the count then, and
	// Needed the most that the device has been beyond the log in it.
	Period attest.Time `json:"period,omitzero"`
	Begun  int64       `json:"begun,omitzero"`
	Needed int64       `json:"needed,omitzero"`
	// Least is the count at the beginning of the period before: the device has written it.
	Least int64 `json:"least,omitzero"`
}

// balance takes a look at the count of a certificate and returns the alarm that
// it is reason for, if any. patience is how long the log may take to follow.
func (d *deviceRecord) balance(certificate string, count, unseen, logged int64, now attest.Time, patience time.Duration) (Alarm, bool) {
	attempts := unseen - d.Retries
	if attempts < 0 { // the signer began anew
		attempts = unseen
	}
	before, least := d.Count, d.Least
	d.Count, d.Retries = count, unseen
	if attempts > 0 {
		d.Explained += attempts
		d.Needed = max(d.Needed, d.Explained) // the device may still be at it
	}
	if count < before {
		d.goBack(before - count)
	}
	d.turn(count, logged, now)
	if count < least {
		return alarm(DeviceCount, fmt.Sprintf("%s %d to %d", certificate, before, count),
			"the HSM's count of signatures for certificate %s went back from %d to %d, but after a power loss it would be at least %d: "+
				"an old backup was restored, or this is another HSM", certificate, before, count, least), true
	}
	if count-logged <= d.Explained {
		d.Ahead, d.Since = 0, 0
		return Alarm{}, false
	}
	if d.Since.IsZero() || d.Ahead-logged <= d.Explained { // the log followed, and the device went on
		d.Ahead, d.Since = count, now
	}
	if now < d.Since.Add(patience) {
		return Alarm{}, false
	}
	excess := d.Ahead - logged - d.Explained
	a := alarm(DeviceCount, fmt.Sprintf("%s at %d", certificate, d.Ahead),
		"the HSM counts %d signatures for certificate %s, of which the log and recorded attempts explain %d: %d are unexplained",
		d.Ahead, certificate, logged+d.Explained, excess)
	d.Explained += excess // told once
	d.Ahead, d.Since = 0, 0
	return a, true
}

// goBack takes from what is known what the device has lost. How much it needed before
// says nothing any more, and is left too high until the next period.
func (d *deviceRecord) goBack(lost int64) {
	d.Explained -= lost
	if !d.Since.IsZero() {
		d.Ahead -= lost
	}
	d.Begun, d.Least = min(d.Begun, d.Count), min(d.Least, d.Count)
}

// turn begins a new period when the one before is over.
func (d *deviceRecord) turn(count, logged int64, now attest.Time) {
	d.Needed = max(d.Needed, count-logged)
	if now < d.Period.Add(unwritten) {
		return
	}
	d.Explained = min(d.Explained, d.Needed)
	d.Least, d.Begun, d.Needed, d.Period = d.Begun, count, count-logged, now
}
