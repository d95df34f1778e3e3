package ledger

import (
	"context"

	"github.com/reprosign/reprosign/attest/policy"
)

// Verified returns the newest checkpoint that the ledger has verified, or nil if there is
// none, and the newest policy that it knows. It also works while the ledger has halted, but
// returns no checkpoint if [Open] found a recorded fork and so loaded nothing. It fails
// only if ctx ends before it gets the ledger's lock.
func (l *Ledger) Verified(ctx context.Context) (checkpoint []byte, newest *policy.Version, err error) {
	select {
	case l.sem <- struct{}{}:
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	defer l.unlock()
	checkpoint = l.note
	// If the ledger has emptied its file and is reading the log again, the checkpoint from
	// before that is the newest until the ledger has caught up.
	if l.awaited.reached.Size > l.follower.Confirmed().Size {
		checkpoint = l.awaited.Checkpoint
	}
	return checkpoint, l.follower.Chain().Newest(), nil
}
