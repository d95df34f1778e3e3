package signingkey

import (
	"fmt"
	"maps"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Restore is the recorded state of restores of the signing device from a backup. Monitors
// compare the device's signature counters with the signatures that the log and the signer's
// records explain. A restore resets the counters to the values in the backup, so monitors
// need to know of it (docs/design/invariants.md, 11).
type Restore struct {
	// Begun is when a restore began that is neither finished nor abandoned; zero if there is none.
	Begun time.Time
	// Finished is when the last restore was finished, or zero if there was none. It
	// increases with every restore. The fields below describe that restore.
	Finished time.Time
	// Counts are the restored device's counts of signatures, by key id.
	Counts map[string]uint64
	// Recorded is the number of signatures outside the log that [State.Record] had recorded
	// when the restore was finished, by key ID.
	Recorded map[string]int
	// Entries is the number of log entries before the restore, and Leaf the hash of the
	// last entry.
	Entries int64
	Leaf    attest.Digest
}

// The steps of a restore in the record.
const (
	restoreBegun     = "begun"
	restoreAbandoned = "abandoned"
	restoreFinished  = "finished"
)

// BeginRestore records that the device is about to be restored from a backup. entries and
// leaf are the size and the last leaf hash of the signer's copy of the log. If they are
// unknown, pass zero; monitors are then less exact for some hours. The error wraps
// [ErrNoState] if the state directory does not exist.
func (s State) BeginRestore(now time.Time, entries int64, leaf attest.Digest) error {
	return s.recordRestore(record{Time: now, Restore: restoreBegun, Entries: entries, Leaf: leaf})
}

// AbandonRestore undoes the last [State.BeginRestore], if the device has refused the backup and is
// unchanged.
func (s State) AbandonRestore(now time.Time) error {
	return s.recordRestore(record{Time: now, Restore: restoreAbandoned})
}

// FinishRestore records the restored device's signature counters, by key ID. It does
// nothing unless a restore has begun, so repeating a command cannot hide a signature from
// monitors.
func (s State) FinishRestore(counts map[string]uint64, now time.Time) error {
	r, err := s.Restore()
	if err != nil || r.Begun.IsZero() {
		return err
	}
	if next := r.Finished.Add(time.Second); now.Before(next) { // monitors identify a restore by its time
		now = next
	}
	return s.recordRestore(record{Time: now, Restore: restoreFinished, Counts: counts})
}

func (s State) recordRestore(r record) error {
	if err := s.appendRecord(r); err != nil {
		return fmt.Errorf("recording the restore for the HSM's count: %w", err)
	}
	return nil
}

// Restore returns the recorded state of restores.
func (s State) Restore() (Restore, error) {
	records, err := s.readRecords()
	if err != nil {
		return Restore{}, err
	}
	var last Restore
	var begun []record // several, if a command was interrupted and run again
	recorded := map[string]int{}
	for _, r := range records {
		switch {
		case r.Key != "":
			recorded[r.Key]++
		case r.Restore == restoreBegun:
			begun = append(begun, r)
		// Ignore the end of a restore that has not begun.
		case len(begun) == 0:
		case r.Restore == restoreAbandoned:
			begun = begun[:len(begun)-1]
		case r.Restore == restoreFinished:
			newest := begun[len(begun)-1]
			last = Restore{Finished: r.Time, Counts: r.Counts, Recorded: maps.Clone(recorded), Entries: newest.Entries, Leaf: newest.Leaf}
			begun = nil
		}
	}
	if len(begun) > 0 {
		last.Begun = begun[0].Time
	}
	return last, nil
}
