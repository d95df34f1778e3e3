package evidencedir

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// loss is what a repository knows and its coordinator does not, because the coordinator was
// restored from a backup. The signer cannot enforce it, so [Writer.CheckPackages] does.
type loss struct {
	// withdrawn has the files whose withdrawal the coordinator does not know.
	withdrawn map[attest.Digest]evidencelayout.Withdrawn
	// policy is the first policy that the coordinator has lost and not dropped, or nil. If
	// it is set, isListed reports whether an index of the repository lists a file.
	policy   *policy.Version
	isListed func(attest.Digest) bool
}

// LostPolicy returns the first policy of served that known lacks, if the admins of a policy
// in known have signed it as that policy's successor. Otherwise it returns nil.
func LostPolicy(known, served *policy.Chain) *policy.Version {
	for _, v := range served.Since(0) {
		_, isKnown := known.ByDigest(v.Digest)
		previous, follows := known.ByDigest(v.Previous)
		if isKnown || !follows {
			continue
		}
		if chain, err := policy.Pin(previous.Envelope); err == nil && chain.Add(v.Envelope) == nil {
			return v
		}
	}
	return nil
}

// DroppedPolicy returns the record with which the log says that a restore has left out
// dropped, and all policies that follow from it, on purpose. The record has the form of a
// lost name, which every reader of the log understands.
func DroppedPolicy(dropped *policy.Version) attest.LostName {
	return attest.LostName{Suite: "dropped-policies", Name: fmt.Sprintf("policy-%d.json", dropped.Serial), SHA256: dropped.Digest}
}

// findLostPolicy sets u.loss.policy if the served trust file has a policy that the
// coordinator has lost, and that no restore has dropped.
func (u *update) findLostPolicy(ctx context.Context) error {
	served, err := config.LoadPolicy(u.dir.local(evidencelayout.TrustPath(u.dir.suite)))
	if err != nil {
		return nil //nolint:nilerr // A file that is missing or damaged proves nothing.
	}
	lost := LostPolicy(u.chain, served)
	if lost == nil {
		return nil
	}
	records, err := u.Conn.LostAbout(ctx, lost.Digest)
	if err != nil {
		return err
	}
	if slices.Contains(records.Names, DroppedPolicy(lost)) {
		return nil
	}
	if err := u.load(); err != nil {
		return err
	}
	u.loss.policy = lost
	u.loss.isListed = u.inventory.needs
	return nil
}

// CheckPackages returns an error if the next index must not list packages, because of what
// the coordinator has lost in a restore. It relies on the last [Writer.Refresh].
//
// No index may list a file that the repository's notices withdraw. While the repository has
// a lost policy, which may have removed a key, only a rollback may add a file.
func (w *Writer) CheckPackages(packages []attest.Digest, isRollback bool) error {
	for _, file := range packages {
		if withdrawal, found := w.loss.withdrawn[file]; found {
			err := fmt.Errorf("the repository says that %s %s has withdrawn sha256:%v (%q), and the coordinator has lost that withdrawal", withdrawal.Role, withdrawal.By, file, withdrawal.Reason)
			return failure.Advise(err, "leave the file out; if the withdrawal was a mistake, see docs/reference/restore.md#if-the-repository-knows-more")
		}
		if lost := w.loss.policy; lost != nil && !isRollback && !w.loss.isListed(file) {
			err := fmt.Errorf("the repository has policy %d, which the coordinator has lost in a restore, so it takes no new package", lost.Serial)
			err = failure.Advise(err, "to drop that policy, stop the server, and run there: `reprosign restore --in-place --drop-policy %d --remote REMOTE`", lost.Serial)
			return failure.Advise(err, "to keep that policy, restore the backup again, into an empty directory and with --remote REMOTE; for a repository in a directory, pass --evidence instead")
		}
	}
	return nil
}

// HasLoss reports whether [Writer.CheckPackages] can fail, so that a caller need not read a
// large index in vain.
func (w *Writer) HasLoss() bool { return len(w.loss.withdrawn) > 0 || w.loss.policy != nil }
