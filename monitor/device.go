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

// maxRestoreTime is how long a restore of the HSM may take before it raises an alarm. The
// signature count is not compared during a restore.
const maxRestoreTime = time.Hour

// auditDevice compares the signature counts of the signer's devices (HSMs) with the
// signatures in the log, and raises alarms. A device that has signed more than the log
// explains shows that somebody used a key in secret. The counts come from the signer's
// metrics. An error means that the monitor's own state could not be read.
func (w *watch) auditDevice(ctx context.Context) error {
	if w.Device == nil {
		return nil
	}
	reading, err := w.readSigners(ctx)
	if err != nil {
		w.recordMissed(fmt.Errorf("the signer's count of signatures: %w", err))
		w.raiseStanding(alarm(DeviceUnreachable, "metrics", "the signer's count of signatures cannot be read: %v", err))
		return nil
	}
	w.resolveKind(DeviceUnreachable, reading.unread...)
	for _, certificate := range reading.unread {
		w.recordMissed(fmt.Errorf("the signer's count of signatures: its device gives none for certificate %s", certificate))
		w.raiseStanding(alarm(DeviceUnreachable, certificate, "the signer cannot read the count of signatures for certificate %s from its device", certificate))
	}
	for _, certificate := range reading.uncounted {
		w.reportUncounted(certificate)
	}
	if begun := reading.restore.begun; !begun.IsZero() {
		w.trackRestore(ctx, begun)
		return nil
	}
	w.resolveKind(RestoreUnfinished)
	w.state.Restoring = 0
	// Compare only when all entries are read, because unread entries may record further
	// signatures.
	if seen, err := w.lastCheckpoint(); err != nil || w.auditor == nil || w.auditor.follower.Size() < seen.Size {
		return nil //nolint:nilerr // a damaged checkpoint has its own alarm
	}
	for _, certificate := range slices.Sorted(maps.Keys(reading.made)) {
		if err := w.compareCount(ctx, reading, certificate); err != nil {
			return err
		}
	}
	return nil
}

// reportUncounted announces, once, that the device of certificate does not count
// signatures. If the certificate had a count before, it also raises [DeviceCountLost], so
// that a signer cannot hide a signature by claiming that there is no count.
func (w *watch) reportUncounted(certificate string) {
	const lost = "signatures that are made with its key outside the signer cannot be detected"
	if record, known := w.state.Device[certificate]; known {
		w.recordAlarm(alarm(DeviceCountLost, certificate, "the HSM counted %d signatures for certificate %s, and the signer's device now has no count: %s",
			record.Count, certificate, lost), false)
		delete(w.state.Device, certificate)
	}
	w.raiseOnce(alarm(DeviceUncounted, certificate, "the signing device of certificate %s does not count signatures: %s", certificate, lost))
}

// trackRestore records that a restore is in progress, and raises an alarm after
// maxRestoreTime. It keeps the first start time that it saw, capped at the monitor's own
// clock, so that a signer cannot extend the wait by restarting the restore.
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

// compareCount updates the [deviceRecord] of certificate with a new reading, and raises the
// resulting alarms. The first reading sets the baseline, and a finished restore resets it.
func (w *watch) compareCount(ctx context.Context, reading counts, certificate string) error {
	now := w.time()
	count := reading.made[certificate]
	logged := reading.logged(certificate, w.auditor.signed, reading.recorded)
	record, known := w.state.Device[certificate]
	switch {
	case !known:
		record = deviceRecord{Explained: count - logged, Retries: reading.unseen, Restored: reading.restore.finished}
		w.logger.InfoContext(ctx, "first reading of the HSM's signature count", slog.String("certificate", certificate),
			slog.Int64("device", count), slog.Int64("logged", logged))
	// The device was restored from a backup since the last reading.
	case reading.restore.finished > record.Restored:
		signed, err := w.signedBefore(reading.restore)
		if err != nil {
			return err
		}
		countThen, hasCountThen := reading.restore.made[reading.keys[certificate]]
		loggedThen := reading.logged(certificate, signed, reading.restore.recorded)
		// Looked is zero if an earlier version of the monitor took the last reading. Those
		// versions ignore restores, so the reading may be from before or after this
		// restore. In that case, or if the restore recorded no count, start from the
		// current counts.
		if !hasCountThen || record.Looked.IsZero() {
			countThen, loggedThen = count, logged
		}
		w.recordAlarm(alarm(DeviceRestored, fmt.Sprintf("%s at %v", certificate, reading.restore.finished),
			"the HSM was restored from a backup at %v: its count of signatures for certificate %s was last seen at %d, and is now compared from %d on",
			reading.restore.finished, certificate, record.Count, countThen), false)
		record.restore(reading.restore.finished, countThen, loggedThen, now)
	}
	if count < record.Count {
		w.logger.WarnContext(ctx, "the HSM's signature count decreased, possibly after a power loss", slog.String("certificate", certificate),
			slog.Int64("before", record.Count), slog.Int64("device", count))
	}
	if a, bad := record.balance(certificate, count, reading.unseen, logged, now, w.patience.Device); bad {
		w.recordAlarm(a, false) // not raiseOnce, because the same numbers may recur
	}
	w.state.Device[certificate] = record
	return nil
}

// signedBefore returns the number of signatures, by certificate, that were in the log when
// the restore r began. It returns an empty map if the monitor does not have those entries,
// for example after the log was ended. A number that is too low does not cause an alarm.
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

// persistDelay exceeds the longest time for which a device keeps the newest uses of a key
// only in memory. A NetHSM writes its counts once an hour. A member of a cluster may then
// overwrite another member's count with its own older count, which undoes the uses of one
// more hour.
const persistDelay = 2 * time.Hour

// deviceRecord reconciles the signatures that a device counts for one certificate with the
// signatures in the log (docs/design/invariants.md, 11).
//
// The device's count may permanently exceed the log's by the amount in the field Explained.
// It may temporarily be higher still, by signatures that are about to be logged. Any further
// excess means that signatures were made in secret.
//
// A device that loses power loses the uses that it has not persisted. Its count may
// therefore fall back to its value of [persistDelay] ago, but no further. The record is
// lowered by the same amount, so an excess that was once observed remains, and eventually
// raises an alarm.
//
// Signatures that are made and lost between two readings are never observed. If they are in
// the log, the device appears to have made too few from then on, and that slack could hide
// a secret signature. So the part of Explained that was not needed during a whole period of
// [persistDelay] is discarded.
type deviceRecord struct {
	// Explained is the amount by which the device's count may exceed the log's without an
	// alarm. It starts as the difference at the first reading. It grows by the signatures
	// that the signer requests without receiving them, by those that an ended log has lost,
	// and by an excess that has been reported. A restore resets it.
	Explained int64 `json:"explained"`
	Count     int64 `json:"count"`   // the device's count at the last reading
	Retries   int64 `json:"retries"` // the signers' total of signatures requested but not received, at the last reading
	// Ahead is a count that the log has not caught up with yet, and Since is when it was
	// read. Signatures are made before they are logged, so the log gets time to catch up.
	Ahead int64       `json:"ahead"`
	Since attest.Time `json:"since"`

	// Period is when the current period of [persistDelay] began.
	Period attest.Time `json:"period,omitzero"`
	// Begun is the count at the start of this period, or any lower count since.
	Begun int64 `json:"begun,omitzero"`
	// Needed is the most by which the device has been ahead of the log in this period. New
	// signatures that were requested but not received raise it to at least Explained.
	Needed int64 `json:"needed,omitzero"`
	// Least is the count at the start of the previous period. The device has persisted it,
	// so the count must not fall below it.
	Least int64 `json:"least,omitzero"`

	Looked   attest.Time `json:"looked,omitzero"`   // time of the last reading; zero if an earlier version of the monitor took it
	Restored attest.Time `json:"restored,omitzero"` // the last restore that is accounted for
}

// balance updates d with a new reading, and returns an alarm and true if the count has
// fallen too far or stays unexplained. count is the device's count, unseen is the signers'
// total of signatures that they requested but never received, and logged is the log's
// count. patience is how long the log may take to catch up.
func (d *deviceRecord) balance(certificate string, count, unseen, logged int64, now attest.Time, patience time.Duration) (Alarm, bool) {
	// Update the record first. The device may have counted the signatures that a signer
	// requested in vain, and it may have lost some of its count.
	newlyUnseen := unseen - d.Retries
	if newlyUnseen < 0 { // the signer restarted, and its counter with it
		newlyUnseen = unseen
	}
	before, least := d.Count, d.Least
	d.Count = count
	d.Retries = unseen
	d.Looked = now
	if newlyUnseen > 0 {
		d.Explained += newlyUnseen
		d.Needed = max(d.Needed, d.Explained) // the device may not have counted them yet
	}
	if count < before {
		d.applyLoss(before - count)
	}
	d.advancePeriod(count, logged, now)

	// Check that the count has not fallen further than a power loss explains.
	if count < least {
		return alarm(DeviceCount, fmt.Sprintf("%s %d to %d", certificate, before, count),
			"the HSM's count of signatures for certificate %s went back from %d to %d, but after a power loss it would be at least %d: "+
				"an old backup was restored, or this is another HSM, and no restore is recorded", certificate, before, count, least), true
	}

	// Check that the log explains the count. If it does not, remember the count in d.Ahead,
	// and raise the alarm only if the log has not caught up with it in time.
	if count-logged <= d.Explained {
		d.Ahead, d.Since = 0, 0
		return Alarm{}, false
	}
	if d.Since.IsZero() || d.Ahead-logged <= d.Explained { // a new excess: the log has caught up with any earlier one
		d.Ahead, d.Since = count, now
	}
	if now < d.Since.Add(patience) {
		return Alarm{}, false
	}
	excess := d.Ahead - logged - d.Explained
	a := alarm(DeviceCount, fmt.Sprintf("%s at %d", certificate, d.Ahead),
		"the HSM counts %d signatures for certificate %s, of which the log and recorded attempts explain %d: %d are unexplained",
		d.Ahead, certificate, logged+d.Explained, excess)
	d.Explained += excess // so that this excess is reported only once
	d.Ahead, d.Since = 0, 0
	return a, true
}

// restore resets the baseline after the device was restored from a backup. count is the
// restored device's count, and logged is the log's count at that time. Any excess that was
// observed on the old device must still be logged.
func (d *deviceRecord) restore(finished attest.Time, count, logged int64, now attest.Time) {
	// owed is the excess on the old device that the log did not explain yet.
	owed := max(0, d.Count-d.Explained-logged)
	d.Explained = count - logged - owed
	d.Count, d.Restored = count, finished
	d.Ahead, d.Since = 0, 0 // restart the wait: the signer could not finish its work without a device
	d.Period = now
	d.Begun = count
	d.Needed = d.Explained
	d.Least = min(d.Least, count)
}

// applyLoss lowers the record by lost, the amount by which the device's count has fallen.
// Needed is no longer meaningful after that, and stays too high until the next period.
func (d *deviceRecord) applyLoss(lost int64) {
	d.Explained -= lost
	if !d.Since.IsZero() {
		d.Ahead -= lost
	}
	d.Begun, d.Least = min(d.Begun, d.Count), min(d.Least, d.Count)
}

// advancePeriod updates Needed. If the current period is over, it discards the part of
// Explained that was not needed, and starts a new period.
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
