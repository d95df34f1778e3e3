package publish

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// maxStarts is the maximum number of times that [OnRemote] calls its change
// function. A single concurrent job can cause three restarts: by getting its apt index
// signed, by getting its rpm index signed, and by its upload.
const maxStarts = 10

// OnRemote downloads the repository at address without its packages, and calls change with
// the copy. The address names a remote, which is a bucket or a Git branch; see
// [remote.Parse].
//
// If change returns [remote.ErrChanged], as the methods of [Site] do when another job has
// signed or uploaded an index in the meantime, OnRemote downloads the repository again and
// repeats the call. So change must be safe to repeat, and must return the errors of the
// site. OnRemote gives up after maxStarts calls or at c.Deadline.
func OnRemote(ctx context.Context, c *publisher.Client, address string, change func(*Site) error) error {
	parsed, err := remote.Parse(address)
	if err != nil {
		return err
	}
	parsed.Timeout = c.RemoteTimeout
	tempDir, err := os.MkdirTemp("", "reprosign-site-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(tempDir) }() // The remote has everything that matters.
	dir := filepath.Join(tempDir, "copy")
	client := withProgress(c, withRemoteName(withoutRepeats(c.Progress), dir, parsed.String()))
	pauses := retry.Pauses{First: time.Second / 2, Longest: 30 * time.Second}
	for start := 1; ; start++ {
		s := &Site{Dir: dir, Remote: parsed.String(), client: client, address: parsed, isRepeat: start > 1}
		err := s.withCopy(ctx, change)
		if !errors.Is(err, remote.ErrChanged) {
			return err
		}
		if start == maxStarts || !time.Now().Before(c.Deadline) {
			return failure.Advise(failure.Newf(failure.Timeout, "other jobs keep changing the repository: %v", err),
				"run the command again when they have ended")
		}
		c.Progress.Notef("starting again: %v", err)
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
	}
}

// withCopy downloads the remote into s.Dir, and calls change.
func (s *Site) withCopy(ctx context.Context, change func(*Site) error) (err error) {
	if err := s.readLastSigned(ctx); err != nil {
		return err
	}
	if err := os.RemoveAll(s.Dir); err != nil { // The previous start has left its copy.
		return err
	}
	s.client.Progress.Activityf("downloading the indexes of %s", s.Remote)
	s.copy, err = remote.DownloadIndexes(ctx, s.address, s.Dir)
	s.client.Progress.Idle()
	if err != nil {
		return err
	}
	defer func() { _ = s.copy.Close() }() // Close only deletes temporary files.
	s.listed = map[string]repoindex.Entry{}
	return change(s)
}

// readLastSigned records in s.lastSigned the request digest of each index's last signed
// version. It runs before the download, when the remote's indexes are not known yet, so it
// queries every index that the publisher may request.
func (s *Site) readLastSigned(ctx context.Context) error {
	targets, err := signindex.AllowedIndexes(s.client, "", signindex.Name{})
	if err != nil {
		return err
	}
	s.lastSigned = map[signindex.Name]attest.Digest{}
	for _, t := range targets {
		last, err := signindex.LastStatus(ctx, s.client, t.Name())
		if err != nil {
			return err
		}
		if last != nil {
			s.lastSigned[t.Name()] = last.Request
		}
	}
	return nil
}

// publishOnRemote implements [All] for a remote.
func publishOnRemote(ctx context.Context, c *publisher.Client, p Publication, report func(*signindex.Result) error) error {
	return OnRemote(ctx, c, p.Remote, func(s *Site) error {
		runs, err := s.planRuns(ctx, []Publication{p})
		if err != nil {
			return err
		}
		if len(runs) == 0 {
			return s.errNoRepository(p)
		}
		scratch := &scratchDirectory{}
		defer scratch.remove()
		if err := s.checkRuns(ctx, runs, scratch, report); err != nil {
			return err
		}
		if err := s.UploadPackages(ctx); err != nil {
			return err
		}
		// The repository's other index may list packages of the same release as a removed
		// one. Note the entries to remove while they are still listed, to warn about that
		// afterward.
		removals := watchRemovals(runs)
		if err := s.signAndUpload(ctx, runs, report); err != nil {
			return err
		}
		removals.warnOfCounterparts()
		return nil
	})
}

// errNoRepository returns the error for a publication that has nothing to publish on an
// empty remote. If an index was signed before and p does not restore it, the advice is that
// the repository is probably in another place.
func (s *Site) errNoRepository(p Publication) error {
	err := failure.Usagef("%s has no repository, and there is no package to add", s.Remote)
	if len(s.lastSigned) == 0 || p.Restore {
		return failure.Advise(err, "check the address, or name the packages with which to start the repository")
	}
	return AdviseWrongPlace(err, s.Remote)
}

// signAndUpload gets the index of each run signed in the local copy, uploads the copy, and
// then passes the results to report. A run publishes one index. signAndUpload returns
// [remote.ErrChanged] if another job or a new withdrawal has interfered.
func (s *Site) signAndUpload(ctx context.Context, runs []*publishRun, report func(*signindex.Result) error) error {
	var results []*signindex.Result
	for _, run := range runs {
		run.request.Confirm = nil // The dry run has already asked for confirmation.
		var last *signindex.Result
		err := run.publishInRounds(ctx, func(result *signindex.Result) error {
			last = result
			results = append(results, result)
			return nil
		})
		if errors.Is(err, ErrStale) {
			return signindex.ErrOvertaken(run.target.Name())
		}
		if errors.Is(err, publisher.ErrRefused) && run.missesWithdrawal(ctx) {
			return failure.Mark(fmt.Errorf("a package of %v has just been withdrawn", run.target.Name()), remote.ErrChanged)
		}
		// Report a failed result, which has no written files, because it explains the
		// error. The earlier results are dropped, because nothing is uploaded.
		if err != nil && last != nil && last.Written == nil {
			err = errors.Join(err, report(last))
		}
		if err != nil {
			return err
		}
	}
	if err := s.upload(ctx); err != nil {
		return err
	}
	if err := reportAll(results, report); err != nil {
		return err
	}
	return s.checkDelivered(ctx, runs)
}

func (s *Site) upload(ctx context.Context) error {
	defer s.client.Progress.Idle()
	s.client.Progress.Activityf("uploading the indexes to %s", s.Remote)
	_, err := s.copy.Upload(ctx)
	return err
}

// checkDelivered verifies after an upload that a bucket has the copy's indexes with their
// signatures and evidence, and that they are the last signed indexes. It does not check
// packages. If two jobs upload at the same time, the bucket can end up with a mix of their
// files, or with the earlier index. A branch needs no check, because it accepts only one of
// two concurrent pushes.
func (s *Site) checkDelivered(ctx context.Context, runs []*publishRun) error {
	if s.address.IsBranch() {
		return nil
	}
	if err := s.copy.ReadBack(ctx); err != nil {
		return err
	}
	for _, run := range runs {
		found, _ := run.target.FindIn(s.Dir) // The run has just published this index.
		last, err := signindex.LastStatus(ctx, run.Client, run.target.Name())
		if err == nil && last != nil {
			err = run.newBase(found.Current).checkHasLast(ctx, last)
		}
		if errors.Is(err, ErrStale) {
			return signindex.ErrOvertaken(run.target.Name())
		}
		if err != nil {
			return fmt.Errorf("the index is uploaded, but was not compared with the last signed index: %w", err)
		}
	}
	return nil
}
