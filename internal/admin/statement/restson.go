package statement

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// Reliance is a query for the items, such as releases, indexes and approvals, that depend
// on some keys. Admins use it to find what to withdraw after a theft; see [Client.RestsOn].
// A filter with the zero value matches everything.
type Reliance struct {
	// Keys identifies the keys: by the names of parties, as for policy edit --stolen, or by
	// the fingerprints or files of certificates and tag keys.
	Keys                 []string
	Suite, Source, State string
	// Since and SinceEntry leave out the items that were decided before this time, or
	// before this index in the log. Undecided items are not left out.
	Since      attest.Time
	SinceEntry int64
}

// isRecentEnough reports whether item passes the filters q.Since and q.SinceEntry. An
// undecided item has no LogIndex, and always passes.
func (q Reliance) isRecentEnough(item bus.Item) bool {
	return item.LogIndex == nil || *item.LogIndex >= q.SinceEntry && item.At >= q.Since
}

// selects reports whether item matches the filters of q and may still need a withdrawal.
func (q Reliance) selects(item bus.Item) bool {
	fits := func(wanted, value string) bool { return wanted == "" || wanted == value }
	return !item.Over && fits(q.Suite, item.Suite) && fits(q.Source, item.Source) && fits(q.State, item.State)
}

// RestsOn returns the items that match q and depend on its keys, newest first. It omits
// items that need no withdrawal ([bus.Item].Over), and decisions that have enough other
// votes or approvers ([bus.Item].Holds). The result comes from the coordinator and is not
// verified.
func (c Client) RestsOn(ctx context.Context, q Reliance) ([]bus.Item, error) {
	conn, err := c.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	keys, err := c.findKeys(ctx, conn, q.Keys)
	if err != nil {
		return nil, err
	}
	items, err := c.itemsWith(ctx, conn, keys.all, q)
	if err != nil {
		return nil, err
	}
	// Also find the files that these keys have brought into an index without a rebuild.
	files, err := filesWith(ctx, conn, keys, q, items)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil { // only warn, so that the admin can already withdraw the rest
		c.Warn("the list is incomplete: it lacks the files without a decision that these keys brought into an index: %v; "+
			"run the command again", err)
	}

	var dependent []bus.Item
	independent := 0
	for _, item := range slices.Concat(items, files) {
		switch {
		case !q.selects(item):
		case item.Holds:
			independent++
		default:
			dependent = append(dependent, item)
		}
	}
	if independent > 0 {
		c.Note("not listed: %s with enough other votes or approvers", words.Count(independent, "decision"))
	}
	slices.SortStableFunc(dependent, func(a, b bus.Item) int { return cmp.Compare(b.At, a.At) })
	return dependent, nil
}

// itemsWith returns the items in which keys took part, and the releases of tags whose
// approval depends on them. It applies only the filters q.Since and q.SinceEntry.
func (c Client) itemsWith(ctx context.Context, conn *bus.Conn, keys bus.ItemKeys, q Reliance) ([]bus.Item, error) {
	var found []bus.Item
	for _, kind := range bus.ItemKinds() {
		items, err := allPages(ctx, conn, bus.ItemsRequest{Keys: &keys, Kind: kind})
		if err != nil {
			return nil, err
		}
		for _, item := range items {
			if !q.isRecentEnough(item) {
				continue
			}
			// The releases of a tag that these keys approved depend on the keys too, even
			// if the tag is now withdrawn, because they may already be signed. Approvals
			// are queried first, so the queries for the other kinds include the tag's
			// commit.
			if kind == bus.ItemApproval && item.Commit != "" && item.LogIndex != nil && !item.Holds {
				keys.Commits = append(keys.Commits, item.Commit)
			}
			found = append(found, item)
		}
	}
	return found, nil
}

func allPages(ctx context.Context, conn *bus.Conn, q bus.ItemsRequest) ([]bus.Item, error) {
	var all []bus.Item
	for {
		page, err := conn.Items(ctx, q)
		if err != nil {
			return nil, err
		}
		all = append(all, page.List...)
		if len(page.Next) == 0 {
			return all, nil
		}
		q.After = page.Next
	}
}

// WithdrawAs returns the digest to pass to [Client.Withdraw] in order to stop item. It
// returns false for items that cannot be withdrawn: an index, a rollback permission, an
// exemption of packages by name, and a withdrawal. For a withdrawal, the digest is the
// argument for [Client.Lift], which undoes it.
func WithdrawAs(item bus.Item) (attest.Digest, bool) {
	if item.Kind == bus.ItemWithdrawal {
		return cmp.Or(item.File, item.ID), false
	}
	if isExemptionByName(item) || isRollbackItem(item) {
		return item.ID, false
	}
	if item.Kind == bus.ItemExemption || item.Kind == bus.ItemLift { // their id stands for several files
		return item.File, true
	}
	return item.ID, item.Kind != bus.ItemIndex
}

func isExemptionByName(item bus.Item) bool {
	return item.Kind == bus.ItemExemption && item.File.IsZero()
}

func isRollbackItem(item bus.Item) bool { return item.Kind == bus.ItemRollback }
