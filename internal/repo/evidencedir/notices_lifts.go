package evidencedir

import (
	"context"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// warnOfOutdatedLifts warns about each outdated lift that a listed package depends on, and
// advises its renewal. A lift is the admins' approval that ends a withdrawal. It is
// outdated if only the admins of an earlier policy have signed it.
func (u *update) warnOfOutdatedLifts(ctx context.Context) error {
	lifts, err := query.OutdatedLifts(ctx, u.Conn, u.notices.Approvals, u.chain)
	if err != nil {
		return err
	}
	for _, lift := range lifts {
		isNeeded, err := u.listsFileFreedBy(ctx, lift)
		if err != nil {
			return err
		}
		if isNeeded {
			renewal := u.Invocation.Here("withdraw", "lift", lift.Withdrawal.Digest().String(), "--reason", "renewed", "--key", "KEY")
			u.warnf("the admins have changed since they lifted the withdrawal of a listed package (reason: %s), so machines with reprosign-verify that missed the lift refuse the package. "+
				"Have the admins run `%s`, and publish again", words.Plain(lift.Reason), renewal)
		}
	}
	return nil
}

// listsFileFreedBy reports whether an index lists a file whose withdrawal was ended by
// lift. It ignores files that an admin has withdrawn again, which [bus.Item.Over]
// indicates.
func (u *update) listsFileFreedBy(ctx context.Context, lift query.OutdatedLift) (bool, error) {
	// Search by one of the lift's signers, because a search by the lift's ID would return
	// only the first files.
	q := bus.ItemsRequest{Kind: bus.ItemLift, Keys: &bus.ItemKeys{Parties: []string{lift.By[0].String()}}}
	for {
		page, err := u.Conn.Items(ctx, q)
		if err != nil {
			return false, err
		}
		for _, item := range page.List {
			if item.ID == lift.ID && !item.Over && u.inventory.needs(item.File) {
				return true, nil
			}
		}
		if len(page.Next) == 0 {
			return false, nil
		}
		q.After = page.Next
	}
}
