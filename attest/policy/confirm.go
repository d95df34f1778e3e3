package policy

import (
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// ErrTooLate indicates that the log's witnesses saw a decision too late, or that keys were
// not valid by the witnesses' timestamps. The coordinator also uses it if it can no longer
// get a decision confirmed under the release's policy. The release expires, and may be
// retried.
var ErrTooLate = errors.New("decision is invalid by the witnesses' time")

// Seen holds the times at which the log's witnesses saw a release's opening and its
// decision. Each is the time of the cosignature that completed the witness quorum, on a
// checkpoint that includes the entry.
type Seen struct {
	Opening  attest.Time
	Decision attest.Time
}

// Confirm evaluates a decision again with the witnesses' timestamps, because the
// coordinator and the signer could set their own clocks to any time. The caller must have
// checked that d follows from c (see [Follows]) and comes after its opening, the entry that
// starts the release, in the log.
//
// The case must still be Agreed on the decided artifact set under two stricter conditions:
//
//   - It is evaluated at the later of the decision's own time and seen.Decision. So a
//     decision fails if the witnesses saw it more than [Grace] after the deadline, or after
//     the expiry of the policy or of a key that the agreement depends on.
//   - Rebuilder keys must have been valid from the earliest of the opening's own time,
//     seen.Opening and seen.Decision. seen.Decision is among these because a checkpoint
//     that includes the decision also includes the opening.
//
// Errors wrap [ErrTooLate].
func Confirm(c Case, d attest.Decision, seen Seen) error {
	since := min(c.Opening.Opened, seen.Opening, seen.Decision)
	at := max(d.Decided, seen.Decision)
	v := evaluate(c, at, since)
	if v.Outcome != Agreed {
		return fmt.Errorf("%w: opening seen at %v, decision at %v: %s: %s", ErrTooLate, seen.Opening, seen.Decision, v.Outcome, v.Explanation)
	}
	if v.Set != d.Set {
		return fmt.Errorf("%w: opening seen at %v, decision at %v: the operators agree on another artifact set", ErrTooLate, seen.Opening, seen.Decision)
	}
	return nil
}
