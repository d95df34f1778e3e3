package publish

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/evidencedir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// Check writes the next index of each change, and gets the signer's verdict without asking
// for a signature. It also makes the local checks of [Site.Publish], and so refuses, for
// example, a directory that lacks the last signed index. It passes the results of the
// refused indexes to report. If a change adds so many rpms that it needs several rounds,
// each with its own index, the signer sees only the first round.
//
// The admins sign a rollback only after the check. So an index passes if the signer refuses
// nothing but the versions in [Publication.Awaited].
//
// Check first finishes a publication that was interrupted in the directory.
func (s *Site) Check(ctx context.Context, changes []Publication, report func(*signindex.Result) error) error {
	runs, err := s.planRuns(ctx, changes)
	if err != nil {
		return err
	}
	scratch := &scratchDirectory{}
	defer scratch.remove()
	return s.checkRuns(ctx, runs, scratch, report)
}

// A refusedRun is a run, the publication of one index, that has not passed the check.
type refusedRun struct {
	*publishRun

	result *signindex.Result // may be nil, as when the run failed before it reached the signer
	err    error
}

// checkRuns prepares the files of each run, and does a dry run of it. It continues after a
// refusal, so that the error can advise publishing another index of the repository alone.
func (s *Site) checkRuns(ctx context.Context, runs []*publishRun, scratch *scratchDirectory, report func(*signindex.Result) error) error {
	var prepared, passed []*publishRun
	var refused []refusedRun
	for _, run := range runs {
		// With true, the packages are checked now, and not only when they are added.
		err := run.prepareFiles(ctx, scratch, true)
		switch {
		case err == nil:
			prepared = append(prepared, run)
		case concernsOneIndex(err):
			refused = append(refused, refusedRun{publishRun: run, err: err})
		default:
			return err
		}
	}
	if err := reviewRestores(ctx, prepared); err != nil {
		return err
	}
	for _, run := range prepared {
		result, err := run.dryRun(ctx)
		switch {
		case err == nil:
			passed = append(passed, run)
		case concernsOneIndex(err):
			refused = append(refused, refusedRun{publishRun: run, result: result, err: err})
		default:
			return err
		}
	}
	if refused != nil {
		return s.explainRefusals(ctx, refused, passed, report)
	}
	s.warnOfSize()
	return nil
}

// concernsOneIndex reports whether the other indexes of a repository may pass although one has failed with err.
func concernsOneIndex(err error) bool {
	return errors.Is(err, publisher.ErrRefused) || errors.Is(err, evidence.ErrNotVerified)
}

// dryRun performs the run's first round up to the signer's verdict, without requesting a
// signature. It sets run.needsIndex.
func (run *publishRun) dryRun(ctx context.Context) (*signindex.Result, error) {
	rounds, err := run.splitIntoRounds()
	if err != nil {
		return nil, err
	}
	round := run.newRound(0, rounds[0])
	// refreshAndSign refreshes the evidence directory and calls preview, which signs
	// nothing.
	preview := func(ctx context.Context, evidenceWriter *evidencedir.Writer) (*signindex.Result, error) {
		return round.withRepository(ctx, evidenceWriter, round.previewUntilFinal)
	}
	result, err := signindex.RefreshAndSign(ctx, round.Client, signindex.NewEvidenceWriter(run.Client, run.request.Dir), run.target.Suite.Name, preview)
	if err != nil {
		warnOfContradicted(ctx, round.Client, round.request.Add, result)
	}
	run.needsIndex = round.needsIndex
	return result, err
}

// previewUntilFinal calls [publishRun.previewNext], and retries while the verdict may still
// change: if the index needs a later date, or if AwaitPackages is set and packages are
// refused.
func (run *publishRun) previewUntilFinal(ctx context.Context, start *startingPoint) (*signindex.Result, error) {
	redates := 0
	for isFirst := true; ; isFirst = false {
		result, err := run.previewNext(ctx, start, isFirst)
		awaitsPackages := run.AwaitPackages && errors.Is(err, publisher.ErrRefused) && result != nil && result.Verdict != nil
		pause := time.Second
		switch {
		case needsLaterDate(err) && redates < maxRedates:
			redates++
		case !awaitsPackages:
			return result, err
		case !time.Now().Before(run.Deadline):
			return result, publisher.Pendingf("%w", err)
		default:
			run.Progress.Wait(fmt.Sprintf("%v lists packages that are not decided yet", run.target.Name()))
			pause = min(retry.Jitter(signindex.ResubmitInterval), time.Until(run.Deadline))
		}
		if err := retry.Sleep(ctx, pause); err != nil {
			return result, err
		}
		// Drop the refused index, so that the next try writes it afresh.
		if err := run.repo.Discard(); err != nil {
			return nil, err
		}
	}
}

// previewNext writes the next index, and returns the signer's verdict on it. If no new
// index is needed, it checks the published index, and returns a result only for a refusal.
// It ignores a refusal that the admins are about to resolve. If a new index is needed, it
// sets run.needsIndex and the site's willSign.
func (run *publishRun) previewNext(ctx context.Context, start *startingPoint, isFirst bool) (*signindex.Result, error) {
	x, err := run.writeNext(ctx, start, isFirst)
	if err != nil {
		return nil, err
	}
	if x == nil {
		result, err := run.checkPublished(ctx)
		if run.lacksOnlyAdmins(result, err) {
			return nil, nil
		}
		return result, err
	}
	run.needsIndex = true
	run.request.site.willSign = true
	q, err := run.newReadableRequest(ctx, x)
	if err != nil {
		return nil, err
	}
	q.Base = start.base
	result, err := q.Preview(ctx)
	if run.lacksOnlyAdmins(result, err) {
		return nil, run.checkNotRevoked(ctx, x)
	}
	return result, err
}

// lacksOnlyAdmins reports whether the signer has refused nothing but the versions that the admins are about to allow.
func (run *publishRun) lacksOnlyAdmins(result *signindex.Result, err error) bool {
	return errors.Is(err, publisher.ErrRefused) && result != nil && result.Verdict != nil && run.request.origin().AwaitsAllOf(result.Verdict.Problems)
}
