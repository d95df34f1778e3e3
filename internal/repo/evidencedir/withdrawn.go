package evidencedir

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// Withdrawn returns the withdrawals that bar any of files from the given index, keyed by
// the file's SHA-256. A withdrawal is a signed statement of an admin or a publisher that
// stops a release or a file. Withdrawn verifies each withdrawal, so that the coordinator
// alone cannot take a package out of a repository. It includes the withdrawals that only the
// repository's notices still have. It writes no file.
func (w *Writer) Withdrawn(ctx context.Context, suite, index string, files []attest.Digest) (map[attest.Digest]evidencelayout.Withdrawn, error) {
	u := &update{Writer: w, began: time.Now(), dir: &directory{root: w.Root, suite: suite}}
	if err := u.followPolicies(ctx); err != nil {
		return nil, err
	}
	if err := u.loadNotices(ctx); err != nil {
		return nil, err
	}
	var known evidencelayout.Known
	known.Learn(u.notices, u.chain)
	withdrawn := map[attest.Digest]evidencelayout.Withdrawn{}
	for _, file := range files {
		// The empty publisher name means that the withdrawal of any publisher counts.
		withdrawal, found := known.Withdrawal(file, "")
		if found {
			withdrawn[file] = withdrawal
		}
	}
	// A publisher's withdrawal does not count if the file still has a decision that is not
	// withdrawn, as when another publisher's release has the same file.
	decided, err := u.lookUpDecisions(ctx, u.suites(index), slices.Collect(maps.Keys(withdrawn)))
	if err != nil {
		return nil, err
	}
	for file, decisions := range decided {
		_, isLost := u.loss.withdrawn[file] // The coordinator cannot know what it covers.
		if len(decisions) > 0 && !isLost && withdrawn[file].Role != attest.RoleAdmin {
			delete(withdrawn, file)
		}
	}
	return withdrawn, nil
}
