package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// knownPolicies returns the policies in the database, and the newer ones among the pinned
// policies, which the coordinator is configured to trust. It also returns the serial of the
// database's newest policy, or of the newest pinned policy if the database has none.
func knownPolicies(ctx context.Context, in setup.Existing, db database) (_ *policy.Chain, serial uint64, _ error) {
	stored, err := db.policies(ctx)
	if err != nil && !in.PrivateDatabase() {
		return nil, 0, failure.Advise(err, lostDatabaseAdvice)
	}
	if err != nil {
		return nil, 0, err
	}
	chain, err := withPinned(in, stored)
	if err != nil {
		return nil, 0, err
	}
	if len(stored) > 0 {
		if newest, ok := chain.ByDigest(stored[len(stored)-1].Digest()); ok {
			return chain, newest.Serial, nil
		}
	}
	return chain, chain.Newest().Serial, nil
}

// withPinned returns the chain of the stored policies, extended by the newer pinned
// policies. If stored is empty, it returns the pinned chain.
func withPinned(in setup.Existing, stored []*attest.Envelope) (*policy.Chain, error) {
	pinned, err := config.LoadPolicy(in.Pinned)
	if err != nil || len(stored) == 0 {
		return pinned, err
	}
	chain, err := chainOf(stored)
	if err != nil {
		return nil, err
	}
	own := pinned.Newest()
	isOwn := func(e *attest.Envelope) bool { return e.Digest() == own.Digest }
	// A separate database belongs to another installation if its policies span the serial
	// of the pinned policy, but do not include that policy.
	if !in.PrivateDatabase() && own.Serial >= chain.Oldest().Serial && own.Serial <= chain.Newest().Serial && !slices.ContainsFunc(stored, isOwn) {
		return nil, failure.Usagef("the database belongs to another installation: its log %s does not have the policy in %s", chain.Newest().Log.Origin, in.Pinned)
	}
	for _, v := range pinned.Since(chain.Newest().Serial) {
		if err := chain.Add(v.Envelope); err != nil {
			return nil, fmt.Errorf("%s: %w", in.Pinned, err)
		}
	}
	return chain, nil
}

// chainOf returns the chain that ends in the last of policies, and includes the earlier
// policies that are linked to it by digest.
func chainOf(policies []*attest.Envelope) (*policy.Chain, error) {
	if len(policies) == 0 || slices.Contains(policies, nil) {
		return nil, errors.New("the policies are missing")
	}
	trust, err := evidence.Trust{Policy: policies[len(policies)-1]}.WithHistory(policies)
	if err != nil {
		return nil, err
	}
	return trust.Chain()
}

// addTrust adds to chain the policies in files that it lacks, ignoring those before its
// oldest policy. They must continue chain without a gap, because the log must contain each
// policy that a later policy names.
func addTrust(chain *policy.Chain, files []string) error {
	var given []*policy.Version
	for _, file := range files {
		c, err := config.LoadPolicy(file)
		if err != nil {
			return failure.Usagef("--trust: %w", err)
		}
		given = append(given, c.Since(chain.Oldest().Serial-1)...)
	}
	slices.SortFunc(given, func(a, b *policy.Version) int { return cmp.Compare(a.Serial, b.Serial) })
	for _, v := range given {
		if _, known := chain.ByDigest(v.Digest); known {
			continue
		}
		if newest := chain.Newest(); v.Previous != newest.Digest {
			return failure.Advise(failure.Usagef("--trust: policy %d of %s does not follow policy %d of %s", v.Serial, v.Log.Origin, newest.Serial, newest.Log.Origin),
				"pass the newest trust.json of this installation, or --trust for each policy since then")
		}
		if err := chain.Add(v.Envelope); err != nil {
			return failure.Usagef("--trust: %w", err)
		}
	}
	return nil
}

// envelopes returns the signed policies of a chain, oldest first.
func envelopes(chain *policy.Chain) (list []*attest.Envelope) {
	for _, v := range chain.Since(0) {
		list = append(list, v.Envelope)
	}
	return list
}

// warnOfNewerPolicy warns if a trust.json in o.Evidence, such as that of a published
// repository, has a later policy than newest. The restore would undo that policy, and might
// bring back a weaker quorum or a stolen key.
func (o RestoreOptions) warnOfNewerPolicy(newest *policy.Version) {
	isTrustFile := func(file string) bool { return filepath.Base(file) == "trust.json" }
	for _, file := range o.filesInEvidence(isTrustFile) {
		if !isTrustFile(file) { // filesInEvidence does not filter the files that o.Evidence names directly.
			continue
		}
		served, err := config.LoadPolicy(file)
		if err != nil || served.Newest().Serial <= newest.Serial {
			continue
		}
		o.Warn("%s has policy %d, but this restore continues from policy %d, and so undoes the later changes; "+
			"to keep them, restore the backup into an empty directory, and pass that file with --trust", file, served.Newest().Serial, newest.Serial)
		return
	}
}
