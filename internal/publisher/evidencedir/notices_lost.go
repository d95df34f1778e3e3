package evidencedir

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
)

// keepLostWithdrawals adds the withdrawals of the served file that a restore has lost together with their
// releases. The coordinator then knows that they are in force, but lacks the statements that clients verify.
// New clients, and the next restore, can get those statements only from this file.
func (u *update) keepLostWithdrawals(ctx context.Context, path string) error {
	current := map[attest.Digest]bool{}
	for _, w := range u.notices.Withdrawals {
		// The withdrawal of a release names no file without the decisions, which may be lost too.
		current[w.Statement.Digest()] = len(w.Decisions) > 0 || w.Opening == nil
	}
	var lost []repoevidence.Withdrawal
	for _, w := range servedWithdrawals(path) {
		if current[w.Statement.Digest()] {
			continue
		}
		inForce, err := u.isLostAndInForce(ctx, w)
		if err != nil {
			return err
		}
		if inForce {
			lost = append(lost, w)
		}
	}
	u.notices.Withdrawals = append(lost, u.notices.Withdrawals...)
	return nil
}

// servedWithdrawals returns none if the file is missing or damaged.
func servedWithdrawals(path string) []repoevidence.Withdrawal {
	data, _ := userfile.ReadFile(path, repoevidence.MaxNotices)
	served, _ := repoevidence.ParseNotices(data)
	return served.Withdrawals
}

// isLostAndInForce reports whether the log has a withdrawal as a lost item that the admins have not lifted.
func (u *update) isLostAndInForce(ctx context.Context, w repoevidence.Withdrawal) (bool, error) {
	var verified repoevidence.Known
	verified.Learn(repoevidence.Notices{Withdrawals: []repoevidence.Withdrawal{w}}, u.chain)
	isSame := func(item attest.LostWithdrawal) bool { return item.Statement == w.Statement.Digest() }
	for file := range verified.Withdrawals {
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
