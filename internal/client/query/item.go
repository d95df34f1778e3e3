package query

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/search"
)

// Items returns the items that text names. An item ([bus.Item]) is a release, an index, an
// approval or a similar record of the coordinator. text is the start of an id or of a
// file's SHA-256, or SOURCE=TAG. A release is not found by its files. Items returns none
// for a dashboard.
func Items(ctx context.Context, s Searcher, text string) ([]bus.Item, error) {
	found, err := s.Items(ctx, bus.ItemsRequest{Named: text})
	return found.List, err
}

// Title names an item for people.
func Title(item bus.Item) string {
	title := item.Title
	if item.Kind == bus.ItemApproval {
		title = "approved " + title
	}
	if item.Suite != "" {
		title += " (" + item.Suite + ")"
	}
	return words.Plain(title)
}

// NoReleaseError is returned if a target names an item that is not a release.
type NoReleaseError struct {
	Given string
	Item  bus.Item
}

// Error implements error.
func (e *NoReleaseError) Error() string {
	return fmt.Sprintf("%s is not a release; it is the %s, which is %s", e.Given, Title(e.Item), words.Plain(e.Item.State))
}

// Approves returns the title of the approved file or tag if t is a file that contains an
// approval, or the evidence of an approval. Otherwise it returns "".
func (t Target) Approves() string {
	if d := t.document; d != nil && d.item != nil && d.item.Kind == bus.ItemApproval {
		return words.Plain(d.item.Title)
	}
	return ""
}

// identify resolves a full id, or a [document] (a file such as evidence or a signature), to
// the item that it refers to. It returns t unchanged for an unknown id, and for any other
// file, which stands for its own digest.
func (t Target) identify(ctx context.Context, s Searcher) (Target, error) {
	if t.document != nil {
		return t.identifyDocument(ctx, s)
	}
	// There is nothing to look up if the digest is known to be a release id, or is known
	// not to be one, as when it was computed from a file.
	if t.isRelease || !t.MayBeRelease() {
		return t, nil
	}
	items, err := itemsWithID(ctx, s, t.Digest)
	if err != nil || len(items) == 0 {
		return t, err
	}
	return t.targetOfItems(items)
}

// itemsWithID returns the items that the coordinator finds for id, except those whose file
// has id as its SHA-256.
func itemsWithID(ctx context.Context, s Searcher, id attest.Digest) ([]bus.Item, error) {
	items, err := Items(ctx, s, id.String())
	return slices.DeleteFunc(items, func(item bus.Item) bool { return item.File == id }), err
}

// identifyDocument resolves t to the item that its document refers to. The document's file
// may itself have been built or approved. In that case it returns t unchanged or, if the
// item is known too, an error because t is ambiguous.
func (t Target) identifyDocument(ctx context.Context, s Searcher) (Target, error) {
	d := t.document
	items, err := itemsWithID(ctx, s, d.id)
	if err != nil {
		return t, err
	}
	if len(items) == 0 && d.item != nil {
		items = []bus.Item{*d.item}
	}
	// A build can output anything, even a file that looks like the evidence of another
	// release.
	isFileKnown, err := isKnownFile(ctx, s, t.Digest)
	switch {
	case err != nil:
		return t, err
	case isFileKnown && len(items) > 0:
		return t, failure.Advise(failure.Usagef("%s is %s, and is also itself a file that was built or approved", t.Given, d.kind),
			"name %v for the file itself, or %v for the %s that it is about", t.Digest, items[0].ID, items[0].Kind)
	case isFileKnown:
		return t, nil
	case len(items) == 0:
		return t, failure.Advise(fmt.Errorf("%s is %s, but the server knows no such release, index or approval", t.Given, d.kind),
			"name the signed file itself, or an id; to withdraw the bytes of %s, name %v with --only-file", t.Given, t.Digest)
	}
	return t.targetOfItems(items)
}

// isKnownFile reports whether the server knows a file with this SHA-256, from a release or
// from an item other than a lift, which only cancels a withdrawal.
func isKnownFile(ctx context.Context, s Searcher, sha256 attest.Digest) (bool, error) {
	items, err := Items(ctx, s, sha256.String())
	if err != nil {
		return false, err
	}
	found, err := s.Search(ctx, sha256.String())
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(items, func(item bus.Item) bool { return item.Kind != bus.ItemLift }) ||
		slices.ContainsFunc(found.Matches, func(m bus.Match) bool { return m.By == bus.MatchedFile && !m.Release.IsZero() }), nil
}

// chooseItem returns the target for the items that a short id or the name of a tag has
// matched. For [ToChange], a short id must have at least search.ShortDigits digits.
func (t Target) chooseItem(items []bus.Item, purpose Purpose) (Target, error) {
	if prefix := t.query.Prefix; purpose == ToChange && prefix != "" && len(prefix) < search.ShortDigits {
		return t, ambiguousItems(items, "%s is too short for this command, which requires %d digits", t.Given, search.ShortDigits)
	}
	return t.targetOfItems(items)
}

// targetOfItems returns the target for the release or file that items refer to. It fails if
// they refer to more than one. items must not be empty.
func (t Target) targetOfItems(items []bus.Item) (Target, error) {
	first := items[0]
	if slices.ContainsFunc(items, func(other bus.Item) bool { return withdrawalDigestOf(other) != withdrawalDigestOf(first) }) {
		return t, ambiguousItems(items, "%s has %d matches", t.Given, len(items))
	}
	return Target{Given: t.Given, Digest: withdrawalDigestOf(first), Item: &first, isRelease: first.Kind == bus.ItemRelease}, nil
}

// withdrawalDigestOf returns the digest that a withdrawal of item would name: its file or, if it has
// none, its id.
func withdrawalDigestOf(item bus.Item) attest.Digest { return cmp.Or(item.File, item.ID) }

func ambiguousItems(items []bus.Item, format string, args ...any) error {
	err := failure.Advise(failure.Usagef(format, args...), "name the item that you mean by its full id")
	for _, item := range items[:min(len(items), maxCandidates)] {
		err = failure.Advise(err, "%v, %s: %s", withdrawalDigestOf(item), Title(item), words.Plain(item.State))
	}
	return err
}
