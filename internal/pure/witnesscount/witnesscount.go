// Package witnesscount computes how many witnesses must respond before a log may grow. The
// sequencer enforces these numbers, and a restore reports them.
package witnesscount

// ToVouch returns how many witnesses must confirm that they know no larger log. Any group
// of this size overlaps with every earlier quorum.
func ToVouch(witnesses, quorum int) int { return witnesses - quorum + 1 }

// ToStart returns how many witnesses a coordinator must reach after its start. They first vouch for the
// size of the log, and then cosign.
func ToStart(witnesses, quorum int) int { return max(quorum, ToVouch(witnesses, quorum)) }
