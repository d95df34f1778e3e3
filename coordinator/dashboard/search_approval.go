package dashboard

import (
	"context"
	"fmt"
	"net/http"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// findApproved searches the approvals, which permit signing a file or tag that nobody
// rebuilt. It tries filters in order, and stops at the first that matches. It returns a
// redirect for a single approval, a page for several, and nil if no filter matches.
func (b *Board) findApproved(ctx context.Context, page Search, filters ...coordinator.ApprovedFilter) (answer any, err error) {
	for _, f := range filters {
		page.Approvals, err = b.listApproved(ctx, f, pageSize)
		switch {
		case err != nil:
			return nil, err
		case len(page.Approvals) == 1:
			return link(approvalURL(page.Approvals[0].ID)), nil
		case len(page.Approvals) > 1:
			return page, nil
		}
	}
	return nil, nil
}

// withDigest returns the filters that match prefix, which is all or the start of a digest,
// against the ID of an approval and against the approved file.
func withDigest(prefix string) []coordinator.ApprovedFilter {
	return []coordinator.ApprovedFilter{{ID: prefix}, {SHA256: prefix}}
}

// notRebuiltError returns the 404 error for a lookup of a file that is in no release. An
// approved file gets an error too, with a link to its approval, because programs take any
// successful response for the result of a rebuild.
func (b *Board) notRebuiltError(ctx context.Context, sum attest.Digest) error {
	found, err := b.listApproved(ctx, coordinator.ApprovedFilter{SHA256: sum.String()}, 1)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return errNotFound
	}
	return &problem{http.StatusNotFound, "Approved, not rebuilt", fmt.Sprintf("This file is in no release. It was %s: see /api/v1%s.", found[0].Sentence, approvalURL(found[0].ID))}
}
