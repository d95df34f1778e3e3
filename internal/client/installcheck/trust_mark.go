package installcheck

import (
	"fmt"
	"maps"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// highWaterMark records the newest policy and the number of withdrawals (signed statements
// that stop a file) that the machine has seen of a repository. Both numbers only grow.
//
// If a full disk prevents a command from storing a withdrawal or a policy, later commands
// must detect the loss, because the server may be unreachable by then, or serve older
// files. So the mark is stored as the name of an empty file, which can be renamed even on a
// full disk.
type highWaterMark struct {
	policy      uint64 // the newest serial
	withdrawals int    // including the lifted withdrawals
}

const markFormat = "seen-policy-%d-withdrawals-%d"

func (m highWaterMark) fileName() string { return fmt.Sprintf(markFormat, m.policy, m.withdrawals) }

func (m highWaterMark) merge(other highWaterMark) highWaterMark {
	return highWaterMark{max(m.policy, other.policy), max(m.withdrawals, other.withdrawals)}
}

// knownMark returns the mark of the policies and withdrawals that are in memory.
func (r *repository) knownMark() highWaterMark {
	statements := map[attest.Digest]bool{}
	// Count withdrawals that the admins have lifted (canceled) too, because the repository
	// then serves the lift in place of the withdrawal.
	maps.Copy(statements, r.seen.Notices.Lifted)
	for _, withdrawals := range r.seen.Notices.Withdrawals {
		for _, w := range withdrawals {
			statements[w.Statement] = true
		}
	}
	return highWaterMark{r.chain.Newest().Serial, len(statements)}
}

// loadMark reads the stored mark. There may be none, because earlier versions of this
// program stored none. If there are several, as after restoring a backup over the
// directory, it takes the maximum.
func (r *repository) loadMark() error {
	names, err := namesIn(r.path(""))
	for _, name := range names {
		var found highWaterMark
		if _, err := fmt.Sscanf(name, markFormat, &found.policy, &found.withdrawals); err == nil {
			r.mark = r.mark.merge(found)
			r.markFile = name
		}
	}
	return err
}

// raiseMark raises the stored mark to at least [repository.knownMark].
func (r *repository) raiseMark() (err error) {
	r.mark = r.mark.merge(r.knownMark())
	name := r.mark.fileName()
	switch r.markFile {
	case name:
		return nil
	case "":
		err = installFile(r.path(name), nil)
	default:
		err = os.Rename(r.path(r.markFile), r.path(name))
	}
	if err != nil {
		return err
	}
	r.markFile = name
	return durable.SyncDirectory(r.path(""))
}

// checkNothingLost returns an error if this command could not store its update, or if the
// stored mark shows that the machine has seen a policy or withdrawals that it now lacks.
func (r *repository) checkNothingLost() error {
	if r.unstored != nil {
		return r.unstored
	}
	known := r.knownMark()
	var lost string
	switch {
	case known.policy < r.mark.policy:
		lost = fmt.Sprintf("policy %d", r.mark.policy)
	case known.withdrawals < r.mark.withdrawals:
		lost = words.Count(r.mark.withdrawals-known.withdrawals, "withdrawal")
	default:
		return nil
	}
	return failure.Advise(fmt.Errorf("this machine has seen %s, which it could not store in %s", lost, r.machine.State),
		"when that directory has free space and an up-to-date server of the repository is reachable, run %s", r.machine.Command("refresh"))
}
