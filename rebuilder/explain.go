package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// leastExplainPause is the minimum interval between queries about all releases, unless
	// [Config.ExplainPause] is shorter. Without it, a busy agent would send such a query
	// after every decision.
	leastExplainPause = 30 * time.Second
	// recentFor is how long after its statement a release is polled more often. The log
	// does not show that a release's builds conflict, but a conflict usually arises with
	// the last statement.
	recentFor = 30 * time.Minute
)

// explainLoop uploads the files that the coordinators request to explain differing or
// failed builds, such as build logs, until ctx ends. It asks for their requests on two
// schedules:
//
//   - For all releases every ExplainPause, and sooner when the log shows a decision about
//     one of them.
//   - For a single release about a second after the agent's statement on it, and then at
//     growing intervals, because a publisher may be waiting.
func (a *Agent) explainLoop(ctx context.Context) error {
	var lastAll, lastRecent time.Time // times of the last poll for all releases, and for recent ones
	for {
		now := time.Now()
		recent := a.Spool.recent(lastRecent, now)
		lastRecent = now
		if a.allAreDue(now.Sub(lastAll)) {
			if err := a.explainAll(ctx); err != nil && ctx.Err() == nil {
				a.metrics.failures.WithLabelValues("explain").Inc()
				a.Log.InfoContext(ctx, "uploading build logs failed, retrying", slog.Any("reason", err))
			}
			lastAll = time.Now()
		} else if err := a.explainReleases(ctx, recent); err != nil {
			a.Log.DebugContext(ctx, "uploading the logs of recent builds failed, retrying", slog.Any("reason", err))
		}
		if err := retry.Sleep(ctx, min(a.ExplainPause, time.Second)); err != nil {
			return err
		}
	}
}

// allAreDue reports whether to poll for all releases. since is the time since the last such
// poll. Unless that poll was too recent, it consumes a signal from a.decisionLogged.
func (a *Agent) allAreDue(since time.Duration) bool {
	if since < min(a.ExplainPause, leastExplainPause) {
		return false
	}
	select {
	case <-a.decisionLogged:
		return true
	default:
		return since >= a.ExplainPause
	}
}

// recent returns the releases with a recent statement for which a poll fell due between
// last and now. The interval between polls is about 40% of the statement's age. The spool
// records the times of statements only after the first call.
func (s *Spool) recent(last, now time.Time) []attest.Digest {
	// intervalNumber numbers the intervals between polls, which grow exponentially. A poll
	// is due when the number changes.
	intervalNumber := func(age time.Duration) float64 { return math.Floor(3 * math.Log1p(age.Seconds())) }
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.statementTimes == nil {
		s.statementTimes = map[attest.Digest]time.Time{}
	}
	var due []attest.Digest
	for release, at := range s.statementTimes {
		if at.After(last) || intervalNumber(last.Sub(at)) != intervalNumber(now.Sub(at)) {
			due = append(due, release)
		}
		if now.Sub(at) > recentFor {
			delete(s.statementTimes, release)
		}
	}
	return due
}

func (a *Agent) explainClient() bus.ExplainClient {
	return bus.ExplainClient{Conn: a.Explainer, Rebuilder: a.Name}
}

// explainAll calls explainReleases for the releases that [Spool.Explainable] returns. Only
// the coordinators know which builds differ, and for which releases the embargo, the time
// during which digests are secret, is over.
func (a *Agent) explainAll(ctx context.Context) error {
	releases, err := a.Spool.Explainable()
	if err != nil {
		return err
	}
	return a.explainReleases(ctx, releases)
}

// explainReleases uploads the files that the coordinators request for releases. Local files
// come first, because a file of the kind [bus.FilePublished] must first be downloaded,
// which may take minutes. Once the downloads have taken publishedTimeout in total, the rest
// is left to the next call, so that a stalling mirror cannot hold up other uploads or a
// single run for hours.
func (a *Agent) explainReleases(ctx context.Context, releases []attest.Digest) error {
	var published []bus.BuildFile
	for some := range slices.Chunk(releases, bus.MaxReleasesAsked) {
		wanted, err := a.explainClient().WantedFiles(ctx, some)
		if err != nil {
			return fmt.Errorf("asking which files to upload: %w", err)
		}
		for _, f := range wanted {
			if f.Kind == bus.FilePublished {
				published = append(published, f)
			} else if err := a.tryUpload(ctx, f); err != nil {
				return err
			}
		}
	}
	for began := time.Now(); len(published) > 0 && time.Since(began) < publishedTimeout; published = published[1:] {
		if err := a.tryUpload(ctx, published[0]); err != nil {
			return err
		}
	}
	return nil
}

// tryUpload uploads f. It returns an error only if other uploads would fail too, because
// ctx has ended or the coordinator is unavailable. It logs other errors.
func (a *Agent) tryUpload(ctx context.Context, f bus.BuildFile) error {
	err := a.upload(ctx, f)
	if ctx.Err() != nil || bus.KindOf(err) == bus.KindUnavailable {
		if err != nil {
			return err
		}
		return ctx.Err()
	}
	if err != nil {
		a.metrics.failures.WithLabelValues("explain").Inc()
		a.Log.WarnContext(ctx, "uploading a build file failed", slog.Any("release", f.Release), slog.String("kind", f.Kind), slog.String("name", f.Name), slog.Any("reason", err))
	}
	return nil
}

// upload uploads f. It is not an error if this agent does not have the file, because
// another agent of the rebuilder may have it. After a [missingFileError], it also tells the
// coordinators the reason.
func (a *Agent) upload(ctx context.Context, f bus.BuildFile) error {
	upload := a.uploadKept
	switch f.Kind {
	case bus.FilePublished:
		upload = a.uploadPublished
	case bus.FileBuildInfo:
		upload = a.uploadBuildInfo
	}
	err := upload(ctx, f)
	if m, ok := errors.AsType[*missingFileError](err); ok {
		return errors.Join(err, a.explainClient().ReportMissingFile(ctx, bus.MissingFile{File: f, Reason: attest.CleanReason(m.reason)}))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		a.metrics.filesUploaded.WithLabelValues(f.Kind).Inc()
	}
	return err
}

// uploadKept uploads a log or an output from the spool.
func (a *Agent) uploadKept(ctx context.Context, f bus.BuildFile) error {
	file, err := a.Spool.open(f)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	f.File.Size = info.Size()
	if f.File.Size > f.Limit() {
		return fmt.Errorf("the file has %d bytes, the limit is %d", f.File.Size, f.Limit())
	}
	return a.explainClient().UploadBuildFile(ctx, f, file)
}

// Explainable returns the releases that have a statement, and whose log or outputs are
// still in the spool.
func (s *Spool) Explainable() ([]attest.Digest, error) {
	var releases []attest.Digest
	err := s.each(func(release attest.Digest) error {
		for _, name := range []string{logFile, outputsDir} {
			kept, err := s.has(release, name)
			if err != nil {
				return err
			}
			if kept {
				hasStatement, err := s.has(release, voteFile)
				if hasStatement {
					releases = append(releases, release)
				}
				return err
			}
		}
		return nil
	})
	return releases, err
}

// open opens the log or output f. It opens only files that the agent's own statement names
// by digest, so a coordinator cannot request anything else. It returns fs.ErrNotExist for
// other files, and for files that are gone.
func (s *Spool) open(f bus.BuildFile) (*os.File, error) {
	vote, err := s.Vote(f.Release)
	if err != nil {
		return nil, err
	}
	statement, err := attest.ParseRebuild(vote.Envelope.Payload)
	if err != nil {
		return nil, err
	}
	var path string
	switch f.Kind {
	case bus.FileLog:
		if statement.Log != f.File.SHA256 {
			return nil, fs.ErrNotExist
		}
		path = s.path(f.Release, logFile)
	case bus.FileOutput, bus.FileArtifact:
		i := slices.IndexFunc(vote.Artifacts, func(a attest.Artifact) bool { return a.Name == f.Name && a.SHA256 == f.File.SHA256 })
		if i < 0 || attest.IsDerived(f.Name) {
			return nil, fs.ErrNotExist
		}
		path = filepath.Join(s.Outputs(f.Release), vote.Artifacts[i].Name)
	default:
		return nil, fs.ErrNotExist
	}
	return os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW, 0)
}
