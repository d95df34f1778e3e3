package importer

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
)

// Wait is [publisher.Client.Wait] for releases that were just requested. A published package that
// ends in conflict is first tried in other ways, and its result is that of the last try. The error
// says that a try could not be requested.
func Wait(ctx context.Context, c *publisher.Client, b publisher.Batch, o publisher.WaitOptions) ([]publisher.WaitResult, error) {
	defer c.Progress.Idle()
	d := &driver{client: c, catalogs: b.Catalogs, template: b.Template, until: o.Until}
	releases := slices.Clone(b.Releases)
	// All are followed at once: the user sees each, and no further try waits for another build.
	all, driving := errgroup.WithContext(ctx)
	for i, s := range b.Releases {
		switch {
		case s.Earlier:
			c.Progress.Hintf("if this is interrupted, continue with reprosign wait %v", s.Release)
		case s.Try.Name == "":
			c.Progress.Hintf("submitted as release %v; if this is interrupted, continue with reprosign wait %[1]v", s.Release)
		default:
			all.Go(func() error {
				switch err := d.drive(driving, &releases[i], c.Deadline); {
				case errors.Is(err, apt.ErrUnavailable): // the last conflict and its cause are still of use
					c.Progress.Warnf("%v; run the command again later", err)
				case errors.As(err, new(tryError)): // c.Wait reports any other
					return err
				}
				return nil
			})
		}
	}
	if err := all.Wait(); err != nil {
		return nil, err
	}
	var targets []query.Target
	for _, s := range releases {
		targets = append(targets, s.Target())
	}
	return c.Wait(ctx, targets, o), nil
}
