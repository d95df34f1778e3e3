package search

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// ItemRow is an item as the database has it. Only the [bus.Item] may be shown during an embargo.
type ItemRow struct {
	bus.Item

	Position  []byte // in the order of its kind
	Publisher string
	Index     string           // name of a repository index
	Statement *attest.Envelope // an opening, an approval or a withdrawal; nil for an index
	Decision  *attest.Envelope // nil until it is in the log
	// Votes has the rebuilder of each statement that reports a build: of the decided files, if there is a decision.
	Votes        map[attest.Digest]string
	Certificates []string // that have signed or are to sign, if that is settled
}

// ListedFile is a file that a repository index lists.
type ListedFile struct {
	SHA256  attest.Digest
	Name    string // without its path
	Package string
}

// ItemIndex looks up items of one kind, at most limit.
type ItemIndex interface {
	// ItemsWithDigest returns those with an id, a request, a decision or a file from first to last.
	ItemsWithDigest(ctx context.Context, kind bus.ItemKind, first, last attest.Digest, limit int) ([]ItemRow, error)
	// ItemsAfter returns those after a position, or the first ones for nil.
	ItemsAfter(ctx context.Context, kind bus.ItemKind, position []byte, limit int) ([]ItemRow, error)
	// ApprovedTags returns the approvals of a tag.
	ApprovedTags(ctx context.Context, source, name string, limit int) ([]ItemRow, error)
}

// Items returns the items of all kinds that a query names.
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
	for _, kind := range append(bus.ItemKinds(), bus.ItemFile) {
		if kind == bus.ItemWithdrawal {
			continue // It has the id or the file of another item, and would make that name ambiguous.
		}
		rows, err := x.ItemsWithDigest(ctx, kind, padded(q.Prefix, "0"), padded(q.Prefix, "f"), MaxMatches)
		if err != nil {
			return nil, err
		}
		all = append(all, rows...)
	}
	return all, nil
}
