package monitor

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// signerRecord accumulates one signer's count of unseen signatures across its restarts. An
// unseen signature is one that the device (the HSM) may have made and counted without it
// reaching the log, for example because the response was lost.
type signerRecord struct {
	Started int64 `json:"started"` // start time of its process at the last reading; 0 if not reported
	Unseen  int64 `json:"unseen"`  // count of the current process
	Earlier int64 `json:"earlier"` // sum of the counts of earlier processes
}

// readSigners reads and merges the metrics of all signers that share the device. It fails
// if any signer cannot be read, because only that signer can account for signatures that it
// started and another signer finished.
func (w *watch) readSigners(ctx context.Context) (counts, error) {
	sources := append([]Source{w.Device}, w.FurtherSigners...)
	for len(w.state.Signers) < len(sources) {
		w.state.Signers = append(w.state.Signers, signerRecord{})
	}
	all := counts{made: map[string]int64{}, keys: map[string]string{}, recorded: map[string]int64{}}
	for i, source := range sources {
		c, err := readCounts(ctx, source)
		if err != nil && len(sources) > 1 {
			err = fmt.Errorf("signer %d of %d: %w", i+1, len(sources), err)
		}
		if err != nil {
			return counts{}, err
		}
		w.state.Signers[i].update(c)
		all.add(c)
	}
	// Include signers that are no longer configured, so that the sum never falls.
	for _, r := range w.state.Signers {
		all.unseen += r.Earlier + r.Unseen
	}
	return all, nil
}

// update records a new reading. A changed start time or a lower count means that the signer
// has restarted and counts from zero again.
func (r *signerRecord) update(c counts) {
	if c.started != r.Started || c.unseen < r.Unseen {
		r.Earlier += r.Unseen
	}
	r.Started = c.started
	r.Unseen = c.unseen
}

// add merges the counts of another signer into c, except for its unseen signatures. The
// signers read the same device, so the highest of its counts (made) is the newest. Each
// signer keeps its own recorded signatures, so these are added up. Of the restores of the
// device from a backup, the latest counts.
func (c *counts) add(other counts) {
	maps.Copy(c.keys, other.keys)
	for certificate, n := range other.made {
		c.made[certificate] = max(c.made[certificate], n)
	}
	for id, n := range other.recorded {
		c.recorded[id] += n
	}
	c.uncounted = c.withoutCount(c.uncounted, other.uncounted)
	c.unread = c.withoutCount(c.unread, other.unread)
	begun := max(c.restore.begun, other.restore.begun)
	if other.restore.finished > c.restore.finished {
		c.restore = other.restore
	}
	c.restore.begun = begun
}

// withoutCount returns the certificates in a or b that have no count in c.made, without
// duplicates.
func (c *counts) withoutCount(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(certificate string) bool {
		_, counted := c.made[certificate]
		return counted
	})
}
