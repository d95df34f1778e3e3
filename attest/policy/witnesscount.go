package policy

// This file computes how many witnesses must respond before a log may grow. A witness
// cosigns the log's checkpoints, and quorum is the number of cosignatures that a checkpoint
// needs. The coordinator enforces these numbers, and commands such as restore report them.

// WitnessesToVouch returns how many witnesses must confirm that they know no larger log than the
// coordinator's. Any group of this size overlaps with every earlier quorum, so one of its
// members would notice if the coordinator had lost cosigned entries.
func WitnessesToVouch(witnesses, quorum int) int { return witnesses - quorum + 1 }

// WitnessesToStart returns how many witnesses a coordinator must reach after its start. They first vouch for the
// size of the log, and then cosign.
func WitnessesToStart(witnesses, quorum int) int {
	return max(quorum, WitnessesToVouch(witnesses, quorum))
}
