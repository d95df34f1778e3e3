package publish

import (
	"context"

	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// maxChecked is the maximum number of added files that [warnOfContradicted] looks
// up. A publication with more files is a bulk import, not a single release.
const maxChecked = 100

// warnOfContradicted warns about the files, among the first maxChecked in added, for which
// rebuilders got different content. The signer reports such a file merely as uncovered (it
// has no decision to sign it), and advises an exemption by the admins. A user who followed
// that advice could ship a tampered build. The check is skipped if all packages of the
// index are covered.
func warnOfContradicted(ctx context.Context, c *publisher.Client, added []string, result *signindex.Result) {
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
