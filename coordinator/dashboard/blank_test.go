package dashboard_test

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/backlog"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
	"github.com/reprosign/reprosign/internal/service/health"
)

// blankReader is the base of readers without a database. It finds nothing for the queries
// that a board makes beside a page's main query. Its other methods panic.
type blankReader struct{ dashboard.Reader }

func (blankReader) Exemptions(context.Context) ([]coordinator.Exemption, error) { return nil, nil }
func (blankReader) Findings(context.Context) ([]health.Finding, error)          { return nil, nil }
func (blankReader) LastUpdate(context.Context) (int64, error)                   { return 0, nil }

func (blankReader) NameExemptions(context.Context) ([]coordinator.NameExemption, error) {
	return nil, nil
}

func (blankReader) UpdatesAfter(context.Context, int64, int) ([]coordinator.Update, error) {
	return nil, nil
}

func (blankReader) ReleasesOf(context.Context, []attest.Digest) ([]*coordinator.View, error) {
	return nil, nil
}

func (blankReader) VotesOf(context.Context, []attest.Digest, ...string) (map[attest.Digest][]coordinator.VoteView, error) {
	return map[attest.Digest][]coordinator.VoteView{}, nil
}

func (blankReader) Parts(context.Context, []attest.Digest) (map[attest.Digest]string, error) {
	return map[attest.Digest]string{}, nil
}

func (blankReader) Tries(context.Context, []attest.Digest) (map[attest.Digest][]attest.Digest, error) {
	return map[attest.Digest][]attest.Digest{}, nil
}

func (blankReader) Reproductions(context.Context, []attest.Digest) (map[attest.Digest]pkgstatus.Compared, error) {
	return map[attest.Digest]pkgstatus.Compared{}, nil
}

func (blankReader) Queued(context.Context, backlog.Filter, int) ([]backlog.Request, error) {
	return nil, nil
}

func (blankReader) NewestOf(context.Context, attest.Digest) (attest.Digest, error) {
	return attest.Digest{}, coordinator.ErrNotFound
}

func (blankReader) LastTryCounts(context.Context) (map[string]map[bus.State]int, error) {
	return map[string]map[bus.State]int{}, nil
}
