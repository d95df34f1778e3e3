// Package witnesscount says how many witnesses must answer before a log may grow. The sequencer enforces
// these numbers, and a restore announces them.
package witnesscount

// ToVouch returns how many witnesses must say that they know no larger log. Any group of this size has a
// member of every earlier quorum.
func ToVouch(witnesses, quorum int) int { return witnesses - quorum + 1 }

// ToStart returns how many witnesses a coordinator must reach after its start. They first vouch for the
// size of the log, and then cosign.
func ToStart(witnesses, quorum int) int { return max(quorum, ToVouch(witnesses, quorum)) }
