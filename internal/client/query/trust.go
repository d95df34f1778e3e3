package query

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/monitor"
)

// Policies downloads all signed policies, oldest first.
func (d Dashboard) Policies(ctx context.Context) ([]*attest.Envelope, error) {
	var all struct {
		Policies []*attest.Envelope `json:"policies"`
	}
	err := d.get(ctx, "api/v1/policies", evidence.MaxBundle, &all)
	switch {
	case errors.Is(err, monitor.ErrMissing):
		return nil, failure.Advise(err, "is %s the URL of a dashboard? Those of earlier versions do not list their policies", d)
	case err != nil:
		return nil, err
	case slices.Contains(all.Policies, nil):
		return nil, fmt.Errorf("unexpected response from %s: an empty policy", d)
	}
	return all.Policies, nil
}

// Certificate downloads the OpenPGP certificate of a signing key. The error wraps
// [monitor.ErrMissing] if the key has signed nothing yet.
func (d Dashboard) Certificate(ctx context.Context, fingerprint string) ([]byte, error) {
	return d.source.Get(ctx, "certificates/"+fingerprint+".asc", openpgp.MaxPublishedFile)
}

// X509Certificate is [Dashboard.Certificate] for a certificate for Secure Boot, in DER.
func (d Dashboard) X509Certificate(ctx context.Context, fingerprint string) ([]byte, error) {
	return d.source.Get(ctx, "certificates/"+fingerprint+".der", authenticode.MaxCertificate)
}

// LeafHash asks for the hash of an entry of the log. The error wraps [monitor.ErrMissing] if the log
// is shorter. It reads no tile, because a cache may still have those of a log that has ended.
func (d Dashboard) LeafHash(ctx context.Context, index int64) (tlog.Hash, error) {
	var entry struct {
		Hash tlog.Hash `json:"hash"`
	}
	err := d.get(ctx, fmt.Sprintf("api/v1/log/%d", index), maxPage, &entry)
	return entry.Hash, err
}

// Proof downloads the proof that an entry was logged before the next policy. The error wraps
// [monitor.ErrMissing] if there is no later policy.
func (d Dashboard) Proof(ctx context.Context, index int64) ([]byte, error) {
	return d.source.Get(ctx, fmt.Sprintf("api/v1/log/%d/proof", index), evidence.MaxBundle)
}
