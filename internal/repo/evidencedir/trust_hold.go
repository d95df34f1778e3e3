package evidencedir

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// mustWithholdTrust reports whether the served trust file must not be updated yet, because
// the coordinator has lost a published index in a restore from backup. path is that file,
// from which clients get the policies. It stores the messages for
// [Writer.WarnOfLostIndexes] in u.lost.
//
// After such a restore, a new log continues the old one, and it cannot prove the lost
// index. With the new trust file, clients would refuse the index, and so all of its
// packages. But if [update.checkStillSuffices] finds that a delay is unsafe, the result is
// false even though an index is lost.
func (u *update) mustWithholdTrust(ctx context.Context, path string) (bool, error) {
	served, err := verify.ReadTrust(path)
	if err != nil {
		return false, nil //nolint:nilerr // Clients have no use for a file that is missing or damaged.
	}
	lost, err := u.lostIndexes(ctx, served)
	if err != nil || len(lost) == 0 {
		return false, err
	}
	u.lost = map[string]string{}
	if why := u.checkStillSuffices(served); why != nil {
		for _, index := range lost {
			u.lost[index] = fmt.Sprintf("%s cannot wait for index %s, which a restore has lost: %v; machines with reprosign-verify refuse that index until you publish it again", path, index, why)
		}
		return false, nil
	}
	for _, index := range lost {
		u.lost[index] = fmt.Sprintf("the next %s is held back until you publish index %s again, because a restore has lost that index; "+
			"until then, machines with reprosign-verify trust the old log, and ignore new exemptions by name", path, index)
	}
	return true, nil
}

// WarnOfLostIndexes names the indexes that must still be published again after a restore. Call it at the end
// of a run, because the run itself may publish such an index.
func (w *Writer) WarnOfLostIndexes() {
	for _, index := range slices.Sorted(maps.Keys(w.lost)) {
		w.warnf("%s", w.lost[index])
	}
}

// lostIndexes returns the names of the policy's indexes whose stored evidence verifies with
// the served trust file but not with the newest, and for which the coordinator has no
// evidence.
func (u *update) lostIndexes(ctx context.Context, served evidence.Trust) ([]string, error) {
	if err := u.load(); err != nil {
		return nil, err
	}
	// A new policy has all evidence read anyway, here or in [update.reconcileEvidence].
	if err := u.makeReadable(ctx, u.dir.present.sorted()); err != nil {
		return nil, err
	}
	var lost []string
	for _, name := range slices.Sorted(maps.Keys(u.inventory.Indexes)) {
		if u.rulesOf(name) == nil {
			continue // Nobody can publish this index again.
		}
		f, err := u.dir.read(u.inventory.Indexes[name].Index)
		if err != nil || f.Index == nil {
			continue
		}
		// The new trust file does no harm if clients would still accept the index, or if
		// they already refuse it.
		if f.VerifyInTime(u.newest) == nil || f.VerifyInTime(served) != nil {
			continue
		}
		data, err := u.Conn.IndexEvidence(ctx, f.Index.Request.Digest())
		if err != nil && bus.KindOf(err) != bus.KindNotFound {
			return nil, err
		}
		if len(data) == 0 {
			lost = append(lost, name)
		}
	}
	return lost, nil
}

// checkStillSuffices returns an error if clients cannot safely keep using servedTrust, the
// trust file that the repository currently serves.
func (u *update) checkStillSuffices(servedTrust evidence.Trust) error {
	chain, err := servedTrust.Chain()
	if err != nil {
		return err
	}
	servedPolicy := chain.Newest()
	for _, later := range u.chain.Since(servedPolicy.Serial) {
		if !canWait(servedPolicy.Policy, later.Policy) {
			return fmt.Errorf("policy %d changes keys or rules", later.Serial)
		}
	}
	if err := u.checkWithdrawalsApply(chain); err != nil {
		return err
	}
	return u.checkEvidenceVerifies(servedTrust)
}

// canWait reports whether clients can safely keep servedPolicy for a while, and do without
// laterPolicy. That is so if laterPolicy only begins another log, has other dates of issue
// and expiry, adds rebuilders, or extends their validity. Any other change may revoke
// trust, for example in a stolen key or a removed admin.
func canWait(servedPolicy, laterPolicy policy.Policy) bool {
	for _, r := range servedPolicy.Rebuilders {
		if !keepsRebuilder(laterPolicy, r) {
			return false
		}
	}
	// Copy the fields that may change, and compare the rest.
	servedPolicy.Rebuilders = laterPolicy.Rebuilders
	servedPolicy.Serial = laterPolicy.Serial
	servedPolicy.Previous = laterPolicy.Previous
	servedPolicy.Issued = laterPolicy.Issued
	servedPolicy.Expires = laterPolicy.Expires
	servedPolicy.Log.Origin = laterPolicy.Log.Origin
	servedPolicy.Log.Key = laterPolicy.Log.Key
	return reflect.DeepEqual(servedPolicy, laterPolicy)
}

// keepsRebuilder reports whether p has the rebuilder r, unchanged except for a later end of
// validity.
func keepsRebuilder(p policy.Policy, r policy.Rebuilder) bool {
	return slices.ContainsFunc(p.Rebuilders, func(other policy.Rebuilder) bool {
		other.ValidUntil = min(other.ValidUntil, r.ValidUntil)
		return reflect.DeepEqual(other, r)
	})
}

// checkWithdrawalsApply checks that all withdrawals of published files take effect for
// clients with the served policies. Such clients ignore the withdrawal of a release that
// was decided under a later policy.
func (u *update) checkWithdrawalsApply(served *policy.Chain) error {
	var withServed, withNewest evidencelayout.Known
	withServed.Learn(u.notices, served)
	withNewest.Learn(u.notices, u.chain)
	for _, file := range newSortedSet(slices.Collect(maps.Keys(withNewest.Withdrawals))) {
		isPublished := u.dir.present[file] || u.inventory.needs(file)
		if isPublished && len(withServed.Withdrawals[file]) < len(withNewest.Withdrawals[file]) {
			return fmt.Errorf("clients need the newest policy to obey a withdrawal of sha256:%v", file)
		}
	}
	return nil
}

// checkEvidenceVerifies checks that no listed file has evidence that verifies only with the newest
// policy. The publication of another index of the suite may have written such evidence.
func (u *update) checkEvidenceVerifies(served evidence.Trust) error {
	if u.inventory.Policy == served.Policy.Digest() {
		return nil // No run has replaced evidence.
	}
	for _, files := range u.dir.groupByInode(u.dir.present.sorted()) {
		if !slices.ContainsFunc(files, u.inventory.needs) {
			continue
		}
		f, err := u.dir.read(files[0])
		if err != nil {
			continue
		}
		if f.VerifyInTime(served) != nil && f.VerifyInTime(u.newest) == nil {
			return fmt.Errorf("clients need the newest policy to verify the evidence of sha256:%v", files[0])
		}
	}
	return nil
}
