package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/retry"
)

// leastExplainPause keeps an agent whose releases are decided all the time from asking
// all the time.
const leastExplainPause = 30 * time.Second

// explain uploads what the coordinators want to know of this agent's builds: logs, and
// outputs that differ from those of others. It asks from time to time, and when the log
// shows a decision about a release that was built here.
func (a *Agent) explain(ctx context.Context) error {
	for {
		if err := a.explainOnce(ctx); err != nil && ctx.Err() == nil {
			a.metrics.failures.WithLabelValues("explain").Inc()
			a.Log.InfoContext(ctx, "uploading build logs failed, retrying; older coordinators do not accept them", slog.Any("reason", err))
		}
		least := min(a.ExplainPause, leastExplainPause)
		if err := retry.Sleep(ctx, least); err != nil {
			return err
		}
		timer := time.NewTimer(a.ExplainPause - least)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-a.disclosed:
		case <-timer.C:
		}
	}
}

func (a *Agent) explainClient() bus.ExplainClient {
	return bus.ExplainClient{Conn: a.Explainer, Rebuilder: a.Name}
}

// explainOnce asks about all releases of which the spool still has files. Only the
// coordinators know whose embargo is over and whose builds differ.
func (a *Agent) explainOnce(ctx context.Context) error {
	releases, err := a.Spool.Explainable()
	if err != nil {
		return err
	}
	for some := range slices.Chunk(releases, bus.MaxReleasesAsked) {
		wanted, err := a.explainClient().WantedFiles(ctx, some)
		if err != nil {
			return fmt.Errorf("asking which files to upload: %w", err)
		}
		for _, f := range wanted {
			err := a.upload(ctx, f)
			if kind := bus.KindOf(err); ctx.Err() != nil || kind == bus.KindUnavailable {
				return err
			}
			if err != nil { // the others may do better
				a.metrics.failures.WithLabelValues("explain").Inc()
				a.Log.WarnContext(ctx, "uploading a build file failed", slog.Any("release", f.Release), slog.String("kind", f.Kind), slog.String("name", f.Name), slog.Any("reason", err))
			}
		}
	}
	return nil
}

// upload sends a file, if it is here: another agent of this rebuilder may have it.
func (a *Agent) upload(ctx context.Context, f bus.BuildFile) error {
	file, err := a.Spool.open(f)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if f.File.Size = info.Size(); f.File.Size > f.Limit() {
		return fmt.Errorf("the file has %d bytes, the limit is %d", f.File.Size, f.Limit())
	}
	if err := a.explainClient().UploadBuildFile(ctx, f, file); err != nil {
		return err
	}
	a.metrics.brought.WithLabelValues(f.Kind).Inc()
	return nil
}

// Explainable returns the releases with a statement of which the log or the outputs are
// still here.
func (s *Spool) Explainable() ([]attest.Digest, error) {
	var releases []attest.Digest
	err := s.each(func(release attest.Digest) error {
		for _, name := range []string{logFile, outputsDir} {
			kept, err := s.has(release, name)
			if err != nil {
				return err
			}
			if kept {
				said, err := s.has(release, voteFile)
				if said {
					releases = append(releases, release)
				}
				return err
			}
		}
		return nil
	})
	return releases, err
}

// open opens a file of a build that the agent's own statement names; fs.ErrNotExist if
// there is no such statement, or no file any more. Nothing else can be asked for.
func (s *Spool) open(f bus.BuildFile) (*os.File, error) {
	vote, err := s.Vote(f.Release)
	if err != nil {
		return nil, err
	}
	said, err := attest.ParseRebuild(vote.Envelope.Payload)
	if err != nil {
		return nil, err
	}
	var path string
	switch f.Kind {
	case bus.FileLog:
		if said.Log != f.File.SHA256 {
			return nil, fs.ErrNotExist
		}
		path = s.path(f.Release, logFile)
	case bus.FileOutput, bus.FileArtifact:
		i := slices.IndexFunc(vote.Artifacts, func(a attest.Artifact) bool { return a.Name == f.Name && a.SHA256 == f.File.SHA256 })
		if i < 0 {
			return nil, fs.ErrNotExist
		}
		path = filepath.Join(s.Outputs(f.Release), vote.Artifacts[i].Name)
	default:
		return nil, fs.ErrNotExist
	}
	return os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW, 0)
}
