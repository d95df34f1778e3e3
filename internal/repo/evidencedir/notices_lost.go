package evidencedir

import (
	"context"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// loadNotices sets u.notices to the coordinator's notices, plus the withdrawals and lifts
// in the repository's notices file that the coordinator has lost in a restore from backup. A
// lift is the admins' approval that ends a withdrawal. Clients and the next restore can get
// these notices only from this file.
//
// It first sends the lost notices to the coordinator, so that the signers obey them again.
func (u *update) loadNotices(ctx context.Context) error {
	if err := u.downloadNotices(ctx); err != nil {
		return err
	}
	// A file that is missing or damaged has nothing to keep.
	path := u.dir.local(evidencelayout.NoticesPath(u.dir.suite))
	data, _ := userfile.ReadFile(path, evidencelayout.MaxNotices)
	served, _ := evidencelayout.ParseNotices(data)
	if err := u.resendLost(ctx, served); err != nil {
		return err
	}
	// Without its lift, a client that has once seen a withdrawal would refuse the file
	// forever.
	u.notices.Approvals = append(u.notices.Approvals, u.lostLifts(served.Approvals)...)
	return u.keepWithdrawals(ctx, path, served.Withdrawals)
}

// resendLost sends the coordinator the valid lifts and withdrawals in served that it lacks,
// except for lifted withdrawals. If it accepts any, resendLost downloads u.notices again. A
// refusal is no error: the coordinator may have lost the withdrawn release too.
func (u *update) resendLost(ctx context.Context, served evidencelayout.Notices) error {
	lifts := u.lostLifts(served.Approvals)
	isSettled := liftedBy(slices.Concat(u.notices.Approvals, lifts))
	for _, w := range u.notices.Withdrawals {
		isSettled[w.Statement.Digest()] = true
	}
	// The lifts come first, because the coordinator does not store the withdrawal of a file
	// that is still withdrawn.
	var requests []bus.WithdrawRequest
	for _, e := range lifts {
		requests = append(requests, bus.WithdrawRequest{Approval: e})
	}
	for _, w := range served.Withdrawals {
		if isSettled[w.Statement.Digest()] {
			continue
		}
		if _, err := lostnames.OpenWithdrawal(w.Statement, u.chain.Since(0)); err == nil {
			requests = append(requests, bus.WithdrawRequest{Withdrawal: w.Statement})
		}
	}
	hasChanged := false
	for _, q := range requests {
		_, err := u.Conn.Withdraw(ctx, q)
		if err != nil && !slices.Contains(rejections, bus.KindOf(err)) {
			return err
		}
		hasChanged = hasChanged || err == nil
	}
	if !hasChanged {
		return nil
	}
	return u.downloadNotices(ctx)
}

// rejections are the kinds of errors with which a coordinator rejects a statement for good.
var rejections = []bus.Kind{bus.KindNotFound, bus.KindDenied, bus.KindInvalid, bus.KindConflict}

// lostLifts returns the valid lifts in servedApprovals that u.notices lacks.
func (u *update) lostLifts(servedApprovals []*attest.Envelope) (lifts []*attest.Envelope) {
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
			lifts = append(lifts, e)
		}
	}
	return lifts
}

// keepWithdrawals adds to u.notices the valid withdrawals in servedWithdrawals that the
// coordinator no longer returns, unless the admins have lifted them. path is only used in
// warnings.
//
// After a restore, the log can record a withdrawal as lost, so that signers obey it again.
// keepWithdrawals warns about each kept withdrawal without such a record, and puts its files
// into u.loss.withdrawn.
func (u *update) keepWithdrawals(ctx context.Context, path string, servedWithdrawals []evidencelayout.Withdrawal) error {
	coordinatorHas := map[attest.Digest]bool{}
	for _, w := range u.notices.Withdrawals {
		// The withdrawal of a release has an Opening, and names its files through the
		// release's decisions. If the coordinator has lost these decisions, its copy names
		// no file and does not count, so the served copy is kept.
		coordinatorHas[w.Statement.Digest()] = len(w.Decisions) > 0 || w.Opening == nil
	}
	lifted := liftedBy(u.notices.Approvals)
	u.loss.withdrawn = map[attest.Digest]evidencelayout.Withdrawn{}
	var kept []evidencelayout.Withdrawal
	for _, w := range servedWithdrawals {
		statement := w.Statement.Digest()
		if coordinatorHas[statement] {
			continue
		}
		// Verify w as a client would, which also yields the files that it covers.
		var known evidencelayout.Known
		known.Learn(evidencelayout.Notices{Withdrawals: []evidencelayout.Withdrawal{w}}, u.chain)
		files := newSortedSet(slices.Collect(maps.Keys(known.Withdrawals)))
		if len(files) == 0 {
			// Clients ignore it too, unless it counts with a policy that only they have.
			if u.loss.policy != nil {
				kept = append(kept, w)
			}
			continue
		}
		inForce, err := u.isLostAndInForce(ctx, statement, files)
		if err != nil {
			return err
		}
		if inForce {
			kept = append(kept, w)
		} else if !lifted[statement] {
			kept = append(kept, w)
			// known has learned only w, so its first entry for a file describes w.
			withdrawal := known.Withdrawals[files[0]][0]
			for _, file := range files {
				u.loss.withdrawn[file] = withdrawal
			}
			u.warnUnknownWithdrawal(path, withdrawal, files[0])
		}
	}
	u.notices.Withdrawals = append(kept, u.notices.Withdrawals...)
	return nil
}

func (u *update) warnUnknownWithdrawal(path string, w evidencelayout.Withdrawn, file attest.Digest) {
	u.warnf("%s has a withdrawal by %s %s (%q) that the coordinator does not know, probably because of a restore; "+
		"signers do not obey it until you repeat it with %s; then delete the notices and publish again",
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
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(items.Withdrawals, isSame) {
			return true, nil
		}
	}
	return false, nil
}
