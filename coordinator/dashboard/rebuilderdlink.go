package dashboard

import (
	"context"
	"errors"
	"net/http"

	intoto "github.com/reprosign/reprosign/attest/link"
	"github.com/reprosign/reprosign/coordinator"
)

// publicKeys lists the keys that sign attestations, as PEM.
type publicKeys struct {
	Current []string `json:"current"`
}

// linkKeys answers with the link key of the newest policy, if it has one.
func (b *Board) linkKeys(r *http.Request) (any, error) {
	rules, err := b.policies.newest(r.Context())
	if errors.Is(err, coordinator.ErrNotFound) || err == nil && rules.LinkKey.IsZero() {
		return publicKeys{Current: []string{}}, nil
	}
	if err != nil {
		return nil, err
	}
	key, err := intoto.PublicKey(rules.LinkKey)
	return publicKeys{Current: []string{key}}, err
}

// attestation answers with the link of a package that is signed and not withdrawn.
func (b *Board) attestation(ctx context.Context, p binaryPackage) (file, error) {
	if p.AttestationLogID == nil {
		return file{}, errNothing
	}
	data, err := b.reader.Link(ctx, p.ID)
	return file{data: data, contentType: typeJSON, cache: cacheCheck}, err
}
