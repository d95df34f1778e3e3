package publish

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// A site on GitHub Pages may have 1 GB. The warning comes early enough to leave room for
// the indexes, the evidence, and the files that wait to be pruned.
const (
	megabyte       = 1_000_000
	warnedSiteSize = 700 * megabyte
)

// warnOfSize warns if the repository is on a Git branch, and its listed packages come near
// the size that GitHub Pages serves.
func (s *Site) warnOfSize() {
	var size int64
	for _, e := range s.listed {
		size += e.Size
	}
	if size >= warnedSiteSize && s.address.IsBranch() {
		s.client.Progress.Warnf("the listed packages have %d MB, and GitHub Pages serves at most 1000 MB; list fewer versions with --keep, or move to a bucket", size/megabyte)
	}
}

// explainRefusals ends a failed [Site.Check]. It passes the results of the refused runs to
// report, and returns their errors, joined and with advice. A run is the publication of one
// index, and passed holds the runs that the check has accepted. If a newer version of a
// refused index was signed since the download of the remote, explainRefusals returns only
// the error that restarts the command.
func (s *Site) explainRefusals(ctx context.Context, refused []refusedRun, passed []*publishRun, report func(*signindex.Result) error) error {
	var errs []error
	var results []*signindex.Result
	for _, r := range refused {
		errs = append(errs, r.err)
		if r.result != nil {
			results = append(results, r.result)
		}
	}
	if s.isRemote() {
		// Another job may have published a higher version since the download. In that case
		// the command restarts.
		for _, r := range refused {
			if _, err := r.lastStatusAsDownloaded(ctx); err != nil {
				return err
			}
		}
	}
	err := errors.Join(errs...)
	if !refused[0].request.IsRollback { // A rollback advises its own commands.
		err = adviseOtherIndexAlone(err, passed)
		err = s.adviseRollback(ctx, err, refused)
	} else if s.isRemote() {
		s.nameBlockersInResults(ctx, refused)
	}
	return errors.Join(err, reportAll(results, report))
}

// nameBlockersInResults sets ToRollBack in each result to NAME=VERSION of its blockers. A
// blocker is a higher signed version that makes the signer refuse the run's version. The
// default values of ToRollBack are of no use for a remote: they can be paths in the
// temporary copy, and no served index lists a version that was signed for a thief.
func (s *Site) nameBlockersInResults(ctx context.Context, refused []refusedRun) {
	for _, r := range refused {
		if r.result == nil {
			continue
		}
		spans, err := r.findBlockers(ctx)
		if err != nil {
			s.client.Progress.Warnf("cannot tell which version is in the way: %v", err)
		}
		r.result.ToRollBack = nil
		for _, span := range spans {
			r.result.ToRollBack = append(r.result.ToRollBack, span.Name+"="+span.Version)
		}
		slices.Sort(r.result.ToRollBack)
	}
}

// adviseOtherIndexAlone adds to refusal, for each run in passed that has changes, the
// command that publishes only that run's index.
func adviseOtherIndexAlone(refusal error, passed []*publishRun) error {
	for _, run := range passed {
		if !run.needsIndex {
			continue
		}
		p := run.request
		p.Name = run.target.Name()
		p.otherArguments = nil
		refusal = failure.Advise(refusal, "nothing was signed; to publish only %v, run `%s`", p.Name, publishCommand(run.Client, p))
	}
	return refusal
}

// adviseRollback adds to refusal a rollback command for the blockers of the refused runs,
// with one version for each package.
func (s *Site) adviseRollback(ctx context.Context, refusal error, refused []refusedRun) error {
	blockers := map[string]string{} // versions by package name
	// isServed is true if the remote serves one of the blockers.
	isServed := false
	withdrawnBy := "" // a publisher who has withdrawn one of them
	for _, r := range refused {
		spans, err := r.findBlockers(ctx)
		if err != nil {
			s.client.Progress.Warnf("cannot tell which version is in the way: %v", err)
			return refusal
		}
		for _, span := range spans {
			// One version per package is enough, because a rollback also finds its release
			// in the other index.
			if _, isKnown := blockers[span.Name]; !isKnown {
				blockers[span.Name] = span.Version
			}
			isServed = isServed || slices.ContainsFunc(r.continuation.served, func(e repoindex.Entry) bool { return e.SHA256 == span.SHA256 })
			if w, isWithdrawn := r.continuation.withdrawn[span.SHA256]; isWithdrawn && w.Role != attest.RoleAdmin {
				withdrawnBy = w.By
			}
		}
	}
	if len(blockers) == 0 {
		return refusal
	}
	args := []string{"rollback"}
	for _, name := range slices.Sorted(maps.Keys(blockers)) {
		args = append(args, name+"="+blockers[name])
	}
	args = slices.Concat(args, refused[0].request.Name.Flags(), []string{"--remote", s.Remote})
	command := s.client.Invocation.Here(args...)
	if !isServed {
		return s.adviseUnservedVersion(refusal, refused[0].request, command)
	}
	refusal = failure.Advise(refusal, "if the newest published version is bad, an admin runs `%s`, which withdraws that version and goes back", command)
	if withdrawnBy == "" {
		return refusal
	}
	// To lift a withdrawal is to cancel it, which takes the admins' approval.
	return failure.Advise(refusal, "publisher %s has withdrawn the newest version; if that version is good, the admins lift the withdrawal, as this command shows: %s",
		withdrawnBy, s.client.Invocation.Here("list", "--rests-on", withdrawnBy))
}

// adviseUnservedVersion adds advice for a blocking version that was signed but is not on
// the remote, with one step for each possible cause. rollback is the rollback command. The
// advice that is added last is printed first.
func (s *Site) adviseUnservedVersion(refusal error, p Publication, rollback string) error {
	refusal = failure.Advise(refusal, "if you have never published that version, the publisher's secret may be stolen (docs/operate/stolen-key.md#a-thiefs-index), "+
		"and an admin runs `%s`", rollback)
	refusal = failure.Advise(refusal, "if you have published it, and somebody has put older files on the host since, bring it back: %s", restoreCommand(s.client, p))
	return failure.Advise(refusal, "a higher version was signed, but %s does not serve it; if a job of yours has died with that version, run that job again", s.Remote)
}

// findBlockers returns, for each package whose version the signer has refused as too low,
// the higher version that entered the index last. Each result is a span, the period during
// which the index listed a file. It returns nil for a directory. The data comes from the
// coordinator and is not verified, so use it only for advice.
func (r refusedRun) findBlockers(ctx context.Context) ([]indexrecord.Span, error) {
	if r.continuation == nil || r.result == nil || len(r.result.Older) == 0 {
		return nil, nil
	}
	refusedVersions := map[string]string{}
	for _, e := range r.result.Older {
		refusedVersions[e.Name] = e.Version
	}
	spans, err := r.Conn.IndexRecord(ctx, bus.IndexRecordQuery{Index: bus.IndexName(r.target.Name()), Names: slices.Sorted(maps.Keys(refusedVersions))})
	if err != nil {
		return nil, err
	}
	latest := map[string]indexrecord.Span{}
	for _, span := range spans {
		refusedVersion, isRefused := refusedVersions[span.Name]
		if !isRefused || r.format.CompareVersions(span.Version, refusedVersion) <= 0 {
			continue
		}
		if known, isKnown := latest[span.Name]; !isKnown || span.Entered > known.Entered {
			latest[span.Name] = span
		}
	}
	return slices.Collect(maps.Values(latest)), nil
}
