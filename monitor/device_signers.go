package monitor

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// signerRecord adds up what one signer says about unseen signatures, over its restarts.
type signerRecord struct {
	Started int64 `json:"started"` // of its process at the last look; 0 if it does not say
	Unseen  int64 `json:"unseen"`  // by that process
	Earlier int64 `json:"earlier"` // by those before it
}

// readSigners returns what all signers say about the device that they share. Each of them is needed:
// only it can explain the signatures that it began and another one finished.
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
	for _, r := range w.state.Signers { // also those that have left the settings, so that the sum never falls
		all.unseen += r.Earlier + r.Unseen
	}
	return all, nil
}

func (r *signerRecord) update(c counts) {
	if c.started != r.Started || c.unseen < r.Unseen {
		r.Earlier += r.Unseen
	}
	r.Started = c.started
	r.Unseen = c.unseen
}

// add takes in what one more signer says, but for its unseen signatures.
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

// withoutCount returns the certificates in two lists for which no signer has a count, each once.
func (c *counts) withoutCount(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(certificate string) bool {
		_, counted := c.made[certificate]
		return counted
	})
}
