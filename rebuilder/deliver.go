package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// deliveriesAtOnce is the maximum number of releases whose outputs are uploaded
	// concurrently. It is more than one, so that a large file does not delay the others.
	deliveriesAtOnce = 4
	// offerPause is the interval between offers while a publisher waits. Offers are
	// repeated because the rebuilder that was chosen first may fail.
	offerPause = 500 * time.Millisecond
)

// deliverOutputs uploads the build outputs that publishers wait for, until ctx ends. It
// polls the coordinators for the releases concerned. If the spool (the agent's state
// directory) has a statement about such a release, it offers the outputs. The coordinators'
// reply to an offer names the next file to upload.
func (a *Agent) deliverOutputs(ctx context.Context) error {
	var running sync.Map // set of the releases being delivered
	var uploads errgroup.Group
	uploads.SetLimit(deliveriesAtOnce)
	pauses := retry.Pauses{First: offerPause, Longest: 4 * time.Second}
	for ctx.Err() == nil {
		// If no publisher is waiting, the coordinator delays its reply for some seconds.
		// So the loop needs no pause of its own in that case.
		releases, err := a.Bus.RequestedReleases(ctx)
		if err != nil {
			a.Log.DebugContext(ctx, "asking for requested releases failed", slog.Any("reason", err))
			_ = pauses.Wait(ctx) // the loop ends with ctx
			continue
		}
		pauses.Reset()
		for _, release := range releases {
			if _, busy := running.LoadOrStore(release, nil); !busy {
				uploads.Go(func() error {
					defer running.Delete(release)
					a.deliverRelease(ctx, release)
					return nil
				})
			}
		}
		if len(releases) > 0 {
			_ = retry.Sleep(ctx, offerPause)
		}
	}
	_ = uploads.Wait() // they log their errors
	return ctx.Err()
}

// deliverRelease offers the outputs of release if the spool has a statement about it. It
// logs errors.
func (a *Agent) deliverRelease(ctx context.Context, release attest.Digest) {
	voted, err := a.Spool.has(release, voteFile)
	if voted { // Offer even if the outputs are gone, so that the publisher does not wait for them.
		err = a.offer(ctx, bus.Offer{Release: release})
	}
	if err != nil && ctx.Err() == nil {
		a.metrics.failures.WithLabelValues("deliver").Inc()
		a.Log.WarnContext(ctx, "uploading outputs for a publisher failed, retrying while it waits", slog.Any("release", release), slog.Any("reason", err))
		_ = retry.Sleep(ctx, firstPause)
	}
}

// uploadBeforeExit offers all outputs that are still in the spool to the coordinators,
// because the agent will not be running when a publisher requests them. The coordinator
// must already have confirmed their statements with receipts.
func (a *Agent) uploadBeforeExit(ctx context.Context) error {
	return a.Spool.each(func(release attest.Digest) error {
		built, err := a.Spool.has(release, outputsDir)
		if err != nil || !built {
			return err
		}
		err = a.offer(ctx, bus.Offer{Release: release, Leaving: true})
		// A refusal, such as for a quota, would recur in every run, and does not affect the
		// vote.
		if bus.KindOf(err) == bus.KindDenied {
			a.Log.WarnContext(ctx, "outputs are not uploaded; publishers cannot download them from this rebuilder", slog.Any("release", release), slog.Any("reason", err))
		} else if err != nil {
			return fmt.Errorf("uploading the outputs of release %s: %w", release, err)
		}
		return nil
	})
}

// offer offers the outputs of o.Release to the coordinators, and uploads the files that
// they request, one by one.
func (a *Agent) offer(ctx context.Context, o bus.Offer) error {
	client := bus.ExplainClient{Conn: a.Bus, Rebuilder: a.Name}
	uploaded := false
	for range 2 * attest.MaxArtifacts { // bounded, so that a coordinator cannot keep the agent in this loop
		next, err := client.OfferArtifacts(ctx, o)
		if err != nil {
			return err
		}
		if next == nil {
			if uploaded {
				a.Spool.markUploaded(o.Release)
			}
			return nil
		}
		// The next offer tells the coordinators if this agent lacks the requested file.
		o.Missing = ""
		switch err := a.uploadArtifact(ctx, client, *next); {
		case errors.Is(err, fs.ErrNotExist):
			o.Missing = next.Name
		case bus.KindOf(err) == bus.KindDenied: // another rebuilder was faster
		case err != nil:
			return fmt.Errorf("%s: %w", next.Name, err)
		default:
			uploaded = true
		}
	}
	return errors.New("the coordinators keep asking for files that were uploaded")
}

// uploadArtifact uploads an output, starting with the piece first, which the coordinators
// requested. It returns fs.ErrNotExist if the spool does not have the complete file.
func (a *Agent) uploadArtifact(ctx context.Context, client bus.ExplainClient, first bus.ArtifactPiece) error {
	file, err := a.Spool.open(first.BuildFile())
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if info.Size() != first.File.Size {
		return fs.ErrNotExist
	}
	if err := client.UploadArtifact(ctx, first, file); err != nil {
		return err
	}
	a.metrics.filesUploaded.WithLabelValues(bus.FileArtifact).Inc()
	return nil
}
