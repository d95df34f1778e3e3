package evidencedir

import (
	"context"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
)

// keepServedNotices copies into u.notices the withdrawals and lifts that the existing
// notices file at path has, but that the coordinator has lost in a restore from backup. The
// notices file tells a repository's clients which files are withdrawn. A lift is the
// admins' approval that ends a withdrawal. Clients and the next restore can get these
// notices only from this file.
func (u *update) keepServedNotices(ctx context.Context, path string) error {
	// A file that is missing or damaged has nothing to keep.
	data, _ := userfile.ReadFile(path, repoevidence.MaxNotices)
	served, _ := repoevidence.ParseNotices(data)
	u.keepLifts(served.Approvals)
	return u.keepWithdrawals(ctx, path, served.Withdrawals)
}

// keepLifts adds to u.notices the valid lifts in servedApprovals that the coordinator
// lacks. Without its lift, a client that has once seen a withdrawal would refuse the file
// forever.
func (u *update) keepLifts(servedApprovals []*attest.Envelope) {
	coordinatorHas := map[attest.Digest]bool{}
	for _, e := range u.notices.Approvals {
		coordinatorHas[e.Digest()] = true
	}
	admins := u.chain.Newest().Admins
	for _, e := range servedApprovals {
		if coordinatorHas[e.Digest()] {
			continue
		}
		a, err := attest.OpenApproval(e, admins.Keys, admins.Threshold)
		if err == nil && a.Kind == attest.ApprovalLift {
			u.notices.Approvals = append(u.notices.Approvals, e)
		}
	}
}

// keepWithdrawals adds to u.notices the valid withdrawals in servedWithdrawals that the
// coordinator no longer returns, unless the admins have lifted them. path is only used in
// warnings.
//
// After a restore, the log can record a withdrawal as lost, so that signers obey it again.
// keepWithdrawals warns about each kept withdrawal without such a record.
func (u *update) keepWithdrawals(ctx context.Context, path string, servedWithdrawals []repoevidence.Withdrawal) error {
	coordinatorHas := map[attest.Digest]bool{}
	for _, w := range u.notices.Withdrawals {
		// The withdrawal of a release has an Opening, and names its files through the
		// release's decisions. If the coordinator has lost these decisions, its copy names
		// no file and does not count, so the served copy is kept.
		coordinatorHas[w.Statement.Digest()] = len(w.Decisions) > 0 || w.Opening == nil
	}
	lifted := liftedBy(u.notices.Approvals)
	var kept []repoevidence.Withdrawal
	for _, w := range servedWithdrawals {
		statement := w.Statement.Digest()
		if coordinatorHas[statement] {
			continue
		}
		// Verify w as a client would, which also yields the files that it covers.
		var known repoevidence.Known
		known.Learn(repoevidence.Notices{Withdrawals: []repoevidence.Withdrawal{w}}, u.chain)
		files := newSortedSet(slices.Collect(maps.Keys(known.Withdrawals)))
		if len(files) == 0 {
			continue // Clients ignore it too.
		}
		inForce, err := u.isLostAndInForce(ctx, statement, files)
		if err != nil {
			return err
		}
		if inForce {
			kept = append(kept, w)
		} else if !lifted[statement] {
			kept = append(kept, w)
			// known has learned only w, so its first entry for the file describes w.
			u.warnUnknownWithdrawal(path, known.Withdrawals[files[0]][0], files[0])
		}
	}
	u.notices.Withdrawals = append(kept, u.notices.Withdrawals...)
	return nil
}

func (u *update) warnUnknownWithdrawal(path string, w repoevidence.Withdrawn, file attest.Digest) {
	u.warnf("%s has a withdrawal by %s %s (%q) that the coordinator does not know, probably because of a restore; "+
		"clients obey it, but signers do not; repeat it with %s, then delete the notices and publish again",
		path, w.Role, w.By, w.Reason, u.Invocation.Here("withdraw", "sha256:"+file.String()))
}

// liftedBy returns the digests of the withdrawals that these approvals lift.
func liftedBy(approvals []*attest.Envelope) map[attest.Digest]bool {
	lifted := map[attest.Digest]bool{}
	for _, e := range approvals {
		a, err := attest.ParseApproval(e.Payload)
		if err != nil || a.Kind != attest.ApprovalLift {
			continue
		}
		for _, withdrawal := range a.Digests {
			lifted[withdrawal] = true
		}
	}
	return lifted
}

// isLostAndInForce reports whether the log records the withdrawal with the digest statement
// as a lost item about one of files, and the admins have not lifted it.
func (u *update) isLostAndInForce(ctx context.Context, statement attest.Digest, files []attest.Digest) (bool, error) {
	isSame := func(item attest.LostWithdrawal) bool { return item.Statement == statement }
	for _, file := range files {
		items, err := u.Conn.LostAbout(ctx, file)
		if bus.KindOf(err) == bus.KindInvalid {
			return false, nil // an older coordinator logs no lost items
		}
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(items.Withdrawals, isSame) {
			return true, nil
		}
	}
	return false, nil
}
