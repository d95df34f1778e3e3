package statement

import (
	"context"
	"math"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// filesWith returns the files that entered an index with the help of keys, although no
// decision about a rebuild covers them. A publisher's key brings such files in by
// requesting an index, and an admin's key by exempting a package name from rebuilds. q is
// the admin's query for what depends on keys, such as after their theft. items are its
// results so far: the releases, approvals and other statements in which the keys took part.
//
// The keys of signers, logs and certificates also take part in indexes, but they do not
// select files.
func filesWith(ctx context.Context, conn *bus.Conn, keys foundKeys, q Reliance, items []bus.Item) ([]bus.Item, error) {
	// ids are the items that may have brought files in: the exemptions by name, and the
	// indexes that the publishers have requested.
	var ids []attest.Digest
	for _, item := range items {
		if isExemptionByName(item) {
			ids = append(ids, item.ID)
		}
	}
	if len(keys.publishers) > 0 {
		indexes, err := allPages(ctx, conn, bus.ItemsRequest{Keys: &bus.ItemKeys{Parties: keys.publishers}, Kind: bus.ItemIndex})
		if err != nil {
			return nil, err
		}
		for _, index := range indexes {
			if q.isRecentEnough(index) {
				ids = append(ids, index.ID)
			}
		}
	}

	// A file that is exempt by its digest is an item already.
	known := map[attest.Digest]bool{}
	for _, item := range items {
		if item.Kind == bus.ItemExemption && q.selects(item) {
			known[item.File] = true
		}
	}
	var files []bus.Item
	for batch := range slices.Chunk(ids, bus.MaxListed) {
		found, err := allPages(ctx, conn, bus.ItemsRequest{BroughtBy: &bus.BroughtBy{IDs: batch, UntilPolicy: keys.adminsStolenIn}})
		if err != nil {
			return nil, err
		}
		for _, file := range found {
			if !known[file.File] {
				known[file.File] = true
				files = append(files, file)
			}
		}
	}
	return files, nil
}

// firstDeclaringStolen returns the serial of the first of policies that declares all of
// keys stolen. It returns 0 if there is none, or if keys is empty.
func firstDeclaringStolen(policies []*policy.Version, keys []attest.VerifierKey) uint64 {
	for _, v := range policies {
		isTrusted := func(key attest.VerifierKey) bool {
			// MaxInt64 matches a declaration that takes effect at any log entry.
			_, stolen := v.StolenAt(key, math.MaxInt64)
			return !stolen
		}
		if len(keys) > 0 && !slices.ContainsFunc(keys, isTrusted) {
			return v.Serial
		}
	}
	return 0
}
