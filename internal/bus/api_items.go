package bus

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// ItemKind is the kind of an [Item].
type ItemKind string

// The kinds of items.
const (
	ItemApproval  ItemKind = "approval" // people's permission to sign a file or a Git tag that nobody rebuilt
	ItemRelease   ItemKind = "release"
	ItemIndex     ItemKind = "index"
	ItemExemption ItemKind = "exemption" // permission for an index to list a file without a decision; has no file if it is for a package name
	ItemLift      ItemKind = "lift"      // cancellation of the withdrawal of one file
	// ItemRollback is a permission for an index to offer an older version again. It has no
	// file.
	ItemRollback ItemKind = "rollback"
	// ItemWithdrawal is a withdrawal, a statement that stops a release or a file. Its id is
	// the id of its release, or its own digest if it names a file.
	ItemWithdrawal ItemKind = "withdrawal"
	// ItemFile is a file that a signed index has listed without a decision. Its id is its SHA-256.
	ItemFile ItemKind = "file"
)

// ItemKinds returns the kinds that a request by keys may name: all but [ItemFile].
// Approvals come first, because a release can depend on an approved tag.
func ItemKinds() []ItemKind {
	return []ItemKind{ItemApproval, ItemRelease, ItemIndex, ItemExemption, ItemLift, ItemRollback, ItemWithdrawal}
}

// StateNoFiles is the state of an [ItemWithdrawal] that stops only its release, so that there is nothing to lift.
const StateNoFiles = "no-files"

// Item is a search result: anything that is signed, waits for a signature, or allows or
// prevents one. Admins search for items to find what they must withdraw, for example after
// the theft of a key.
type Item struct {
	Kind ItemKind      `json:"kind"`
	ID   attest.Digest `json:"id"`            // of the release, the index request or the approval
	File attest.Digest `json:"file,omitzero"` // SHA-256; zero for a release

	Title    string      `json:"title"` // for people
	Suite    string      `json:"suite,omitzero"`
	Source   string      `json:"source,omitzero"`
	Commit   string      `json:"commit,omitzero"` // of an approved tag, or of a release from Git
	State    string      `json:"state"`
	At       attest.Time `json:"at"`                // time of the decision, or else of the request
	LogIndex *int64      `json:"logIndex,omitzero"` // of the decision
	// Over is true if the item needs no withdrawal: it was refused or ended undecided, a
	// later release replaces it, or an admin has withdrawn all its files. For a withdrawal,
	// Over is true if it is lifted, or if it is a publisher's and an admin has withdrawn
	// all its files too.
	Over bool `json:"over,omitzero"`
	// Holds is true if the item remains valid even without the keys in [ItemsRequest].Keys,
	// because it has enough other votes or approvers.
	Holds bool `json:"holds,omitzero"`
}

// ItemsRequest is a query for items. Set either Named, or Keys and Kind, or BroughtBy.
type ItemsRequest struct {
	// Named is the first 8 to 64 hex digits of an id or of a file's SHA-256, or SOURCE=TAG.
	// Releases are not found by their files.
	Named string `json:"named,omitzero"`

	Keys  *ItemKeys `json:"keys,omitzero"`
	Kind  ItemKind  `json:"kind,omitzero"`
	After []byte    `json:"after,omitempty"` // the cursor Items.Next of the previous reply

	// BroughtBy asks for items of the kind [ItemFile].
	BroughtBy *BroughtBy `json:"broughtBy,omitzero"`
}

// BroughtBy selects the files that have no decision, and that entered an index through one
// of the items in IDs: a signed index, or an exemption for a package name.
type BroughtBy struct {
	IDs []attest.Digest `json:"ids"` // at most [MaxListed]
	// UntilPolicy, if not 0, is the serial of the first policy under which the exemptions
	// in IDs no longer admitted files.
	UntilPolicy uint64 `json:"untilPolicy,omitzero"`
}

// ItemKeys selects the items in which any of the listed keys or commits took part.
type ItemKeys struct {
	Parties      []string `json:"parties,omitempty"`      // verifier keys
	Fingerprints []string `json:"fingerprints,omitempty"` // of certificates and tag keys
	Commits      []string `json:"commits,omitempty"`      // of approved tags
}

// Items is one page of a list of items. Even an empty page may be followed by more pages.
type Items struct {
	List []Item `json:"list,omitempty"`
	Next []byte `json:"next,omitempty"` // cursor of the next page; empty on the last page
}

// Items finds items of all kinds, by a name or by keys.
func (c *Conn) Items(ctx context.Context, q ItemsRequest) (Items, error) {
	r, err := c.statusOnce(ctx, StatusRequest{Items: &q})
	return required(r.Items, err, KindInternal, "the coordinator's answer has no list of items")
}
