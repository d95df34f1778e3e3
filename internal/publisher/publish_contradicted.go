package publisher

import (
	"context"

	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/query"
)

// maxChecked bounds the files of one run about which the coordinator is asked. A run with more files
// fills a repository, and ships no single release.
const maxChecked = 100

// warnOfContradicted names the added files that rebuilders have contradicted. The signer calls such a
// file only uncovered, and its advice to exempt the file would ship a tampered build.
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
