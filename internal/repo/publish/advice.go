package publish

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/repo/verdict"
)

// explain returns an error for Restart if another job has had an index signed, or if a package
// was withdrawn, since the remote was read. Otherwise it advises on the versions that are in
// the way.
func (r *remoteSite) explain(ctx context.Context, refusal error, refused []*draft) error {
	for _, d := range refused {
		if !errors.Is(d.err, publisher.ErrRefused) {
			continue // The signer may have signed this very index.
		}
		if err := signindex.CheckIsLast(ctx, r.client, d.Name(), d.follows); err != nil {
			return err
		}
		if d.missesWithdrawal(ctx) {
			return failure.Mark(fmt.Errorf("a package of %v has just been withdrawn", d.Name()), remote.ErrChanged)
		}
	}
	if refused[0].change.IsRollback { // A rollback advises its own commands.
		nameBlockersInResults(ctx, refused)
		return refusal
	}
	if isLost, advised := adviseOnLoss(refusal, refused); isLost {
		return advised
	}
	return adviseOnBlockers(ctx, refusal, refused)
}

// missesWithdrawal reports whether a package that the step keeps was withdrawn after the state
// was read. If the lookup fails, the result is false.
func (s *Step) missesWithdrawal(ctx context.Context) bool {
	leaves := func(e repoindex.Entry) bool { return s.isWithdrawn(e) || s.removes(e) }
	withdrawn, _ := s.findWithdrawals(ctx, slices.DeleteFunc(slices.Concat(s.Served.Entries(), s.Carried), leaves))
	return len(withdrawn) > 0
}

// adviseOnLoss adds to refusal the steps that bring a restored server up to what the site serves,
// and reports whether there are any.
func adviseOnLoss(refusal error, refused []*draft) (isLost bool, _ error) {
	releases, rolledBack := findLoss(refused)
	// The advice that is added last is printed first.
	if len(rolledBack) > 0 {
		refusal = failure.Advise(refusal, "a restore of the server has lost a rollback; an admin repeats it with `%s`, which withdraws nothing; then repeat this command",
			refused[0].rollbackCommand(rolledBack))
	}
	return len(rolledBack)+len(releases) > 0, adviseSubmitting(refusal, releases)
}

// AdviseOnLostReleases adds a first hint to refusal if the signer has refused served packages
// because a restore has lost their releases. They block a rollback of any other package.
func (p *Plan) AdviseOnLostReleases(refusal error) error {
	releases, _ := findLoss(p.refused())
	return adviseSubmitting(refusal, releases)
}

func adviseSubmitting(refusal error, sources []string) error {
	if len(sources) == 0 {
		return refusal
	}
	return failure.Advise(refusal, "a restore of the server has lost the refused versions of %s; submit them again, or repeat the jobs that did so; then repeat this command",
		words.Plain(words.And(sources)))
}

// findLoss examines the served packages that the signer has refused. It returns the sources of
// those whose release a restore has lost, and the names of those whose rollback it has lost.
func findLoss(refused []*draft) (releases, rolledBack []string) {
	for _, d := range refused {
		if !d.Standing.IsLost() || d.result == nil || d.result.Verdict == nil {
			continue
		}
		for _, e := range d.Served.Entries() {
			i := d.result.Verdict.Problems.Index(e.File)
			switch {
			case i < 0 || e.Irregular != "":
			case d.result.Verdict.Problems[i].Kind == verdict.Undecided:
				releases = append(releases, e.Source)
			case d.isBelowSigned(e):
				rolledBack = append(rolledBack, e.Name)
			}
		}
	}
	slices.Sort(releases)
	slices.Sort(rolledBack)
	return slices.Compact(releases), slices.Compact(rolledBack)
}

// isBelowSigned reports whether the last signed index has a higher version of e's package than
// any that the site serves.
func (x *IndexState) isBelowSigned(e repoindex.Entry) bool {
	hasHigher := func(entries []repoindex.Entry) bool {
		return slices.ContainsFunc(entries, func(other repoindex.Entry) bool {
			return other.Name == e.Name && x.Format.ShareClients(other.Architecture, e.Architecture) && x.Format.CompareVersions(other.Version, e.Version) > 0
		})
	}
	return hasHigher(x.Signed.Entries()) && !hasHigher(x.Served.Entries())
}

// rollbackCommand returns the command that rolls packages back in the repository of e.
func (e *Edit) rollbackCommand(packages []string) string {
	return e.client.Invocation.Here(slices.Concat([]string{"rollback"}, packages, e.change.Name.Flags(), e.place.Flags())...)
}

// nameBlockersInResults sets ToRollBack in each result to NAME=VERSION of its blockers. A
// blocker is a higher signed version that makes the signer refuse a lower version. The
// default values of ToRollBack are of no use for a remote: they can be paths in the
// temporary copy, and no served index lists a version that was signed for a thief.
func nameBlockersInResults(ctx context.Context, refused []*draft) {
	for _, r := range refused {
		if r.result == nil {
			continue
		}
		spans, err := r.findBlockers(ctx)
		if err != nil {
			r.client.Progress.Warnf("cannot tell which version is in the way: %v", err)
		}
		r.result.ToRollBack = nil
		for _, span := range spans {
			r.result.ToRollBack = append(r.result.ToRollBack, span.Name+"="+span.Version)
		}
		slices.Sort(r.result.ToRollBack)
	}
}

// adviseOnBlockers adds to refusal a rollback command for the blockers of the refused drafts,
// with one version for each package.
func adviseOnBlockers(ctx context.Context, refusal error, refused []*draft) error {
	blockers := map[string]string{} // versions by package name
	// isServed is true if the remote serves one of the blockers.
	isServed := false
	withdrawnBy := "" // a publisher who has withdrawn one of them
	for _, r := range refused {
		spans, err := r.findBlockers(ctx)
		if err != nil {
			r.client.Progress.Warnf("cannot tell which version is in the way: %v", err)
			return refusal
		}
		for _, span := range spans {
			// One version per package is enough, because a rollback also finds its release
			// in the other index.
			if _, isKnown := blockers[span.Name]; !isKnown {
				blockers[span.Name] = span.Version
			}
			isServed = isServed || slices.ContainsFunc(r.Served.Entries(), func(e repoindex.Entry) bool { return e.SHA256 == span.SHA256 })
			if w, isWithdrawn := r.Withdrawn[span.SHA256]; isWithdrawn && w.Role != attest.RoleAdmin {
				withdrawnBy = w.By
			}
		}
	}
	if len(blockers) == 0 {
		return refusal
	}
	var packages []string
	for _, name := range slices.Sorted(maps.Keys(blockers)) {
		packages = append(packages, name+"="+blockers[name])
	}
	first := refused[0]
	command := first.rollbackCommand(packages)
	if !isServed {
		return first.adviseUnservedVersion(refusal, command)
	}
	refusal = signindex.AdviseRollback(refusal, command)
	if withdrawnBy == "" {
		return refusal
	}
	// To lift a withdrawal is to cancel it, which takes the admins' approval.
	return failure.Advise(refusal, "publisher %s has withdrawn the newest version; if that version is good, the admins lift the withdrawal, as this command shows: %s",
		withdrawnBy, first.client.Invocation.Here("list", "--rests-on", withdrawnBy))
}

// adviseUnservedVersion adds advice for a blocking version that was signed but is not on
// the remote, with one step for each possible cause. rollback is the rollback command. The
// advice that is added last is printed first.
func (e *Edit) adviseUnservedVersion(refusal error, rollback string) error {
	refusal = failure.Advise(refusal, "if you have never published that version, the publisher's secret may be stolen (docs/operate/stolen-key.md#a-thiefs-index), "+
		"and an admin runs `%s`", rollback)
	refusal = failure.Advise(refusal, "if you have published it, and somebody has put older files on the host since, bring it back: %s", e.restoreCommand())
	return failure.Advise(refusal, "a higher version was signed, but %v does not serve it; if a job of yours has died with that version, run that job again", e.place)
}

// findBlockers returns, for each package whose version the signer has refused as too low,
// the higher version that entered the index last. Each result is a span, the period during
// which the index listed a file. The data comes from the coordinator and
// is not verified, so use it only for advice.
func (d *draft) findBlockers(ctx context.Context) ([]indexrecord.Span, error) {
	if d.result == nil || len(d.result.Older) == 0 {
		return nil, nil
	}
	refusedVersions := map[string]string{}
	for _, e := range d.result.Older {
		refusedVersions[e.Name] = e.Version
	}
	spans, err := d.client.Conn.IndexRecord(ctx, bus.IndexRecordQuery{Index: bus.IndexName(d.Name()), Names: slices.Sorted(maps.Keys(refusedVersions))})
	if err != nil {
		return nil, err
	}
	latest := map[string]indexrecord.Span{}
	for _, span := range spans {
		refusedVersion, isRefused := refusedVersions[span.Name]
		if !isRefused || d.Format.CompareVersions(span.Version, refusedVersion) <= 0 {
			continue
		}
		if known, isKnown := latest[span.Name]; !isKnown || span.Entered > known.Entered {
			latest[span.Name] = span
		}
	}
	return slices.Collect(maps.Values(latest)), nil
}
