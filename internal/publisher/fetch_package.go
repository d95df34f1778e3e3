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

// ErrNoCopy says that the server cannot deliver a package file. The error's text says why.
var ErrNoCopy = errors.New("the server does not have the file")

// FetchPackage downloads the package file with a digest into dir, and returns its path. The file must
// belong to a signed release whose decision counts for the index. A pacman package also gets its
// signature. The error is [ErrNoCopy] if there is no such release, or if no rebuilder has begun to
// upload the file by the deadline, or by the client's deadline if that is earlier.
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

// whyUndeliverable returns the reason in an error, without its status and its advice, which are for reprosign fetch.
func whyUndeliverable(err error) string {
	if answer, ok := errors.AsType[*bus.Error](err); ok {
		return answer.Message
	}
	if errors.Is(err, ErrPending) {
		return err.Error() + "; if a rebuilder is only stopped, have it started, and repeat this command"
	}
	return err.Error()
}

// isUndeliverable reports whether an error is about one release, so that other files may still arrive.
func isUndeliverable(err error) bool {
	switch bus.KindOf(err) {
	case bus.KindNotFound, bus.KindConflict, bus.KindDenied, bus.KindNotReady:
		return true
	default:
		return errors.Is(err, ErrPending) || errors.Is(err, evidence.ErrNotVerified)
	}
}

// verifyReleaseOf returns the verified evidence of a signed release that has a file.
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

// fetchFromRelease downloads one artifact of a release, after it has verified the release's evidence.
func (c *Client) fetchFromRelease(ctx context.Context, deadline time.Time, release, file attest.Digest, dir string) (string, error) {
	report, bundle, err := c.verifyReleaseOf(ctx, release, file)
	if err != nil {
		return "", err
	}
	newest, err := c.NewestTrust(ctx)
	if err != nil {
		return "", err
	}
	out, err := openOutDir(WaitOptions{OutDir: dir}, report, bundle, newest.preferred(report), c.Progress)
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
		if err := userfile.Write(filepath.Join(dir, f.Name), f.Data, true); err != nil {
			return "", err
		}
	}
	return filepath.Join(dir, name), nil
}

// IsStoppedByTheft reports whether a file was signed for the index, and a key that is declared stolen keeps the
// evidence of all its releases from verifying with the newest policy.
func (c *Client) IsStoppedByTheft(ctx context.Context, t IndexTarget, file attest.Digest) (bool, error) {
	if len(c.Policy.Stolen) == 0 {
		return false, nil
	}
	decisions, err := c.Conn.FileDecisions(ctx, append([]string{t.Suite.Name}, t.Index.Also...), []attest.Digest{file})
	if err != nil {
		return false, AdviseRetry(err)
	}
	newest := *c
	if newest.Trust, err = c.followPolicies(ctx); err != nil {
		return false, AdviseRetry(err)
	}
	isStopped := false
	for _, d := range decisions {
		if d.Evidence != bus.EvidenceReady {
			continue
		}
		if _, _, err := newest.verifyReleaseOf(ctx, d.Release, file); !errors.Is(err, evidence.ErrNotVerified) {
			return false, AdviseRetry(err)
		}
		isStopped = true
	}
	return isStopped, nil
}
