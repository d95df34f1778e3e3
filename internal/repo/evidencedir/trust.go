package evidencedir

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// followPolicies downloads the coordinator's policies, verifies their chain from u.Trust,
// and sets u.newest, u.chain and u.batch. u.newest is the content of the next trust file,
// from which the repository's clients learn the policy.
func (u *update) followPolicies(ctx context.Context) error {
	reply, err := u.Conn.Policies(ctx, bus.PolicyRequest{})
	if err != nil {
		return err
	}
	// Leave out u.Trust.Witnesses. The publisher chose these for itself, and its clients do
	// not use them.
	u.newest, err = verify.Follow(evidence.Trust{Policy: u.Trust.Policy, History: u.Trust.History}, reply.Policies)
	if err != nil {
		return fmt.Errorf("following the coordinator's policies: %w", err)
	}
	u.batch = evidence.NewBatch(u.newest)
	u.chain, err = u.newest.Chain()
	return err
}

// advanceTrust updates the served trust file to u.newest. It first calls
// [update.reconcileEvidence], so that the stored evidence verifies with the new file.
//
// It changes neither the evidence nor the trust file, and returns nil, in four cases:
//
//   - The served file is already up to date.
//   - The served file has a policy that the coordinator has lost, and may be its only copy.
//     This causes a warning, and sets u.withholdsTrust.
//   - The new file does not follow from the served file. This causes a warning.
//   - [update.mustWithholdTrust] holds the new file back, because a restore from backup
//     has lost an index. This sets u.withholdsTrust.
func (u *update) advanceTrust(ctx context.Context) error {
	path := u.dir.local(evidencelayout.TrustPath(u.dir.suite))
	data, err := u.newest.Encode()
	if err != nil || hasContent(path, data) {
		return err
	}
	if lost := u.loss.policy; lost != nil {
		u.warnf("%s is not replaced, because it has policy %d, which the coordinator has lost (docs/reference/restore.md#if-the-repository-knows-more)", path, lost.Serial)
		u.withholdsTrust = true
		return nil
	}
	if !u.supersedes(path) {
		u.warnf("%s is not replaced, because the coordinator's policy %d does not follow from it; "+
			"if the repository has moved to another installation, delete the file, and give users the new trust file", path, u.chain.Newest().Serial)
		return nil
	}
	u.withholdsTrust, err = u.mustWithholdTrust(ctx, path)
	if err != nil || u.withholdsTrust {
		return err
	}
	if err := u.reconcileEvidence(ctx); err != nil {
		return err
	}
	return writeIfChanged(path, data)
}

// supersedes reports whether u.newest may replace the trust file at path: clients with that
// file must accept u.newest, or the file must be missing or damaged. The file's policy need
// not be in u.newest's history, because a restore may have dropped it.
func (u *update) supersedes(path string) bool {
	served, err := verify.ReadTrust(path)
	if err != nil {
		// Replace a missing or damaged file, but not one that a newer version of the
		// program wrote.
		return !errors.Is(err, policy.ErrUnreadable)
	}
	followed, err := verify.Follow(served, append(slices.Clone(u.newest.History), u.newest.Policy))
	return err == nil && followed.Policy.Digest() == u.newest.Policy.Digest()
}

// reconcileEvidence loads the [inventory], the record of what earlier runs have verified.
// If the policy has changed since the inventory was written, it verifies all evidence
// again, and tries to replace the evidence that no longer verifies.
func (u *update) reconcileEvidence(ctx context.Context) error {
	newest := u.chain.Newest().Digest
	if err := u.load(); err != nil || u.inventory.Policy == newest {
		return err
	}
	if err := u.makeReadable(ctx, u.dir.present.sorted()); err != nil {
		return err
	}
	u.inventory.Policy = attest.Digest{} // so that an interrupted run starts again
	clear(u.inventory.Invalid)
	clear(u.inventory.BelowThreshold)
	clear(u.problems)
	if err := forEachConcurrently(ctx, u, "verifying evidence with the newest policy", u.dir.groupByInode(u.dir.present.sorted()), u.reverify); err != nil {
		return err
	}
	// Look up the decisions for each invalid file in the suites of the first index that
	// lists it. For files that no index lists, use the suites of all indexes.
	names := slices.Sorted(maps.Keys(u.inventory.Indexes))
	unassigned := maps.Clone(u.inventory.Invalid)
	for _, name := range names {
		l := u.inventory.Indexes[name]
		// Look up all packages again: other suites may count now, and a restore from backup
		// rewrites the end of the log.
		l.LogSize = 0
		ofIndex := slices.DeleteFunc(unassigned.sorted(), func(file attest.Digest) bool { return !l.needs(file) })
		maps.DeleteFunc(unassigned, func(file attest.Digest, _ bool) bool { return l.needs(file) })
		if err := u.fetchAgain(ctx, u.suites(name), ofIndex); err != nil {
			return err
		}
	}
	if err := u.fetchAgain(ctx, u.suites(""), unassigned.sorted()); err != nil {
		return err
	}
	u.inventory.Policy = newest
	return u.save()
}

// reverify verifies the stored evidence that files share, and records in the inventory
// whether it is valid and has enough operators. Unreadable evidence counts as invalid. If
// the evidence of an index is invalid, it tries to replace it at once.
func (u *update) reverify(ctx context.Context, files []attest.Digest) error {
	f, readErr := u.dir.read(files[0])
	if readErr == nil {
		if found, err := u.verify(f, files); err == nil {
			u.mu.Lock()
			defer u.mu.Unlock()
			u.inventory.recordOperators(files, found.belowThreshold)
			return nil
		}
	}
	u.mu.Lock()
	for _, file := range files {
		u.inventory.Invalid[file] = true
	}
	u.mu.Unlock()
	if f == nil || f.Index == nil {
		return nil
	}
	// Download the evidence again, instead of requesting a proof for the stored copy. If a
	// restore has lost the decision, that proof would never come.
	data, err := u.Conn.IndexEvidence(ctx, f.Index.Request.Digest())
	if err != nil {
		return u.recordFailure(ctx, files, err)
	}
	return u.store(ctx, data, files)
}

// fetchAgain looks up the decisions of suites about files, and stores their evidence.
func (u *update) fetchAgain(ctx context.Context, suites []string, files []attest.Digest) error {
	found, err := u.lookUpDecisions(ctx, suites, files)
	if err != nil {
		return err
	}
	return u.supplyEvidence(ctx, found)
}
