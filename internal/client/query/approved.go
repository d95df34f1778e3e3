package query

import (
	"context"
	"fmt"
	"net/url"

	"github.com/reprosign/reprosign/attest"
)

// [Dashboard.ApprovedFiles] reads at most maxApprovedPages pages of approvedPageSize
// approvals.
const (
	approvedPageSize = "200"
	maxApprovedPages = 500
)

// ApprovedFile is a file that people approved, and that nobody rebuilt.
type ApprovedFile struct {
	ID   attest.Digest `json:"id"` // of the approval
	Name string        `json:"name"`
	// State is, for example, "signed" or "withdrawn".
	State    string `json:"state"`
	Sentence string `json:"sentence"` // such as "approved by 2 of 3, not rebuilt"
	Insecure bool   `json:"insecure"`
}

// ApprovedFiles returns the approved files of suite, or of all suites if that is "", newest
// first.
func (d Dashboard) ApprovedFiles(ctx context.Context, suite string) (all []ApprovedFile, _ error) {
	next := "?" + url.Values{"kind": {string(attest.ApprovedFile)}, "suite": {suite}, "limit": {approvedPageSize}}.Encode()
	for range maxApprovedPages {
		var page struct {
			Approvals []ApprovedFile `json:"approvals"`
			Next      string         `json:"next"`
		}
		if err := d.get(ctx, "api/v1/approvals"+next, maxPage, &page); err != nil {
			return nil, err
		}
		for _, f := range page.Approvals {
			clean(&f.Name, &f.Sentence)
			all = append(all, f)
		}
		if page.Next == "" {
			return all, nil
		}
		filter, err := url.Parse(page.Next)
		if err != nil {
			return nil, fmt.Errorf("unexpected response from %s: %w", d, err)
		}
		next = "?" + filter.Query().Encode()
	}
	return nil, fmt.Errorf("the list of approvals of %s has more than %d parts", d, maxApprovedPages)
}
