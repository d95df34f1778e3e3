package rebuilder

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/source/archive"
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

// publishedTimeout limits finding and downloading a published file: the file that a
// distribution's archive serves under the name of a rebuilt output. The coordinators
// request it in order to show how the two differ. Other such uploads wait in the meantime.
const publishedTimeout = 8 * time.Minute

// maxDownloads is how often an agent (one process of a rebuilder) downloads the same
// published file before the counts are reset, which happens at most once an hour.
// Coordinators that repeat a request, by mistake or on purpose, must not get this machine
// blocked by an archive.
const maxDownloads = 3

// downloads counts the downloads of published files. It is not safe for concurrent use.
type downloads struct {
	since time.Time
	count map[string]int // by release and name only, because coordinators could vary the other fields
}

// allow counts one more download of a file, and reports whether it is within [maxDownloads].
func (d *downloads) allow(f bus.BuildFile, now time.Time) bool {
	if now.Sub(d.since) >= time.Hour {
		*d = downloads{since: now, count: map[string]int{}}
	}
	key := f.Release.String() + f.Name
	d.count[key]++
	return d.count[key] <= maxDownloads
}

// missingFileError explains why a file cannot be uploaded. Its reason is safe to publish.
type missingFileError struct {
	reason string
	err    error // for the agent's log; may be nil
}

func (e *missingFileError) Error() string { return errors.Join(errors.New(e.reason), e.err).Error() }

// uploadPublished downloads a published file from the archives of the release's suite, and
// uploads it. The coordinators give its name, size and digest, but no URL, so they cannot
// direct the agent anywhere else.
func (a *Agent) uploadPublished(ctx context.Context, f bus.BuildFile) error {
	urls, err := a.publishedURLs(f)
	if err != nil {
		return err
	}
	if !a.downloads.allow(f, time.Now()) {
		return &missingFileError{reason: fmt.Sprintf("it was requested more than %d times within an hour; the rebuilder's log says what failed", maxDownloads)}
	}
	file, err := os.CreateTemp(a.Spool.path(f.Release), ".download-")
	if err != nil {
		return err
	}
	defer file.Close()
	if err := os.Remove(file.Name()); err != nil { // so that a crash leaves nothing
		return err
	}
	downloadCtx, cancel := context.WithTimeoutCause(ctx, publishedTimeout, &missingFileError{reason: fmt.Sprintf("the download took longer than %v", publishedTimeout)})
	defer cancel()
	err = fetch.Client{}.Get(downloadCtx, urls, f.File.Size, func(_ string, body io.Reader) error {
		_, err := io.Copy(io.NewOffsetWriter(file, 0), fetch.Verified(body, buildenv.File(f.File)))
		return err
	})
	if summary, ok := fetch.Summarize(err); ok {
		remedy := "rebuilders try again after some hours"
		switch {
		case errors.Is(err, fetch.ErrMismatch):
			remedy = "an archive has another file of this name, so check the claim"
		case fetch.All(err, fetch.ErrNotFound):
			remedy = "if it was removed or is published elsewhere, the admins can add snapshots or that archive to the policy"
		}
		return &missingFileError{fmt.Sprintf("the download from the suite's archives failed (%s); %s", summary.Text, remedy), err}
	}
	if err != nil {
		return err
	}
	return a.explainClient().UploadBuildFile(ctx, f, file)
}

// publishedURLs returns the URLs at which the published version of the output f may be
// found. It returns fs.ErrNotExist if this agent built no such file, the file is too large,
// or the release's claim (the digests of the publisher's own build) is not public.
func (a *Agent) publishedURLs(f bus.BuildFile) ([]string, error) {
	vote, err := a.Spool.Vote(f.Release)
	if err != nil {
		return nil, err
	}
	task, err := a.Spool.Task(f.Release)
	if err != nil {
		return nil, err
	}
	j, err := jobOf(task)
	if err != nil {
		return nil, err
	}
	built := slices.ContainsFunc(vote.Artifacts, func(a attest.Artifact) bool { return a.Name == f.Name })
	if !built || !j.request.ClaimPublic || f.File.Size > f.Limit() {
		return nil, fs.ErrNotExist
	}
	// A release from a Git tag can have a public claim too, but its files still await their
	// signature.
	if !policy.MeasuresPublished(j.request) {
		return nil, &missingFileError{reason: "only the publisher has it, and reprosign explain FILE compares it on the publisher's machine"}
	}
	// The newest policy may name a mirror that was added for this purpose.
	p := a.Trust.Newest()
	suite, err := p.Suite(j.request.Suite)
	if err != nil {
		return nil, &missingFileError{reason: "the policy no longer has the suite"}
	}
	urls := archive.PublishedFile{
		Request: j.request, Name: f.Name, Requested: j.opening.Opened.Time(), Made: debDate(filepath.Join(a.Spool.Outputs(f.Release), f.Name)),
	}.URLs(p.SuiteArchives(suite))
	if len(urls) == 0 {
		return nil, &missingFileError{reason: "rebuilders download only from the suite's archives, and none of them has files of this kind; " +
			"download the rebuilt file and run diffoscope yourself"}
	}
	return urls, nil
}

// debDate returns the date of the first member of the ar archive name. In a .deb, that is
// normally the date of the package's changelog. It returns zero if name is not a readable
// ar archive with such a date.
func debDate(name string) time.Time {
	const magic, from, to = "!<arch>\n", 24, 36 // file offsets of the date in the first member's header
	f, err := os.OpenFile(name, os.O_RDONLY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return time.Time{}
	}
	defer f.Close()
	head := make([]byte, to)
	if _, err := io.ReadFull(f, head); err != nil || !bytes.HasPrefix(head, []byte(magic)) {
		return time.Time{}
	}
	seconds, err := strconv.ParseInt(strings.TrimSpace(string(head[from:])), 10, 64)
	if err != nil || seconds <= 0 {
		return time.Time{}
	}
	return time.Unix(seconds, 0)
}

// uploadBuildInfo uploads the .buildinfo of a build. Unlike for a log or an output, it
// ignores the digest in f, and sends the digest of the file that it has.
func (a *Agent) uploadBuildInfo(ctx context.Context, f bus.BuildFile) error {
	text, err := a.Spool.buildInfo(f.Release)
	if err != nil {
		return err
	}
	if len(text) == 0 || len(text) > bus.MaxBuildInfo {
		return &missingFileError{reason: fmt.Sprintf("the build left no .buildinfo of up to %d bytes", bus.MaxBuildInfo)}
	}
	f.File = bus.RepositoryFile{SHA256: attest.SHA256(text), Size: int64(len(text))}
	return a.explainClient().UploadBuildFile(ctx, f, bytes.NewReader(text))
}

// buildInfo returns the .BUILDINFO in the first pacman package that the build made, or
// without such a package, the .buildinfo that the build left. It returns no data if there
// is none. The error is fs.ErrNotExist if this agent built nothing, or the files are gone.
func (s *Spool) buildInfo(release attest.Digest) ([]byte, error) {
	vote, err := s.Vote(release)
	if err != nil {
		return nil, err
	}
	if len(vote.Artifacts) == 0 {
		return nil, fs.ErrNotExist
	}
	if i := slices.IndexFunc(vote.Artifacts, func(a attest.Artifact) bool { return a.Kind == packaging.Pacman }); i >= 0 {
		f, err := os.OpenFile(filepath.Join(s.Outputs(release), vote.Artifacts[i].Name), os.O_RDONLY|unix.O_NOFOLLOW, 0)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		head, err := packaging.ReadPacmanHead(f)
		return head.BuildInfo, err
	}
	evidence, err := os.ReadDir(s.Evidence(release))
	i := slices.IndexFunc(evidence, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), ".buildinfo") })
	if i < 0 {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(s.Evidence(release), evidence[i].Name()), os.O_RDONLY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, bus.MaxBuildInfo+1)) // the build controls the file's size
}
