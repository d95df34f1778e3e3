package coordinator

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// maxUnconfirmedBytes limits the total size of one rebuilder's unconfirmed copies. A
	// copy is a built file that a rebuilder uploads for the publisher. It is unconfirmed
	// while it is incomplete, or no decision names it. The limit is large enough for the
	// largest download by a publisher, [bus.MaxDelivery].
	maxUnconfirmedBytes = 8 << 30
	// maxCopyBytes limits the total size of the agreed copies, those that a decision names.
	// It applies separately to releases that are built from Git and to all other releases.
	maxCopyBytes = 16 << 30
	// copiesAtOnce limits the database connections that deliveries use, so that some stay
	// free for votes.
	copiesAtOnce = 2
	// dropPause is the time between two searches for copies to remove.
	dropPause = time.Minute
)

// DeliveryState is the progress of a request for artifacts.
type DeliveryState struct {
	bus.Delivery

	State     bus.State // of the release
	Withdrawn string    // the name of a withdrawn file of the release
	Size      int64     // of the requested artifacts together, in bytes
	// Lost is the name of an artifact that none of Builders could upload.
	Lost     string
	Builders []string // the rebuilders that built the agreed set
}

// Offered is a rebuilder's offer to upload its outputs, with the terms on which the store
// accepts them.
type Offered struct {
	bus.Offer

	Rebuilder string
	FromGit   bool          // if false, only files that a publisher has requested are accepted
	Keep      time.Duration // retention after the release's deadline, or after the upload if that is later
	Quota     int64         // limit on the rebuilder's bytes that are incomplete or in no decision
}

// deliveries is the state of a coordinator for [bus.DeliveryAPI].
type deliveries struct {
	store     Store
	slots     *semaphore.Weighted
	requested *broadcast
}

func newDeliveries(store Store) deliveries {
	return deliveries{store: store, slots: semaphore.NewWeighted(copiesAtOnce), requested: newBroadcast()}
}

// withSlot waits for one of the copiesAtOnce slots, and then calls call with the store.
func (d deliveries) withSlot(ctx context.Context, call func(Store) error) error {
	if err := d.slots.Acquire(ctx, 1); err != nil {
		return bus.Errorf(bus.KindUnavailable, "coordinator is busy or stopping; try again")
	}
	defer d.slots.Release(1)
	return call(d.store)
}

func (d deliveries) storePiece(ctx context.Context, rebuilder string, p bus.BuildPiece) (wrong bool, err error) {
	err = d.withSlot(ctx, func(s Store) (err error) {
		wrong, err = s.StoreArtifactPiece(ctx, rebuilder, p)
		return err
	})
	return wrong, err
}

// RequestArtifacts requests artifacts of a signed release from the rebuilders, and returns
// which of them are already stored.
func (c api) RequestArtifacts(ctx context.Context, q bus.DeliveryRequest) (*bus.Delivery, *bus.Error) {
	var d DeliveryState
	err := c.deliveries.withSlot(ctx, func(s Store) (err error) {
		d, err = s.RequestArtifacts(ctx, q, bus.MaxDelivery)
		return err
	})
	switch {
	case err != nil:
		return nil, toBusError(err)
	case d.State == bus.StateWithdrawn:
		return nil, bus.Errorf(bus.KindConflict, "the release is withdrawn")
	case d.State != bus.StateSigned:
		return nil, bus.Errorf(bus.KindNotReady, "the release is not signed yet")
	case d.Withdrawn != "":
		return nil, bus.Errorf(bus.KindConflict, "%s is withdrawn", d.Withdrawn)
	case d.Size > bus.MaxDelivery:
		return nil, bus.Errorf(bus.KindDenied, "the files have %d bytes together, and the limit for downloads is %d GiB", d.Size, bus.MaxDelivery>>30)
	case d.Lost != "":
		return nil, bus.Errorf(bus.KindNotFound, "no rebuilder has %s any more; it was built by %s", d.Lost, strings.Join(d.Builders, ", "))
	}
	return &d.Delivery, nil
}

// DownloadArtifact gives a publisher a piece of an artifact of a signed release.
func (c api) DownloadArtifact(ctx context.Context, p bus.ArtifactPiece) (data []byte, _ *bus.Error) {
	err := c.deliveries.withSlot(ctx, func(s Store) (err error) {
		data, err = s.ArtifactPiece(ctx, p)
		return err
	})
	if errors.Is(err, ErrNotFound) {
		err = bus.Errorf(bus.KindNotFound, "%s of release %s is not stored, or is withdrawn", p.Name, p.Release.Short())
	}
	return data, toBusError(err)
}

// RequestedReleases returns releases whose artifacts a publisher is waiting for. If there
// are none, it waits up to waitSeconds for a request. These releases have been signed, so
// the list reveals nothing secret.
func (c api) RequestedReleases(ctx context.Context, waitSeconds int) (releases []attest.Digest, _ *bus.Error) {
	timer := time.NewTimer(time.Duration(waitSeconds) * time.Second)
	defer timer.Stop()
	for {
		requested := c.deliveries.requested.wait() // subscribe before reading, so that no request is missed
		err := c.deliveries.withSlot(ctx, func(s Store) (err error) {
			releases, err = s.RequestedReleases(ctx)
			return err
		})
		if err != nil || len(releases) > 0 {
			return releases, toBusError(err)
		}
		select {
		case <-requested:
		case <-timer.C:
			return nil, nil
		case <-ctx.Done():
			return nil, bus.Errorf(bus.KindUnavailable, "coordinator is stopping; try again")
		}
	}
}

// OfferArtifacts returns the piece of its outputs that rebuilder should upload next, or nil
// if none is needed.
func (c api) OfferArtifacts(ctx context.Context, rebuilder string, o bus.Offer) (next *bus.ArtifactPiece, _ *bus.Error) {
	err := c.deliveries.withSlot(ctx, func(s Store) error {
		offered, err := c.withTerms(ctx, rebuilder, o)
		if err == nil {
			next, err = s.NextUpload(ctx, offered)
		}
		return err
	})
	switch {
	case errors.Is(err, ErrNotFound): // such as a release that a restore has lost
		return nil, nil
	case errors.Is(err, ErrQuota):
		err = bus.Errorf(bus.KindDenied, "rebuilder %s would have more than %d GiB of uploads that are incomplete or not decided yet", rebuilder, maxUnconfirmedBytes>>30)
	}
	return next, c.rebuilderBusError(ctx, rebuilder, "offering artifacts", err)
}

// withTerms completes the offer o with the rebuilder's quota, the suite's retention period,
// and whether the release is built from Git.
func (c *Coordinator) withTerms(ctx context.Context, rebuilder string, o bus.Offer) (Offered, error) {
	release, err := c.store.Release(ctx, o.Release)
	if err != nil {
		return Offered{}, err
	}
	request, err := attest.ParseRequest(release.Body.Payload)
	if err != nil {
		return Offered{}, err
	}
	keep := RequestFilesStay
	if suite, err := c.trust.Newest().Suite(request.Suite); err == nil { // the suite may have been removed since
		keep = cmp.Or(suite.KeepPackages.Duration(), keep)
	}
	return Offered{Offer: o, Rebuilder: rebuilder, FromGit: request.Recipe.Backend == attest.GitBackend, Keep: keep, Quota: maxUnconfirmedBytes}, nil
}

// dropCopies deletes unneeded copies of artifacts every dropPause, until ctx ends.
func (c *Coordinator) dropCopies(ctx context.Context) error {
	for {
		if err := c.deliveries.store.DropCopies(ctx, maxCopyBytes); err != nil && ctx.Err() == nil {
			c.metrics.failures.WithLabelValues(string(TopicDelivery)).Inc()
			c.log.WarnContext(ctx, "removing copies of artifacts failed, retrying", slog.Any("reason", err))
		}
		if err := retry.Sleep(ctx, dropPause); err != nil {
			return err
		}
	}
}
