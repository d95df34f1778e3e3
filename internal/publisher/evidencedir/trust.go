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
	"github.com/reprosign/reprosign/internal/format/repoevidence"
)

// followPolicies finds the newest policy, with all before it.
func (u *update) followPolicies(ctx context.Context) error {
	reply, err := u.Conn.Policies(ctx, bus.PolicyRequest{})
	if err != nil {
		return err
	}
	// The publisher's clients do not use the witnesses that the publisher chose for itself.
	u.newest, err = verify.Follow(evidence.Trust{Policy: u.Trust.Policy, History: u.Trust.History}, reply.Policies)
	if err != nil {
		return fmt.Errorf("following the coordinator's policies: %w", err)
	}
	u.batch = evidence.NewBatch(u.newest)
	u.chain, err = u.newest.Chain()
	return err
}

// advanceTrust replaces the trust file by a later one, once the evidence verifies with that.
// After a restore it may hold the file back, and then leaves the evidence alone.
func (u *update) advanceTrust(ctx context.Context) error {
	path := u.dir.local(repoevidence.TrustPath(u.dir.suite))
	data, err := u.newest.Encode()
	if err != nil || hasContent(path, data) {
		return err
	}
	if !u.supersedes(path) {
		u.warnf("%s is not replaced, because the coordinator's policy %d does not follow from it. If a restore has lost policies, restore again with this file as --trust; "+
			"if the repository has moved to another installation, delete the file, and give users the new trust file", path, u.chain.Newest().Serial)
		return nil
	}
	u.holdsTrust, err = u.mustHoldTrust(ctx, path)
	if err != nil || u.holdsTrust {
		return err
	}
	if err := u.repair(ctx); err != nil {
		return err
	}
	return writeIfChanged(path, data)
}

// supersedes reports whether clients with a trust file accept ours, or the file is missing or damaged.
// Its policy need not be one of ours: a restore may have lost it.
func (u *update) supersedes(path string) bool {
	served, err := verify.ReadTrust(path)
	if err != nil {
		return !errors.Is(err, policy.ErrUnreadable) // a later version wrote it
	}
	followed, err := verify.Follow(served, append(slices.Clone(u.newest.History), u.newest.Policy))
	return err == nil && followed.Policy.Digest() == u.newest.Policy.Digest()
}

// repair loads the inventory. If the policy has changed since, it replaces all evidence that no longer verifies.
func (u *update) repair(ctx context.Context) error {
	newest := u.chain.Newest().Digest
	if err := u.load(); err != nil || u.inventory.Policy == newest {
		return err
	}
	u.inventory.Policy = attest.Digest{} // until the repair is complete
	clear(u.inventory.Invalid)
	clear(u.inventory.BelowThreshold)
	clear(u.problems)
	if err := forEachConcurrently(ctx, u, "verifying evidence with the newest policy", u.dir.groupByInode(u.dir.present.sorted()), u.reverify); err != nil {
		return err
	}
	names := slices.Sorted(maps.Keys(u.inventory.Indexes))
	left := maps.Clone(u.inventory.Invalid)
	for _, name := range names {
		l := u.inventory.Indexes[name]
		l.LogSize = 0 // other suites may count now, and a restore rewrites the end of the log
		own := slices.DeleteFunc(left.sorted(), func(file attest.Digest) bool { return !l.needs(file) })
		maps.DeleteFunc(left, func(file attest.Digest, _ bool) bool { return l.needs(file) })
		if err := u.fetchAgain(ctx, u.suites(name), own); err != nil {
			return err
		}
	}
	if err := u.fetchAgain(ctx, u.suites(""), left.sorted()); err != nil {
		return err
	}
	u.inventory.Policy = newest
	return u.save()
}

// reverify records whether the evidence that some files share verifies, and whether it has enough
// operators. Invalid evidence of an index is replaced at once.
func (u *update) reverify(ctx context.Context, files []attest.Digest) error {
	f, unreadable := u.dir.read(files[0])
	if unreadable == nil {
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
	// Not a proof for our copy: if a restore has lost the decision, we would wait for that in vain.
	data, err := u.Conn.IndexEvidence(ctx, f.Index.Request.Digest())
	if err != nil {
		return u.recordFailure(ctx, files, err)
	}
	return u.store(ctx, data, files)
}

func (u *update) fetchAgain(ctx context.Context, suites []string, files []attest.Digest) error {
	found, err := u.lookUpDecisions(ctx, suites, files)
	if err != nil {
		return err
	}
	return u.supplyEvidence(ctx, found)
}
