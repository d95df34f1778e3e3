package download

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// ErrNoCopy means that the server cannot deliver a package file. An error that matches it
// has the reason as its text.
var ErrNoCopy = errors.New("the server does not have the file")

// Package downloads the package whose SHA-256 is file into dir, and returns its path.
// The package must belong to a signed release in the suite of the index t, or in another
// suite whose packages t may list (t.Index.Also). For a pacman package it also writes the
// signature file.
//
// It returns [ErrNoCopy] if there is no such release, or if none can deliver the file. That
// includes an upload that is still stalled at deadline or at c.Deadline, whichever is
// earlier.
func Package(ctx context.Context, c *publisher.Client, deadline time.Time, t signindex.Target, file attest.Digest, dir string) (string, error) {
	if c.Deadline.Before(deadline) {
		deadline = c.Deadline
	}
	suites := append([]string{t.Suite.Name}, t.Index.Also...)
	decisions, err := c.Conn.FileDecisions(ctx, suites, []attest.Digest{file})
	if err != nil {
		return "", publisher.AdviseRetry(err)
	}
	reason := "it was never rebuilt, or its release is not signed or is withdrawn"
	for _, d := range decisions {
		if d.Evidence != bus.EvidenceReady {
			continue
		}
		path, err := fetchFromRelease(ctx, c, deadline, d.Release, file, dir)
		if !isUndeliverable(err) {
			return path, publisher.AdviseRetry(err)
		}
		reason = whyUndeliverable(err)
	}
	return "", failure.Mark(errors.New(reason), ErrNoCopy)
}

// whyUndeliverable returns the reason in err as plain text. It drops the error's status and
// advice, which apply to reprosign fetch.
func whyUndeliverable(err error) string {
	if answer, ok := errors.AsType[*bus.Error](err); ok {
		return answer.Message
	}
	if errors.Is(err, publisher.ErrPending) {
		return err.Error() + "; if a rebuilder is only stopped, have it started, and repeat this command"
	}
	return err.Error()
}

// isUndeliverable reports whether err concerns only one release, so that downloads from
// other releases may still succeed.
func isUndeliverable(err error) bool {
	switch bus.KindOf(err) {
	case bus.KindNotFound, bus.KindConflict, bus.KindDenied, bus.KindNotReady:
		return true
	default:
		return errors.Is(err, publisher.ErrPending) || errors.Is(err, evidence.ErrNotVerified)
	}
}

// fetchFromRelease verifies the evidence of release, downloads its artifact with the digest
// file into dir, and returns the artifact's path.
func fetchFromRelease(ctx context.Context, c *publisher.Client, deadline time.Time, release, file attest.Digest, dir string) (string, error) {
	report, bundle, err := c.VerifyReleaseOf(ctx, release, file)
	if err != nil {
		return "", err
	}
	newest, err := c.NewestTrust(ctx)
	if err != nil {
		return "", err
	}
	out, err := openOutDir(Options{Dir: dir}, Verified{Report: report, Bundle: bundle, Preferred: newest.Preferred(report)}, c.Progress)
	if err != nil {
		return "", err
	}
	out.temporary = true
	i := slices.IndexFunc(out.artifacts, func(a attest.Artifact) bool { return a.SHA256 == file })
	if i < 0 {
		return "", publisher.Unverified("release %s does not have the file", release.Short())
	}
	if err := downloadMissing(ctx, c, deadline, out, []attest.Artifact{out.artifacts[i]}); err != nil {
		return "", err
	}
	name := artifactname.Short(out.artifacts[i].Name)
	for _, f := range out.sidecars {
		if f.Name != name+".sig" {
			continue
		}
		// The argument true replaces an existing file.
		if err := userfile.Write(filepath.Join(dir, f.Name), f.Data, true); err != nil {
			return "", err
		}
	}
	return filepath.Join(dir, name), nil
}
