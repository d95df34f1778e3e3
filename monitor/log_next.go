package monitor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// isNext reports whether the verified checkpoint c belongs to a successor of the log whose
// last accepted checkpoint is seen. When the admins end a log, as after restoring a backup,
// they sign a policy that names a next log with a new origin (name) and key. That log may
// lack the last entries of the ended log.
//
// So isNext is true if a known policy has seen's origin, and neither the newest such policy
// nor an earlier one has c's origin.
func (w *watch) isNext(seen, c translog.Checkpoint) bool {
	reachedSeen := false
	for _, v := range slices.Backward(w.auditor.follower.Chain().Since(0)) {
		reachedSeen = reachedSeen || v.Log.Origin == seen.Origin
		if reachedSeen && v.Log.Origin == c.Origin {
			return false
		}
	}
	return reachedSeen
}

// loss describes the entries that the monitor has read from an ended log and that the next
// log lacks.
type loss struct {
	from       int64 // the first entry that differs
	kinds      map[translog.Kind]int
	signatures map[string]int64 // by certificate
}

// String returns the number of lost entries of each kind.
func (l loss) String() string {
	var counts []string
	for _, kind := range slices.Sorted(maps.Keys(l.kinds)) {
		counts = append(counts, fmt.Sprintf("%d %s", l.kinds[kind], kind))
	}
	if len(counts) == 0 {
		return "none of them was read"
	}
	return strings.Join(counts, ", ")
}

// findLoss compares the stored entries with the tree of next. The first entry that differs,
// and all entries after it, count as lost.
func (w *watch) findLoss(ctx context.Context, next translog.Checkpoint) (loss, error) {
	l := loss{kinds: map[translog.Kind]int{}, signatures: map[string]int64{}}
	var leaves [][]byte
	err := w.store.readFacts(w.state.Entries, func(f translog.Fact) (err error) {
		// l.kinds is empty until the first lost entry. Until then, l.from is the index of
		// f.
		if len(l.kinds) == 0 && l.from < next.Size {
			if l.from%translog.TileWidth == 0 {
				if leaves, err = w.log.Tree(next).Leaves(ctx, l.from/translog.TileWidth); err != nil {
					return err
				}
			}
			if attest.Digest(translog.LeafHash(leaves[l.from%translog.TileWidth])) == f.Leaf {
				l.from++
				return nil
			}
		}
		l.kinds[f.Kind]++
		_, made := signaturesOf(&f)
		l.signatures[made.Certificate] += int64(made.Count)
		return nil
	})
	return l, err
}

// switchToNextLog starts over with the log that succeeds an ended log, and reports whether
// reading can proceed. seen is the last checkpoint of the ended log. next is the checkpoint
// of its successor, and note is next in its signed form.
//
// A monitor authorizes nothing, so it needs nobody's consent for the switch. It raises an
// alarm about the lost entries, and keeps a copy of its files about the ended log.
func (w *watch) switchToNextLog(ctx context.Context, note []byte, seen, next translog.Checkpoint) (bool, error) {
	lost, err := w.findLoss(ctx, next)
	if err != nil {
		w.recordUnreachable(err)
		return false, nil
	}
	copyPath, err := w.store.keepCopy("ended-" + seen.Origin)
	if err != nil {
		return false, errors.Join(errors.New("keeping the state of the ended log"), err)
	}
	for i := range w.state.Alarms {
		// The next log reuses these entry numbers. So mark their alarms as no longer
		// standing, and prefix Cause, which identifies an alarm, with the ended log's
		// origin.
		if a := &w.state.Alarms[i]; a.Entry != nil && *a.Entry >= lost.from {
			a.Cause, a.Stands = seen.Origin+" "+a.Cause, false
		}
	}
	// The HSM's count of signatures includes those of the lost entries. Add them to the
	// amount by which that count may exceed the log's.
	for certificate, record := range w.state.Device {
		record.Explained += lost.signatures[certificate]
		w.state.Device[certificate] = record
	}
	w.resolveKind(Shrunk)
	w.raiseOnce(alarm(NextLog, next.Origin, "log %s has ended; the next log %s lacks its entries %d to %d (%v); they are described in %s",
		seen.Origin, next.Origin, lost.from, seen.Size-1, lost, copyPath))

	// Read the next log from its first entry. tracePolicies creates the new auditor.
	w.state.Seen = note
	w.state.First = w.time()
	w.auditor = nil
	w.state.forgetEntries()
	if err := w.store.save(w.state, nil); err != nil {
		return false, err
	}
	return w.tracePolicies(ctx), nil
}
