package publish

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// findWithdrawn records the withdrawn files in the [continuation] of each run, which is
// what the run's next index takes over from a remote. A continuation has the served files,
// the carried files (which another job has uploaded but not published), and the ignored
// files (which only an unserved index lists). findWithdrawn removes the withdrawn files
// from the carried and ignored files.
func findWithdrawn(ctx context.Context, runs []*publishRun) (err error) {
	// First look up the withdrawals for each index, and collect those of all indexes by
	// package name.
	byPackage := map[string]map[attest.Digest]evidencelayout.Withdrawn{}
	for _, run := range runs {
		c := run.continuation
		known := slices.Concat(c.served, c.carried)
		if c.unserved != nil {
			known = append(known, c.unserved.Packages...)
		}
		c.withdrawn, err = run.findWithdrawals(ctx, run.target.Name(), known)
		if err != nil {
			return err
		}
		for _, e := range known {
			if !c.isWithdrawn(e) {
				continue
			}
			if byPackage[e.Name] == nil {
				byPackage[e.Name] = map[attest.Digest]evidencelayout.Withdrawn{}
			}
			byPackage[e.Name][e.SHA256] = c.withdrawn[e.SHA256]
		}
	}

	// Then extend them to the rest of each release, which may be in another index.
	for _, run := range runs {
		c := run.continuation
		for _, e := range slices.Concat(c.served, c.carried) {
			if err := run.extendWithdrawal(ctx, e, byPackage[e.Name]); err != nil {
				return publisher.AdviseRetry(fmt.Errorf("looking for a rollback that has not finished: %w", err))
			}
		}
		c.carried = slices.DeleteFunc(c.carried, c.isWithdrawn)
		c.ignored = slices.DeleteFunc(c.ignored, c.isWithdrawn)
	}
	return nil
}

// extendWithdrawal records e as withdrawn if its release is withdrawn and contains a file
// in sameName. sameName holds the withdrawals of the files with e's package name, in the
// indexes of all runs.
//
// A rollback withdraws the release first, and then its files one by one. If it crashes in
// between, the next job could otherwise remove the release's rpm but keep its deb.
func (run *publishRun) extendWithdrawal(ctx context.Context, e repoindex.Entry, sameName map[attest.Digest]evidencelayout.Withdrawn) error {
	c := run.continuation
	if len(sameName) == 0 || c.isWithdrawn(e) {
		return nil
	}
	suites := append([]string{run.target.Suite.Name}, run.target.Index.Also...)
	decisions, err := run.Conn.FileDecisions(ctx, suites, []attest.Digest{e.SHA256})
	if err != nil || len(decisions) == 0 {
		return err
	}
	reply, err := run.Conn.Status(ctx, bus.StatusRequest{Release: decisions[0].Release})
	if err != nil || reply.Release == nil || reply.Release.State != bus.StateWithdrawn {
		return err
	}
	for _, a := range reply.Release.Artifacts {
		if withdrawal, found := sameName[a.SHA256]; found {
			c.withdrawn[e.SHA256] = withdrawal
		}
	}
	return nil
}

// missesWithdrawal reports whether a served or carried file was withdrawn after the run was planned.
func (run *publishRun) missesWithdrawal(ctx context.Context) bool {
	c := run.continuation
	kept := slices.DeleteFunc(slices.Concat(c.served, c.carried), c.isWithdrawn)
	// If the lookup fails, the result is false, and the caller reports the signer's
	// refusal.
	withdrawn, _ := run.findWithdrawals(ctx, run.target.Name(), kept)
	return len(withdrawn) > 0
}

func (c *continuation) isWithdrawn(e repoindex.Entry) bool {
	_, found := c.withdrawn[e.SHA256]
	return found
}
