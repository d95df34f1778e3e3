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

// highWaterMark records the newest policy and the number of withdrawals that the machine
// has seen of a repository. Both numbers only grow.
//
// If a full disk prevents a command from storing a withdrawal or a policy, later commands
// must detect the loss, because the server may be unreachable by then, or serve older
// files. So the mark is stored as the name of an empty file. Renaming that file needs
// neither a free block nor a free inode.
type highWaterMark struct {
	policy      uint64 // the newest serial
	withdrawals int    // including the lifted withdrawals
}

const markFormat = "seen-policy-%d-withdrawals-%d"

func (m highWaterMark) fileName() string { return fmt.Sprintf(markFormat, m.policy, m.withdrawals) }

func (m highWaterMark) merge(other highWaterMark) highWaterMark {
	return highWaterMark{max(m.policy, other.policy), max(m.withdrawals, other.withdrawals)}
}

// knownMark returns the mark of the trust file and the notices that are in memory.
func (r *repository) knownMark() highWaterMark {
	statements := map[attest.Digest]bool{}
	// A lift counts in place of its withdrawal, because the repository then stops serving the withdrawal.
	maps.Copy(statements, r.seen.Notices.Lifted)
	for _, withdrawals := range r.seen.Notices.Withdrawals {
		for _, w := range withdrawals {
			statements[w.Statement] = true
		}
	}
	return highWaterMark{r.chain.Newest().Serial, len(statements)}
}

// loadMark reads the stored mark. Earlier versions of this program stored none, and a backup that was restored
// over the directory leaves several.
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

// raiseMark raises the stored mark to cover the trust file and the notices that are in
// memory.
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

// checkNothingLost returns an error if this command or an earlier command could not store a policy or a
// withdrawal, and the machine still lacks it.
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
