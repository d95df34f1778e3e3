package dashboard

import (
	"context"
	"fmt"
	"net/http"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// findApproved leads to the one approval that a filter finds, or lists several. It tries the
// filters in turn, and returns nil if none finds anything.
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

// withDigest returns the filters for a digest or its start: of an approval, or of what it approves.
func withDigest(start string) []coordinator.ApprovedFilter {
	return []coordinator.ApprovedFilter{{ID: start}, {SHA256: start}}
}

// notRebuiltError is the answer to a program that looks up a file which is in no release. It is an error
// also for an approved file, since programs take every other answer for the result of a rebuild.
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
