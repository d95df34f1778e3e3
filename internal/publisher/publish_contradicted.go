package publisher

import (
	"context"

	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/query"
)

// maxChecked is the maximum number of added files that [Client.warnOfContradicted] looks
// up. A run with more files is a bulk import, not the publication of a single release.
const maxChecked = 100

// warnOfContradicted warns about each file in added for which rebuilders got different
// content. The signer reports such a file merely as uncovered, and a user who followed its
// advice to exempt the file would ship a tampered build.
func (c *Client) warnOfContradicted(ctx context.Context, added []string, result *IndexResult) {
	if result == nil || result.Verdict == nil || result.Verdict.Covered == result.Verdict.Packages {
		return
	}
	for _, path := range added[:min(len(added), maxChecked)] {
		digest, err := userfile.Digest(path)
		if err != nil {
			continue // the run has read the file, and its result stands without this warning
		}
		if err := query.WarnIfContradicted(ctx, c.Conn, digest, path, c.Progress.Warnf); err != nil {
			c.Progress.Warnf("%v", err)
			return
		}
	}
}
