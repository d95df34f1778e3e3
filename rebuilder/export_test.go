package rebuilder

import (
	"context"
	"errors"
	"time"
)

// ResubscribeAfter sets the first pause after a subscription has ended. Call it before Run.
func (a *Agent) ResubscribeAfter(pause time.Duration) { a.resubscribe.First = pause }

// AskStatusEvery sets the pause between questions about a release that is being built. Call it before Run.
func (a *Agent) AskStatusEvery(pause time.Duration) { a.statusPause = pause }

// ComplainOnce does about the decisions in the spool what Once does at its end.
func (a *Agent) ComplainOnce(ctx context.Context) error {
	return errors.Join(a.disputeAll(), (&run{Agent: a}).deliverComplaints(ctx))
}
