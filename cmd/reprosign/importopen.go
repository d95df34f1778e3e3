package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/retry"
	"github.com/reprosign/reprosign/internal/words"
)

const importLook = 5 * time.Second // between two looks at open releases

// room waits until another release may be opened.
func (r *importRun) room(ctx context.Context, next string) error {
	for len(r.waiting) >= r.open {
		r.shown.show(fmt.Sprintf("%d releases are open; next is %s", len(r.waiting), next))
		if err := r.look(ctx); err != nil {
			return err
		}
		if len(r.waiting) >= r.open {
			r.waitingFor(fmt.Sprintf("%s open, as many as --open allows", words.Count(r.open, "release")))
			if err := retry.Sleep(ctx, importLook); err != nil {
				return err
			}
		}
	}
	r.shown.show(next)
	return nil
}

// look forgets the releases that have ended. A further try takes the place of its release.
func (r *importRun) look(ctx context.Context) error {
	var open []openRelease
	for _, o := range r.waiting {
		now, still, err := r.lookAt(ctx, o)
		if err != nil {
			return err
		}
		if still {
			open = append(open, now)
		}
	}
	r.waiting = open
	return r.saveOpen()
}

func (r *importRun) saveOpen() error {
	return r.memory.setOpenReleases(slices.Concat(r.waiting, r.postponed))
}

func (r *importRun) lookAt(ctx context.Context, o openRelease) (now openRelease, open bool, err error) {
	reply, err := r.conn.Status(ctx, bus.StatusRequest{Release: o.release})
	if err == nil && reply.Release != nil && reply.Release.Newest != o.release { // its last attempt counts
		reply, err = r.conn.Status(ctx, bus.StatusRequest{Request: reply.Release.Request})
	}
	switch {
	case err != nil && bus.KindOf(err) != bus.KindNotFound:
		return o, false, err
	case reply.Release == nil: // a new release is shown only once it is in the log
		return o, slices.Contains(r.releases, o.release), nil
	case !reply.Release.Final:
		return o, true, nil
	}
	r.shown.clear()
	next, err := r.tries.after(ctx, reply.Release, o.try)
	switch {
	case err == nil:
		r.releases = append(r.releases, next.reply.Release)
		return openRelease{next.reply.Release, next.try}, true, nil
	case ctx.Err() != nil || bus.KindOf(err) == bus.KindUnavailable:
		return o, false, err
	case !errors.Is(err, archive.ErrLastTry):
		r.postponed = append(r.postponed, o)
		r.warn("%s %s was not requested in another way, the next run tries again: %v", o.try.Name, o.try.Version, err)
	}
	return o, false, nil
}
