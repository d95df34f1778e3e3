package publisher

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/pure/outputname"
)

// offerTimeout is how long rebuilders have to begin an upload, before that is told as a reason to
// wait, or lets the deadline count. An upload that advances is not cut off.
const offerTimeout = 2 * time.Second

// saveFiles completes the results of verified releases with their files in o.OutDir.
func (c *Client) saveFiles(ctx context.Context, results []WaitResult, o WaitOptions) {
	local := slices.Clone(o.Local)
	for _, r := range results {
		if r.Target.File != "" {
			local = append(local, r.Target.File)
		}
	}
	saved := map[attest.Digest]*WaitResult{} // several targets may name one release
	for i := range results {
		r := &results[i]
		switch {
		case r.Err != nil || r.Report == nil:
		case saved[r.Report.Release] != nil:
			r.Err = saved[r.Report.Release].Err
		default:
			saved[r.Report.Release] = r
			r.Files, r.Err = c.saveRelease(ctx, r, o, local)
			if ctx.Err() != nil && r.Err != nil {
				r.Err = failure.Advise(failure.Newf(failure.Interrupted, "interrupted"), "run the command again to continue")
			} else if r.Err != nil {
				r.Err = fmt.Errorf("getting the files of %s: %w", r.Release.Title(), r.Err)
			}
		}
	}
}

// saveRelease returns the paths of the artifacts. The evidence comes last, so a directory that has
// it has all files.
func (c *Client) saveRelease(ctx context.Context, r *WaitResult, o WaitOptions, local []string) ([]string, error) {
	out, err := openOutDir(o, r.Report, r.bundle, r.preferred, c.Progress)
	if err != nil {
		return nil, err
	}
	missing, err := out.missingArtifacts()
	if err != nil {
		return nil, err
	}
	// Files that are here already must not get their signatures either, if they are withdrawn.
	if _, err := c.requestArtifacts(ctx, out, nil); err != nil && bus.KindOf(err) != bus.KindInvalid {
		return nil, err
	}
	var remote []attest.Artifact
	for _, a := range missing {
		copied, err := out.copyFrom(ctx, a, local)
		if err != nil {
			return nil, err
		}
		if !copied {
			remote = append(remote, a)
		}
	}
	if err := c.download(ctx, c.Deadline, out, remote); err != nil {
		return nil, err
	}
	paths, err := out.finish()
	if err != nil {
		return nil, err
	}
	c.Progress.Activityf("checking %s", o.OutDir)
	if err := verify.Written(o.OutDir, r.Report.Release, paths, c.Trust); err != nil {
		return nil, err
	}
	return paths, nil
}

// download has rebuilders upload the artifacts, and downloads each when the coordinators have it.
func (c *Client) download(ctx context.Context, deadline time.Time, out *outDir, missing []attest.Artifact) error {
	pauses := retry.Pauses{First: 20 * time.Millisecond, Longest: 500 * time.Millisecond}
	var uploaded int64
	for lastProgress := time.Now(); len(missing) > 0; {
		d, err := c.requestArtifacts(ctx, out, missing)
		if err != nil {
			return err
		}
		before := len(missing)
		if missing, err = c.downloadStored(ctx, out, missing, d.Stored); err != nil {
			return err
		}
		switch {
		case len(missing) < before:
			lastProgress = time.Now()
			uploaded = 0
			pauses.Reset()
			continue
		case d.Uploaded >= uploaded+bus.MaxPiece && d.Uploaded <= sizeOf(missing): // so no answer can postpone the deadline for ever
			lastProgress = time.Now()
			uploaded = d.Uploaded
			fallthrough
		case len(d.Asked) == 0 && time.Since(lastProgress) < bus.PieceTimeout:
			c.Progress.Transfer("a rebuilder uploads the files", uploaded, sizeOf(missing))
		case time.Since(lastProgress) > offerTimeout:
			if err := c.reportStall(out, d, deadline); err != nil {
				return err
			}
		}
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
	}
	return nil
}

// reportStall tells why nothing arrives. After the deadline that is an error.
func (c *Client) reportStall(out *outDir, d bus.Delivery, deadline time.Time) error {
	reason := "the upload of the files is making no progress"
	if len(d.Asked) > 0 {
		reason = fmt.Sprintf("no process of %s uploads the files; the processes that built them are stopped, have lost them, or are too old", strings.Join(d.Asked, ", "))
	}
	if time.Now().Before(deadline) {
		c.Progress.WaitOn(out.report.Release.String(), reason+"; if no rebuilder has them any more, "+out.ownCopyAdvice())
		return nil
	}
	// Not Pendingf: its advice to run the command again does not help if the files are lost.
	err := failure.Advise(fmt.Errorf("%w: %s", ErrPending, reason), "if no rebuilder has the files any more, as after a restore, %s", out.ownCopyAdvice())
	return failure.Advise(err, "if a rebuilder still has the files, its operator must start or upgrade it; --timeout sets how long this command waits")
}

// downloadStored returns the artifacts that are still missing afterwards.
func (c *Client) downloadStored(ctx context.Context, out *outDir, artifacts []attest.Artifact, stored []string) (missing []attest.Artifact, err error) {
	for _, a := range artifacts {
		if !slices.Contains(stored, a.Name) {
			missing = append(missing, a)
			continue
		}
		switch err := c.downloadArtifact(ctx, out, a); {
		case bus.KindOf(err) == bus.KindNotFound: // removed or withdrawn meanwhile; the next request says which
			missing = append(missing, a)
		case bus.KindOf(err) == bus.KindUnavailable:
			return nil, failure.Advise(fmt.Errorf("downloading %s: %w", outputname.Short(a.Name), err), "run the command again to continue")
		case err != nil:
			return nil, fmt.Errorf("downloading %s: %w", outputname.Short(a.Name), err)
		}
	}
	return missing, nil
}

func (c *Client) downloadArtifact(ctx context.Context, out *outDir, a attest.Artifact) error {
	from, err := c.Conn.OpenArtifact(ctx, c.Name, out.report.Release, a)
	if err != nil {
		return err
	}
	defer from.Close()
	return out.putArtifact(a, c.Progress.Reading(ctx, "downloading "+outputname.Short(a.Name), a.Size, from))
}

// requestArtifacts adds to a refusal what the publisher can do.
func (c *Client) requestArtifacts(ctx context.Context, out *outDir, artifacts []attest.Artifact) (bus.Delivery, error) {
	q := bus.DeliveryRequest{Release: out.report.Release}
	for _, a := range artifacts {
		q.Names = append(q.Names, a.Name)
	}
	d, err := c.Conn.RequestArtifacts(ctx, c.Name, q)
	switch bus.KindOf(err) {
	case bus.KindConflict:
		err = failure.Advise(failure.New(failure.Refused, err), "do not publish its files; reprosign status %v says why", q.Release)
	case bus.KindInvalid:
		err = failure.Advise(fmt.Errorf("the coordinators are too old to deliver files: %w", err), "ask their operator to upgrade them; or %s", out.ownCopyAdvice())
	case bus.KindNotFound, bus.KindDenied:
		err = failure.Advise(err, "the files cannot be downloaded; %s", out.ownCopyAdvice())
	default:
	}
	return d, err
}

// ownCopyAdvice is the way out when files cannot be downloaded.
func (o *outDir) ownCopyAdvice() string {
	get := "get them from a rebuilder's operator or build them yourself"
	if _, ok := o.report.Request.Recipe.Git(); ok {
		get = "build the same tag with reprosign build --out"
	}
	if o.temporary {
		return get + ", and name them on the command line"
	}
	return fmt.Sprintf("%s, put them into %s, and run this command again: it checks them and adds the rest", get, o.path)
}

// copyFrom takes an artifact from one of some local files, whatever its name is there.
func (o *outDir) copyFrom(ctx context.Context, a attest.Artifact, local []string) (copied bool, err error) {
	if a.Size == 0 {
		return true, o.putArtifact(a, strings.NewReader(""))
	}
	for _, path := range local {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() != a.Size {
			continue
		}
		f, err := os.Open(path)
		if err != nil {
			continue // it is downloaded
		}
		err = o.putArtifact(a, o.progress.Reading(ctx, "copying "+path, a.Size, io.LimitReader(f, a.Size)))
		_ = f.Close() // it was only read
		if !errors.Is(err, errContentMismatch) {
			return err == nil, err
		}
	}
	return false, nil
}

func sizeOf(artifacts []attest.Artifact) (total int64) {
	for _, a := range artifacts {
		total += a.Size
	}
	return total
}

// progressReader reports how much of a file was read, and ends with its context.
type progressReader struct {
	ctx        context.Context //nolint:containedctx // an io.Reader knows no contexts
	from       io.Reader
	progress   Progress
	label      string
	done, size int64
}

// Read implements [io.Reader].
func (r *progressReader) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	const step = 4 << 20
	n, err := r.from.Read(b)
	before := r.done
	r.done += int64(n)
	if n > 0 && (before == 0 || before/step != r.done/step) {
		r.progress.Transfer(r.label, r.done, r.size)
	}
	return n, err
}
