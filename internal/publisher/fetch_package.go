package publisher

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
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/pure/outputname"
)

// ErrNoCopy means that the server cannot deliver a package file. An error that matches it
// has the reason as its text.
var ErrNoCopy = errors.New("the server does not have the file")

// FetchPackage downloads the package whose SHA-256 is file into dir, and returns its path.
// The package must belong to a signed release in the suite of the index t, or in another
// suite whose packages t may list (t.Index.Also). For a pacman package it also writes the
// signature file.
//
// It returns [ErrNoCopy] if there is no such release, or if none can deliver the file. That
// includes an upload that is still stalled at deadline or at c.Deadline, whichever is
// earlier.
func (c *Client) FetchPackage(ctx context.Context, deadline time.Time, t IndexTarget, file attest.Digest, dir string) (string, error) {
	if c.Deadline.Before(deadline) {
		deadline = c.Deadline
	}
	suites := append([]string{t.Suite.Name}, t.Index.Also...)
	decisions, err := c.Conn.FileDecisions(ctx, suites, []attest.Digest{file})
	if err != nil {
		return "", AdviseRetry(err)
	}
	reason := "it was never rebuilt, or its release is not signed or is withdrawn"
	for _, d := range decisions {
		if d.Evidence != bus.EvidenceReady {
			continue
		}
		path, err := c.fetchFromRelease(ctx, deadline, d.Release, file, dir)
		if !isUndeliverable(err) {
			return path, AdviseRetry(err)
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
	if errors.Is(err, ErrPending) {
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
		return errors.Is(err, ErrPending) || errors.Is(err, evidence.ErrNotVerified)
	}
}

// verifyReleaseOf downloads and verifies the evidence of a signed release that contains the
// file with the digest file. It returns the report and the encoded evidence bundle.
func (c *Client) verifyReleaseOf(ctx context.Context, release, file attest.Digest) (*evidence.Report, []byte, error) {
	reply, err := c.Conn.Status(ctx, bus.StatusRequest{Release: release})
	if err != nil {
		return nil, nil, err
	}
	if reply.Release == nil {
		return nil, nil, unverified("the coordinator returned no status of release %s", release.Short())
	}
	return c.verifyRelease(ctx, query.Target{Digest: file}, reply.Release)
}

// fetchFromRelease verifies the evidence of release, downloads its artifact with the digest
// file into dir, and returns the artifact's path.
func (c *Client) fetchFromRelease(ctx context.Context, deadline time.Time, release, file attest.Digest, dir string) (string, error) {
	report, bundle, err := c.verifyReleaseOf(ctx, release, file)
	if err != nil {
		return "", err
	}
	newest, err := c.NewestTrust(ctx)
	if err != nil {
		return "", err
	}
	out, err := openOutDir(Options{Dir: dir}, Verified{Report: report, Bundle: bundle, Preferred: newest.preferred(report)}, c.Progress)
	if err != nil {
		return "", err
	}
	out.temporary = true
	i := slices.IndexFunc(out.artifacts, func(a attest.Artifact) bool { return a.SHA256 == file })
	if i < 0 {
		return "", unverified("release %s does not have the file", release.Short())
	}
	if err := c.download(ctx, deadline, out, []attest.Artifact{out.artifacts[i]}); err != nil {
		return "", err
	}
	name := outputname.Short(out.artifacts[i].Name)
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

// IsStoppedByTheft reports whether a stolen key has invalidated a file that was signed for
// the index t. That is the case if the policy declares a key stolen, the file has at least
// one release with evidence, and none of this evidence verifies with the newest policy.
func (c *Client) IsStoppedByTheft(ctx context.Context, t IndexTarget, file attest.Digest) (bool, error) {
	if len(c.Policy.Stolen) == 0 {
		return false, nil
	}
	decisions, err := c.Conn.FileDecisions(ctx, append([]string{t.Suite.Name}, t.Index.Also...), []attest.Digest{file})
	if err != nil {
		return false, AdviseRetry(err)
	}
	withNewestTrust := *c
	if withNewestTrust.Trust, err = c.followPolicies(ctx); err != nil {
		return false, AdviseRetry(err)
	}
	isStopped := false
	for _, d := range decisions {
		if d.Evidence != bus.EvidenceReady {
			continue
		}
		// One release that still verifies (err is nil) is enough to answer no. Any error
		// other than failed verification is returned.
		if _, _, err := withNewestTrust.verifyReleaseOf(ctx, d.Release, file); !errors.Is(err, evidence.ErrNotVerified) {
			return false, AdviseRetry(err)
		}
		isStopped = true
	}
	return isStopped, nil
}
