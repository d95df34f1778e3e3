package dashboard

import (
	"context"
	"errors"
	"time"

	"github.com/reprosign/reprosign/coordinator"
)

const (
	// mostChanges is the maximum length of each list in [packageChanges].
	mostChanges = 500
	// changesFresh is how long these lists are cached.
	changesFresh = time.Minute
)

// packageChanges holds the two lists that admins read before they renew an exemption, which
// permits an index to list packages without the rebuilders' agreement. reproduced has the
// exempt packages whose newest version is signed and reproduced. regressed has the packages
// whose newest builds differ although another version was reproduced.
type packageChanges struct{ reproduced, regressed coordinator.ChangedPackages }

// changes returns both lists. They are cached, because reading them scans all packages.
func (b *Board) changes(ctx context.Context) (*packageChanges, error) {
	return b.changesCache.get(ctx, func(ctx context.Context) (*packageChanges, error) {
		rules, err := b.policies.newest(ctx)
		if errors.Is(err, errNoPolicyYet) {
			return &packageChanges{}, nil
		}
		if err != nil {
			return nil, err
		}
		c := &packageChanges{}
		c.reproduced, err = b.reader.ExemptButReproduced(ctx, rules, mostChanges)
		if err != nil {
			return nil, err
		}
		c.regressed, err = b.reader.NoLongerReproduced(ctx, mostChanges)
		return c, err
	})
}
