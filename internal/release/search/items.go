package search

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// ItemRow is an item as the database stores it. An item is something that admins can look
// up in order to review or withdraw it, such as a release, an approval or an index. While a
// release's digests are secret, only the embedded [bus.Item] may be shown.
type ItemRow struct {
	bus.Item

	Position  []byte // sort key among the items of its kind
	Publisher string
	Index     string           // name of a repository index
	Statement *attest.Envelope // an opening, an approval or a withdrawal; nil for an index or a file
	Decision  *attest.Envelope // nil until it is in the log
	// Votes maps the digest of each statement that reports a build to its rebuilder. Once
	// there is a decision, it covers only builds of the decided files.
	Votes        map[attest.Digest]string
	Certificates []string // fingerprints of the certificates that have signed or will sign, if known
}

// ListedFile is a file that a repository index lists.
type ListedFile struct {
	SHA256  attest.Digest
	Name    string // without its path
	Package string
}

// ItemIndex looks up items. Each method returns at most limit rows.
type ItemIndex interface {
	// ItemsWithDigest returns the items of a kind that have a digest between first and
	// last. Which digests count depends on the kind: for a release they are its id, request
	// and decision, but not its files.
	ItemsWithDigest(ctx context.Context, kind bus.ItemKind, first, last attest.Digest, limit int) ([]ItemRow, error)
	// ItemsAfter returns the items of a kind that follow position. A nil position starts at
	// the beginning.
	ItemsAfter(ctx context.Context, kind bus.ItemKind, position []byte, limit int) ([]ItemRow, error)
	// ApprovedTags returns the approvals of a tag.
	ApprovedTags(ctx context.Context, source, name string, limit int) ([]ItemRow, error)
}

// Items returns the items that match q. A digest prefix matches items of any kind except
// withdrawals, NAME=VERSION matches approved tags, and a package URL matches nothing.
func (q Query) Items(ctx context.Context, x ItemIndex) (*bus.Items, error) {
	rows, err := q.itemRows(ctx, x)
	if err != nil {
		return nil, err
	}
	found := &bus.Items{}
	for i := range rows {
		found.List = append(found.List, rows[i].Item)
	}
	return found, nil
}

func (q Query) itemRows(ctx context.Context, x ItemIndex) (all []ItemRow, _ error) {
	switch {
	case q.URL.Type != "":
		return nil, nil
	case q.Prefix == "":
		return x.ApprovedTags(ctx, q.Name, q.Version, MaxMatches)
	}
	// ItemKinds omits ItemFile, a file that an index has listed without a decision.
	for _, kind := range append(bus.ItemKinds(), bus.ItemFile) {
		if kind == bus.ItemWithdrawal {
			// A withdrawal has the id or the file of another item, and would make that
			// digest ambiguous.
			continue
		}
		rows, err := x.ItemsWithDigest(ctx, kind, padded(q.Prefix, "0"), padded(q.Prefix, "f"), MaxMatches)
		if err != nil {
			return nil, err
		}
		all = append(all, rows...)
	}
	return all, nil
}
