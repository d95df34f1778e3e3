package dashboard

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
)

// endAnchor is the suffix that turns the name of a release into the file name of its anchor.
const endAnchor = ".anchor.sigstore.json"

// AnchorOf describes an anchor: the entry of a release's decision in an external
// transparency log. See package anchor.
type AnchorOf struct {
	Log    string      `json:"log"` // the external log's origin
	Index  int64       `json:"index"`
	At     attest.Time `json:"at"`
	Bundle string      `json:"bundle"` // URL of the Sigstore bundle with the inclusion proof
}

// anchorOf returns the anchor of release's decision, or nil if it has none yet.
func (b *Board) anchorOf(ctx context.Context, release attest.Digest) (*AnchorOf, error) {
	a, err := b.reader.Anchor(ctx, release)
	if errors.Is(err, coordinator.ErrNotFound) {
		return nil, nil //nolint:nilnil // nothing to show
	}
	if err != nil {
		return nil, err
	}
	return &AnchorOf{Log: a.Log, Index: a.Index, At: a.At, Bundle: fmt.Sprintf("/api/v1/releases/%v/anchor", release)}, nil
}

// anchor serves the Sigstore bundle that proves a decision's inclusion in the external log.
// The bundle never changes, so clients may cache it indefinitely.
func (b *Board) anchor(r *http.Request) (any, error) {
	id, err := digestIn(r, "id")
	if err != nil {
		return nil, err
	}
	a, err := b.reader.Anchor(r.Context(), id)
	if err != nil {
		return nil, err
	}
	v, err := b.reader.View(r.Context(), id)
	if err != nil {
		return nil, err
	}
	return response.File{Data: a.Bundle, ContentType: response.TypeJSON, Cache: response.CacheForever, Name: plainName(v) + endAnchor}, nil
}
