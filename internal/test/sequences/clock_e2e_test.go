//go:build e2e

package sequences_test

import (
	"sync/atomic"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/signer"
)

// shortExemption is how long a short exemption lasts. The signers' clock skips to its end,
// and must then still be close enough to the database's clock, which a test cannot set.
const shortExemption = signer.MaxClockSkew - time.Minute

// clock simulates time for the two decisions that depend on it: the signers check the end
// of an exemption, and the coordinator checks the deadline of an attempt.
type clock struct {
	skippedTo atomic.Int64 // in Unix time
	shortEnd  attest.Time  // of all short exemptions that last now
	deadlines harness.Deadlines
}

// now is the signers' time. After a skip it stands still until the real time has caught up.
func (c *clock) now() time.Time {
	return max(attest.At(time.Now()), attest.Time(c.skippedTo.Load())).Time()
}

// endOfShortExemption returns the time to which the clock will skip next.
func (c *clock) endOfShortExemption() attest.Time {
	if c.shortEnd == 0 {
		c.shortEnd = max(attest.At(time.Now().Add(shortExemption)), attest.At(c.now())+1)
	}
	return c.shortEnd
}

func (c *clock) skipToShortEnd() {
	c.skippedTo.Store(int64(c.endOfShortExemption()))
	c.shortEnd = 0
}
