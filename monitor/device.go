package monitor

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// maxRestoreTime is how long a restore may take. The count is not compared meanwhile.
const maxRestoreTime = time.Hour

// auditDevice balances what the signer's devices count against what the log explains. Errors are of
// the memory.
func (w *watch) auditDevice(ctx context.Context) error {
	if w.Device == nil {
		return nil
	}
	c, err := w.readSigners(ctx)
	if err != nil {
		w.recordMissed(fmt.Errorf("the signer's count of signatures: %w", err))
		w.raiseStanding(alarm(DeviceUnreachable, "metrics", "the signer's count of signatures cannot be read: %v", err))
		return nil
	}
	w.resolveKind(DeviceUnreachable, c.unread...)
	for _, certificate := range c.unread {
		w.recordMissed(fmt.Errorf("the signer's count of signatures: its device gives none for certificate %s", certificate))
		w.raiseStanding(alarm(DeviceUnreachable, certificate, "the signer cannot read the count of signatures for certificate %s from its device", certificate))
	}
	for _, certificate := range c.uncounted {
		w.reportUncounted(certificate)
	}
	if begun := c.restore.begun; !begun.IsZero() {
		w.trackRestore(ctx, begun)
		return nil
	}
	w.resolveKind(RestoreUnfinished)
	w.state.Restoring = 0
	// While entries are unread, the log explains more than is known.
	if seen, err := w.lastCheckpoint(); err != nil || w.auditor == nil || w.auditor.follower.Size() < seen.Size {
		return nil //nolint:nilerr // a damaged checkpoint has its own alarm
	}
	for _, certificate := range slices.Sorted(maps.Keys(c.made)) {
		if err := w.compareCount(ctx, c, certificate); err != nil {
			return err
		}
	}
	return nil
}

// reportUncounted tells once that a certificate's device has no count. It is an alarm if it had one:
// otherwise a signer could hide a signature by saying so.
func (w *watch) reportUncounted(certificate string) {
	const lost = "signatures that are made with its key outside the signer cannot be detected"
	if record, known := w.state.Device[certificate]; known {
		w.recordAlarm(alarm(DeviceCountLost, certificate, "the HSM counted %d signatures for certificate %s, and the signer's device now has no count: %s",
			record.Count, certificate, lost), false)
		delete(w.state.Device, certificate)
	}
	w.raiseOnce(alarm(DeviceUncounted, certificate, "the signing device of certificate %s does not count signatures: %s", certificate, lost))
}

// trackRestore waits for the end of a restore. Its own clock limits the wait too, so that a signer
// cannot make it last by beginning again and again.
func (w *watch) trackRestore(ctx context.Context, begun attest.Time) {
	if w.state.Restoring.IsZero() {
		w.logger.InfoContext(ctx, "the HSM is being restored, its signature count is not compared meanwhile")
		w.state.Restoring = min(begun, w.time())
	}
	if w.time() >= w.state.Restoring.Add(maxRestoreTime) {
		w.raiseStanding(alarm(RestoreUnfinished, "restore", "a restore of the HSM began at %v and is not finished; until it is, the count of signatures is not compared",
			w.state.Restoring))
	}
}

// compareCount takes a look at the count of one certificate.
func (w *watch) compareCount(ctx context.Context, c counts, certificate string) error {
	now := w.time()
	count := c.made[certificate]
	logged := c.logged(certificate, w.auditor.signed, c.recorded)
	record, known := w.state.Device[certificate]
	switch {
	case !known:
		record = deviceRecord{Explained: count - logged, Retries: c.unseen, Restored: c.restore.finished}
		w.logger.InfoContext(ctx, "first reading of the HSM's signature count", slog.String("certificate", certificate),
			slog.Int64("device", count), slog.Int64("logged", logged))
	case c.restore.finished > record.Restored:
		signed, err := w.signedBefore(c.restore)
		if err != nil {
			return err
		}
		restored, counted := c.restore.made[c.keys[certificate]]
		loggedThen := c.logged(certificate, signed, c.restore.recorded)
		// A released monitor ignores restores, and its last look may have been before this one or after.
		if !counted || record.Looked.IsZero() {
			restored, loggedThen = count, logged
		}
		w.recordAlarm(alarm(DeviceRestored, fmt.Sprintf("%s at %v", certificate, c.restore.finished),
			"the HSM was restored from a backup at %v: its count of signatures for certificate %s was last seen at %d, and is now compared from %d on",
			c.restore.finished, certificate, record.Count, restored), false)
		record.restore(c.restore.finished, restored, loggedThen, now)
	}
	if count < record.Count {
		w.logger.WarnContext(ctx, "the HSM's signature count decreased, possibly after a power loss", slog.String("certificate", certificate),
			slog.Int64("before", record.Count), slog.Int64("device", count))
	}
	if a, bad := record.balance(certificate, count, c.unseen, logged, now, w.patience.Device); bad {
		w.recordAlarm(a, false) // the same numbers may come again
	}
	w.state.Device[certificate] = record
	return nil
}

// signedBefore returns the signatures, by certificate, that were in the log when a restore began.
// It returns none if those entries are not known here, as after the log was ended. Too few
// never cause an alarm.
func (w *watch) signedBefore(r restore) (map[string]int64, error) {
	signed := map[string]int64{}
	if r.entries > w.state.Entries {
		return signed, nil
	}
	var last attest.Digest
	err := w.store.readFacts(r.entries, func(f translog.Fact) error {
		_, made := signaturesOf(&f)
		signed[made.Certificate] += int64(made.Count)
		last = f.Leaf
		return nil
	})
	if last.String() != r.leaf {
		clear(signed)
	}
	return signed, err
}

// persistDelay exceeds the longest time for which a device keeps the newest uses of a key only in
// memory. A NetHSM writes its counts once an hour. A member of a cluster may then overwrite another
// member's count with its own older count, which takes back the uses of one more hour.
const persistDelay = 2 * time.Hour

// deviceRecord balances the signatures that a device counts for one certificate
// against those that the log explains (docs/design/invariants.md, 11).
//
// The device may be ahead of the log by what is explained for good, and for a while
// by signatures that are on their way into the log. What is more than that was made
// in secret.
//
// A device that loses power forgets what it has not written. Its count may therefore
// go back to where it was [persistDelay] ago, and no further. All that is remembered here
// goes back with it: a signature in excess that was seen once stays in excess, and is
// an alarm in time. What was made and forgotten between two looks was never seen. If it
// is in the log, the device seems to have made too few from then on, and a secret
// signature would pass for one of those; so what was not needed for as long as
// [persistDelay] explains nothing any more.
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

	// Period is when the latest period of [persistDelay] began, Begun the count then, and
	// Needed the most that the device has been beyond the log in it.
	Period attest.Time `json:"period,omitzero"`
	Begun  int64       `json:"begun,omitzero"`
	Needed int64       `json:"needed,omitzero"`
	// Least is the count at the beginning of the period before: the device has written it.
	Least int64 `json:"least,omitzero"`

	Looked   attest.Time `json:"looked,omitzero"`   // the last look; zero if a released monitor took it
	Restored attest.Time `json:"restored,omitzero"` // the last restore that is accounted for
}

// balance takes a look at the count of a certificate and returns the alarm that
// it is reason for, if any. patience is how long the log may take to follow.
func (d *deviceRecord) balance(certificate string, count, unseen, logged int64, now attest.Time, patience time.Duration) (Alarm, bool) {
	attempts := unseen - d.Retries
	if attempts < 0 { // the signer began anew
		attempts = unseen
	}
	before, least := d.Count, d.Least
	d.Count = count
	d.Retries = unseen
	d.Looked = now
	if attempts > 0 {
		d.Explained += attempts
		d.Needed = max(d.Needed, d.Explained) // the device may still be at it
	}
	if count < before {
		d.applyLoss(before - count)
	}
	d.advancePeriod(count, logged, now)
	if count < least {
		return alarm(DeviceCount, fmt.Sprintf("%s %d to %d", certificate, before, count),
			"the HSM's count of signatures for certificate %s went back from %d to %d, but after a power loss it would be at least %d: "+
				"an old backup was restored, or this is another HSM, and no restore is recorded", certificate, before, count, least), true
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

// restore continues with a device that was restored from a backup, and counted count when the log
// explained logged. What the old device was seen to make beyond that still has to reach the log.
func (d *deviceRecord) restore(finished attest.Time, count, logged int64, now attest.Time) {
	owed := max(0, d.Count-d.Explained-logged)
	d.Explained = count - logged - owed
	d.Count, d.Restored = count, finished
	d.Ahead, d.Since = 0, 0 // the signer could not finish its work without a device, so the wait begins again
	d.Period = now
	d.Begun = count
	d.Needed = d.Explained
	d.Least = min(d.Least, count)
}

// applyLoss takes from what is known what the device has lost. How much it needed before
// says nothing any more, and is left too high until the next period.
func (d *deviceRecord) applyLoss(lost int64) {
	d.Explained -= lost
	if !d.Since.IsZero() {
		d.Ahead -= lost
	}
	d.Begun, d.Least = min(d.Begun, d.Count), min(d.Least, d.Count)
}

// advancePeriod begins a new period when the one before is over.
func (d *deviceRecord) advancePeriod(count, logged int64, now attest.Time) {
	d.Needed = max(d.Needed, count-logged)
	if now < d.Period.Add(persistDelay) {
		return
	}
	d.Explained = min(d.Explained, d.Needed)
	d.Least = d.Begun
	d.Begun = count
	d.Needed = count - logged
	d.Period = now
}
