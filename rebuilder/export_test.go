package rebuilder

import "time"

// ResubscribeAfter sets the first pause after a subscription has ended. Call it before Run.
func (a *Agent) ResubscribeAfter(pause time.Duration) { a.resubscribe.First = pause }
