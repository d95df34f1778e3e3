package rebuilderd

import (
	"context"
	"errors"
	"net/http"

	"github.com/reprosign/reprosign/attest/link"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
)

// fileOf returns a handler that calls find for the package that the request names, and
// serves the file that read returns for that package. The handler does not cache the file,
// so that the database decides each time whether it is public.
func (a *API) fileOf(find func(*inventory, *http.Request) (binaryPackage, error), read func(context.Context, binaryPackage) (response.File, error)) Handler {
	return func(r *http.Request) (any, error) {
		inv, err := a.inventory(r.Context())
		if err != nil {
			return nil, err
		}
		p, err := find(inv, r)
		if err != nil {
			return nil, err
		}
		f, err := read(r.Context(), p)
		if errors.Is(err, coordinator.ErrNotFound) {
			return nil, ErrNotFound
		}
		return f, err
	}
}

// rebuildLog returns a summary of each rebuilder's result, because a release has no single
// build log.
func (a *API) rebuildLog(ctx context.Context, p binaryPackage) (response.File, error) {
	text, err := a.source.Log(ctx, p.releaseID, p.Insecure)
	return response.File{Data: text, ContentType: response.TypeText, Cache: response.CacheCheck}, err
}

// diffoscope returns the first stored report on how two builds of p differ, or
// [ErrNotFound] if there is none.
func (a *API) diffoscope(ctx context.Context, p binaryPackage) (response.File, error) {
	if p.DiffoscopeLogID == nil {
		return response.File{}, ErrNotFound
	}
	text, err := a.source.Comparison(ctx, p.releaseID, p.comparison)
	return response.File{Data: text, ContentType: response.TypeText, Cache: response.CacheCheck}, err
}

// publicKeys lists the keys that sign attestations, as PEM.
type publicKeys struct {
	Current []string `json:"current"`
}

// linkKeys serves the link key of the newest policy, if it has one. The signer signs
// attestations in rebuilderd's format, which are in-toto links, with that key.
func (a *API) linkKeys(r *http.Request) (any, error) {
	rules, err := a.source.Policy(r.Context())
	// The list is empty if the policy is not found or has no link key.
	if errors.Is(err, coordinator.ErrNotFound) || err == nil && rules.LinkKey.IsZero() {
		return publicKeys{Current: []string{}}, nil
	}
	if err != nil {
		return nil, err
	}
	key, err := link.PublicKey(rules.LinkKey)
	return publicKeys{Current: []string{key}}, err
}

// attestation returns the in-toto link of p. It returns [ErrNotFound] unless p has a link
// and the status GOOD.
func (a *API) attestation(ctx context.Context, p binaryPackage) (response.File, error) {
	if p.AttestationLogID == nil {
		return response.File{}, ErrNotFound
	}
	data, err := a.source.Link(ctx, p.ID)
	return response.File{Data: data, ContentType: response.TypeJSON, Cache: response.CacheCheck}, err
}
