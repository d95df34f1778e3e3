package query

import (
	"context"
	"errors"
	"net/url"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/monitor"
)

// Search implements [Searcher].
func (d Dashboard) Search(ctx context.Context, text string) (bus.Found, error) {
	var found bus.Found
	err := d.get(ctx, "api/v1/search?"+url.Values{"q": {text}}.Encode(), maxPage, &found)
	if errors.Is(err, monitor.ErrMissing) {
		err = failure.Advise(err, "a dashboard that is older than this program knows only ids of 64 digits; give the whole id, which reprosign list prints")
	}
	return found, err
}
