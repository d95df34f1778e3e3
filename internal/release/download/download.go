// Package download writes the files of a signed release into a directory, with their
// signatures and evidence. [Release] writes all of them, and [Package] writes one.
package download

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
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/publisher"
)

// offerTimeout is how long a download waits for a rebuilder to begin an upload. Rebuilders
// keep the files that they built, and upload them to the coordinators on request. After the
// timeout, the download reports a stall, or fails if its deadline has passed. An upload
// that makes progress is not cut off.
const offerTimeout = 2 * time.Second

// Verified is a release whose evidence has been verified.
type Verified struct {
	Report    *evidence.Report
	Bundle    []byte   // the encoded evidence
	Preferred []string // the certificates whose signatures go beside the files, best first
}

// Options say where and how the files of a release are written.
type Options struct {
	Dir              string   // is created if needed
	BinarySignatures bool     // also write NAME.sig for each artifact
	Local            []string // files that may have the content of an artifact
}

// Release writes the artifacts, signatures and evidence of the release r to o.Dir, and
// returns the paths of the artifacts. It copies an artifact from one of the files in o.Local
// if it can, and downloads it otherwise. The evidence is written last, so its presence
// shows that the release is complete.
func Release(ctx context.Context, c *publisher.Client, r Verified, o Options) ([]string, error) {
	out, err := openOutDir(o, r, c.Progress)
	if err != nil {
		return nil, err
	}
	missing, err := out.missingArtifacts()
	if err != nil {
		return nil, err
	}
	// A request without names only checks for withdrawals. Withdrawn files must not get
	// their signatures, even if nothing has to be downloaded.
	if _, err := requestArtifacts(ctx, c, out, nil); err != nil {
		return nil, err
	}
	var remote []attest.Artifact
	for _, a := range missing {
		copied, err := out.copyFrom(ctx, a, o.Local)
		if err != nil {
			return nil, err
		}
		if !copied {
			remote = append(remote, a)
		}
	}
	if err := downloadMissing(ctx, c, c.Deadline, out, remote); err != nil {
		return nil, err
	}
	paths, err := out.finish()
	if err != nil {
		return nil, err
	}
	c.Progress.Activityf("checking %s", o.Dir)
	if err := verify.Written(o.Dir, r.Report.Release, paths, c.Trust); err != nil {
		return nil, err
	}
	return paths, nil
}

// downloadMissing requests that rebuilders upload the missing artifacts to the coordinators, and
// downloads each artifact into out once it is stored there. It fails with [publisher.ErrPending] if
// the upload is stalled after deadline.
func downloadMissing(ctx context.Context, c *publisher.Client, deadline time.Time, out *outDir, missing []attest.Artifact) error {
	pauses := retry.Pauses{First: 20 * time.Millisecond, Longest: 500 * time.Millisecond}
	var uploaded int64
	for lastProgress := time.Now(); len(missing) > 0; {
		delivery, err := requestArtifacts(ctx, c, out, missing)
		if err != nil {
			return err
		}
		before := len(missing)
		if missing, err = downloadStored(ctx, c, out, missing, delivery.Stored); err != nil {
			return err
		}
		switch {
		case len(missing) < before:
			lastProgress = time.Now()
			uploaded = 0
			pauses.Reset()
			continue
		// The upload has advanced by at least one piece. The upper bound keeps a
		// coordinator from postponing the deadline forever.
		case delivery.Uploaded >= uploaded+bus.MaxPiece && delivery.Uploaded <= sizeOf(missing):
			lastProgress = time.Now()
			uploaded = delivery.Uploaded
			fallthrough
		// An empty delivery.Asked means that a rebuilder is uploading.
		case len(delivery.Asked) == 0 && time.Since(lastProgress) < bus.PieceTimeout:
			c.Progress.Transfer("a rebuilder uploads the files", uploaded, sizeOf(missing))
		case time.Since(lastProgress) > offerTimeout:
			if err := reportStall(c, out, delivery, deadline); err != nil {
				return err
			}
		}
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
	}
	return nil
}

// reportStall reports why no files arrive. Before deadline it sends a [publisher.Waiting] event and
// returns nil. After deadline it returns an error that wraps [publisher.ErrPending].
func reportStall(c *publisher.Client, out *outDir, d bus.Delivery, deadline time.Time) error {
	reason := "the upload of the files is making no progress"
	if len(d.Asked) > 0 {
		reason = fmt.Sprintf("no process of %s uploads the files; the processes that built them are stopped or have lost them", strings.Join(d.Asked, ", "))
	}
	if time.Now().Before(deadline) {
		c.Progress.WaitOn(out.report.Release.String(), reason+"; if no rebuilder has them any more, "+out.ownCopyAdvice())
		return nil
	}
	// Not Pendingf: its advice to run the command again does not help if the files are lost.
	err := failure.Advise(fmt.Errorf("%w: %s", publisher.ErrPending, reason), "if no rebuilder has the files any more, as after a restore, %s", out.ownCopyAdvice())
	return failure.Advise(err, "if a rebuilder still has the files, its operator must start it; --timeout sets how long this command waits")
}

// downloadStored downloads the artifacts whose names are in stored, and returns the
// artifacts that are still missing.
func downloadStored(ctx context.Context, c *publisher.Client, out *outDir, artifacts []attest.Artifact, stored []string) (missing []attest.Artifact, err error) {
	for _, a := range artifacts {
		if !slices.Contains(stored, a.Name) {
			missing = append(missing, a)
			continue
		}
		switch err := downloadArtifact(ctx, c, out, a); {
		case bus.KindOf(err) == bus.KindNotFound: // removed or withdrawn meanwhile; the next request shows which
			missing = append(missing, a)
		case bus.KindOf(err) == bus.KindUnavailable:
			return nil, failure.Advise(fmt.Errorf("downloading %s: %w", artifactname.Short(a.Name), err), "run the command again to continue")
		case err != nil:
			return nil, fmt.Errorf("downloading %s: %w", artifactname.Short(a.Name), err)
		}
	}
	return missing, nil
}

func downloadArtifact(ctx context.Context, c *publisher.Client, out *outDir, a attest.Artifact) error {
	from, err := c.Conn.OpenArtifact(ctx, c.Name, out.report.Release, a)
	if err != nil {
		return err
	}
	defer from.Close()
	return out.putArtifact(a, c.Progress.Reading(ctx, "downloading "+artifactname.Short(a.Name), a.Size, from))
}

// requestArtifacts requests the delivery of artifacts from the coordinators. If they
// refuse, it adds advice for the user to the error.
func requestArtifacts(ctx context.Context, c *publisher.Client, out *outDir, artifacts []attest.Artifact) (bus.Delivery, error) {
	q := bus.DeliveryRequest{Release: out.report.Release}
	for _, a := range artifacts {
		q.Names = append(q.Names, a.Name)
	}
	d, err := c.Conn.RequestArtifacts(ctx, c.Name, q)
	switch bus.KindOf(err) {
	case bus.KindConflict:
		err = failure.Advise(failure.New(failure.Refused, err), "do not publish its files; reprosign status %v says why", q.Release)
	case bus.KindNotFound, bus.KindDenied:
		err = failure.Advise(err, "the files cannot be downloaded; %s", out.ownCopyAdvice())
	default:
	}
	return d, err
}

// ownCopyAdvice returns advice on how the user can supply the files if they cannot be
// downloaded.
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

// copyFrom looks in local for a file with the content of a, under any name, and copies it
// into the directory. It reports whether the artifact was written. An empty artifact needs
// no local file.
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
			continue // Try another file, or fall back to the download.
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
