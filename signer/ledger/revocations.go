package ledger

import (
	"context"

	"github.com/reprosign/reprosign/attest/translog"
)

// Revocations returns the revocations of signing certificates among the log entries that
// the ledger has read, without contacting a coordinator. It also works while the ledger has
// halted, but returns none if [Open] found a recorded fork and so loaded nothing. It fails
// only if ctx ends before it gets the ledger's lock.
func (l *Ledger) Revocations(ctx context.Context) ([]translog.RevocationFact, error) {
	select {
	case l.sem <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer l.unlock()
	return l.follower.Revocations(), nil
}
