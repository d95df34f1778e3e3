package importer

import (
	"context"
	"errors"

	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/lookup"
	"github.com/reprosign/reprosign/internal/publisher"
)

// Wait is [publisher.Client.Wait] for releases that were just requested. A published package that
// ends in conflict is first tried in other ways, and its result is that of the last try. The error
// says that a try could not be requested.
func Wait(ctx context.Context, c *publisher.Client, b publisher.Batch, o publisher.WaitOptions) ([]publisher.WaitResult, error) {
	defer c.Progress.Idle()
	d := &driver{client: c, catalogs: b.Catalogs, template: b.Template, until: o.Until}
	var targets []lookup.Target
	for _, s := range b.Releases {
		switch {
		case s.Earlier:
			c.Progress.Hintf("if this is interrupted, continue with reprosign wait %v", s.Release)
		case s.Try.Name == "":
			c.Progress.Hintf("submitted as release %v; if this is interrupted, continue with reprosign wait %[1]v", s.Release)
		default:
			switch err := d.drive(ctx, &s, c.Deadline); {
			case errors.Is(err, archive.ErrUnavailable): // the last conflict and its cause are still of use
				c.Progress.Warnf("%v; run the command again later", err)
			case errors.As(err, new(tryError)): // c.Wait reports any other
				return nil, err
			}
		}
		targets = append(targets, s.Target())
	}
	return c.Wait(ctx, targets, o), nil
}
