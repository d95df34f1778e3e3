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
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/repo/evidencedir"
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

// addPublished adds to chain the policies that continue it in the trust files of
// o.Evidence, such as that of a published repository. Without them, a restore might bring
// back a weaker quorum or a stolen key.
//
// It leaves out the policies that the user drops, and returns the first of them in each
// file. Any other policy that cannot be added is an error.
func (o RestoreOptions) addPublished(chain *policy.Chain) (dropped []*policy.Version, _ error) {
	dropFrom := cmp.Or(o.DropPolicy, o.droppedEarlier)
	own := chain.Newest()
	// filesInEvidence does not filter the files that o.Evidence names directly.
	for _, file := range slices.DeleteFunc(o.filesInEvidence(isTrustFile), func(file string) bool { return !isTrustFile(file) }) {
		served, err := config.LoadPolicy(file)
		if errors.Is(err, policy.ErrUnreadable) {
			return nil, failure.Advise(err, "install a newer version of reprosign")
		}
		if err != nil {
			o.Warn("later changes of the policy may be lost: %v", err)
			continue
		}
		for v := nextMissing(chain, served); v != nil; v = nextMissing(chain, served) {
			if dropFrom != 0 && v.Serial >= dropFrom {
				dropped = append(dropped, v)
				break
			}
			if newest := chain.Newest(); v.Previous != newest.Digest || chain.Add(v.Envelope) != nil {
				err := failure.Usagef("%s has policy %d, which does not continue the signed chain from policy %d", o.display(file), v.Serial, newest.Serial)
				return nil, adviseOnFork(err, v, chain.Since(own.Serial))
			}
		}
	}
	if o.DropPolicy != 0 && len(dropped) == 0 {
		return nil, failure.Advise(failure.Usagef("--drop-policy: --remote and --evidence have no policy from %d on that the installation lacks", o.DropPolicy),
			"to drop a policy, restore a backup from before it into an empty directory, and pass no --trust that has it")
	}
	return dropped, nil
}

// adviseOnFork adds the way out to err, the refusal of the policy v. adopted has the policies that
// the restore has taken from other files so far.
func adviseOnFork(err error, v *policy.Version, adopted []*policy.Version) error {
	// The policy of an earlier restore has a higher serial than the policies that it has lost.
	for _, rival := range adopted {
		if rival.Previous == v.Previous && rival.Serial > v.Serial {
			return failure.Advise(err, "an earlier restore has lost policy %d, and has signed policy %d instead; to keep the lost policy, add --drop-policy %[2]d, "+
				"and then repeat the changes and revocations that you have made since that restore", v.Serial, rival.Serial)
		}
	}
	return failure.Advise(err, "if an earlier restore has lost that policy, restore a backup from before that restore into an empty directory; "+
		"to go on without the policy, add --drop-policy %d", v.Serial)
}

func isTrustFile(file string) bool { return filepath.Base(file) == "trust.json" }

// nextMissing returns the first policy that chain lacks and served has, or nil. If served
// is not linked to chain by signatures, only its newest policy counts, and only if that is
// newer than chain.
func nextMissing(chain, served *policy.Chain) *policy.Version {
	if v := evidencedir.LostPolicy(chain, served); v != nil {
		return v
	}
	if v := served.Newest(); v.Serial > chain.Newest().Serial {
		return v
	}
	return nil
}

// recordDropped stores the records with which the next log begins for the dropped policies.
// Without them, publishers would stop at a repository that has such a policy.
func recordDropped(r *Restored) error {
	var records attest.Lost
	for _, v := range r.Dropped {
		records.Names = append(records.Names, evidencedir.DroppedPolicy(v))
	}
	return lostnames.AddLost(r.Public(""), records)
}
