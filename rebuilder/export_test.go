package rebuilder

import (
	"context"
	"errors"
	"time"
)

// ResubscribeAfter sets the first pause after a subscription has ended. Call it before Run.
func (a *Agent) ResubscribeAfter(pause time.Duration) { a.resubscribe.First = pause }

// AskStatusEvery sets the interval at which the agent polls the status of a release that it
// is building. Call it before Run.
func (a *Agent) AskStatusEvery(pause time.Duration) { a.statusPause = pause }

// ComplainOnce checks the decisions in the spool and delivers any complaints, as Once does
// before it returns.
func (a *Agent) ComplainOnce(ctx context.Context) error {
	return errors.Join(a.disputeAll(), (&run{Agent: a}).deliverComplaints(ctx))
}
