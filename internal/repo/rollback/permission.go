package rollback

import (
	"context"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/history"
)

// The signer lets an index go back to a lower version only if the admins have signed a
// permission or an exemption. A permission ([attest.Rollback]) is for one index and for
// specific versions. An exemption lets any index list a file, even without a rebuild.

const (
	// publishingTime is how long a permission or an exemption must remain valid for a
	// rollback to rely on it.
	publishingTime = time.Hour
	// renewalTime replaces publishingTime for an exemption if the index lacks the setting
	// keep_exempted, and so cannot keep the files after the exemption ends.
	renewalTime = 14 * 24 * time.Hour
)

// lastsFor reports whether until is more than d in the future.
func lastsFor(until attest.Time, d time.Duration) bool { return until > attest.At(time.Now().Add(d)) }

// findUnpermitted returns the files for which the admins must sign a rollback permission,
// because neither an exemption nor a logged permission covers them.
func (x *indexRollback) findUnpermitted(ctx context.Context) ([]history.File, error) {
	files, err := x.findUnexempted(ctx)
	if err != nil || len(files) == 0 {
		return files, err
	}
	logged, err := x.conn.Rollbacks(ctx, x.facts.index)
	if err != nil {
		return nil, err
	}
	// The signer judges the files of one package together, so a single logged permission
	// must cover all of them.
	return slices.DeleteFunc(slices.Clone(files), func(f history.File) bool {
		ofPackage := slices.DeleteFunc(slices.Clone(files), func(other history.File) bool { return other.Name != f.Name })
		needed := x.facts.Permission(x.plan, ofPackage)
		return slices.ContainsFunc(logged, func(given attest.Rollback) bool { return permitsAll(given, needed) })
	}), nil
}

// permitsAll reports whether the permission given remains valid for publishingTime, and
// names all files that the permission needed names.
func permitsAll(given, needed attest.Rollback) bool {
	hasFiles := containsAll(given.Replaces, needed.Replaces) && containsAll(given.Beside, needed.Beside)
	return hasFiles && containsAll(given.Entries, needed.Entries) && lastsFor(given.Until, publishingTime)
}

func containsAll[T comparable](list, items []T) bool {
	return !slices.ContainsFunc(items, func(item T) bool { return !slices.Contains(list, item) })
}

// findUnexempted returns the files that need a permission because they have no exemption
// that lasts long enough. The candidates are plan.Permitted, the files that the index may
// offer only with the admins' consent.
func (x *indexRollback) findUnexempted(ctx context.Context) ([]history.File, error) {
	files := x.plan.Permitted
	needed := publishingTime
	if !x.index.Index.KeepExempted {
		needed = renewalTime
		// Without keep_exempted, a file that returned through an exemption needs a
		// permission to stay after the exemption ends. So if the user passes files that are
		// already offered, check the exemptions of the current offers.
		if !x.plan.ChangesIndex() && len(x.given) > 0 {
			files = offersAfter(x.plan.Offers)
		}
	}
	var unexempted []history.File
	for _, f := range files {
		exemption, err := x.conn.Exemption(ctx, f.SHA256)
		if err != nil {
			return nil, err
		}
		// A file without an exemption needs a permission only if the plan says so. A file
		// whose exemption has ended or ends too soon always needs one.
		isMissing := exemption == nil && slices.Contains(x.plan.Permitted, f)
		isEnding := exemption != nil && !lastsFor(exemption.Until, needed)
		if isMissing || isEnding {
			unexempted = append(unexempted, f)
		}
	}
	return unexempted, nil
}

// draftPermission returns the unsigned statement that lets the index go back to some files.
func (x *indexRollback) draftPermission(files []history.File, reason string) (*statement.Approval, error) {
	permission := x.facts.Permission(x.plan, files)
	permission.At = attest.At(time.Now())
	permission.Until = permission.At.Add(attest.MaxRollback)
	permission.Log = x.publisher.Policy.Log.Origin
	permission.Suite = x.facts.index.Suite
	permission.Index = x.facts.index.Index
	permission.Reason = reason
	a, err := statement.ApprovalOfRollback(permission)
	if err != nil {
		return nil, failure.Advise(err, "roll back fewer packages at once, or exempt the old files with reprosign index exempt and repeat this command")
	}
	return a, nil
}

// exemptionTime returns how long an exemption of an old file should last.
func (x *indexRollback) exemptionTime() time.Duration {
	if x.index.Index.KeepExempted {
		return attest.MaxRollback
	}
	return attest.MaxExemption
}

// canStandInFor reports whether a, an approval from an earlier run, can be used instead of
// next. The user has seen only next, so a must name the same files, and must not end
// later. It must also remain valid for publishingTime.
func canStandInFor(a *statement.Approval, next *statement.Approval) bool {
	if a.Rollback == nil || a.Until > next.Until {
		return false
	}
	earlier, wanted := *a.Rollback, *next.Rollback
	isSameIndex := earlier.Log == wanted.Log && earlier.Suite == wanted.Suite && earlier.Index == wanted.Index
	// permitsAll in both directions means that both permissions name the same files.
	return isSameIndex && earlier.At <= wanted.At && permitsAll(earlier, wanted) && permitsAll(wanted, earlier)
}

// checkReturningAreAllowed returns an error if a file that is to be listed again was never
// rebuilt and is not exempt. A rollback permission does not replace a rebuild, so the
// admins must deliberately exempt such files. The check is skipped under the rule
// [attest.IndexReport], which requires no rebuilds.
func (x *indexRollback) checkReturningAreAllowed(ctx context.Context) error {
	if x.index.Index.Rule == attest.IndexReport {
		return nil
	}
	var refused []history.File
	for _, f := range x.plan.Returning {
		isAllowed, err := x.isRebuiltOrExempt(ctx, f)
		if err != nil {
			return err
		}
		if !isAllowed {
			refused = append(refused, f)
		}
	}
	if len(refused) == 0 {
		return nil
	}
	return x.errNotRebuilt(refused)
}

// checkNotStopped refuses to go back to files whose decisions depended on a stolen key,
// unless they are exempt. The signer's own check would reveal this too late: it reports
// only one problem for each file, and until the admins have signed, that problem is the
// lower version.
func (x *indexRollback) checkNotStopped(ctx context.Context) error {
	if x.index.Index.Rule == attest.IndexReport {
		return nil
	}
	files := offersAfter(x.plan.Offers)
	if x.index.Index.Rule == attest.IndexNew {
		files = x.plan.Returning // This rule keeps the files that are listed already.
	}
	var stopped []history.File
	for _, f := range files {
		isStopped, err := isStoppedByTheft(ctx, x.publisher, x.index, f.SHA256)
		if err != nil {
			return err
		}
		if !isStopped {
			continue
		}
		isExempt, err := x.isExempt(ctx, f)
		if err != nil {
			return err
		}
		if !isExempt {
			stopped = append(stopped, f)
		}
	}
	if len(stopped) == 0 {
		return nil
	}
	return x.errStopped(stopped)
}

func (x *indexRollback) isRebuiltOrExempt(ctx context.Context, f history.File) (bool, error) {
	if _, isRebuilt := x.facts.Releases[f.SHA256]; isRebuilt {
		return true, nil
	}
	return x.isExempt(ctx, f)
}

// isExempt reports whether f has an unexpired exemption, either by its digest or, if the
// index allows that, by its package name.
func (x *indexRollback) isExempt(ctx context.Context, f history.File) (bool, error) {
	exemption, err := x.conn.Exemption(ctx, f.SHA256)
	if err != nil {
		return false, err
	}
	if exemption != nil && lastsFor(exemption.Until, 0) {
		return true, nil
	}
	if !x.index.Index.ExemptNames {
		return false, nil
	}
	reply, err := x.conn.Status(ctx, bus.StatusRequest{ExemptName: f.Name})
	if err != nil {
		return false, err
	}
	for _, in := range reply.ExemptIn {
		if in.Suite == x.facts.index.Suite && lastsFor(in.Until, 0) {
			return true, nil
		}
	}
	return false, nil
}
