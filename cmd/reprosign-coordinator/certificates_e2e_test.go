//go:build e2e

package main

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// loggedRevocations notes what a coordinator is asked to log.
type loggedRevocations []bus.Revocation

func (l *loggedRevocations) LogRevocation(_ context.Context, r bus.Revocation) *bus.Error {
	*l = append(*l, r)
	return nil
}

func TestE2EARevocationThatAnEarlierVersionStoredIsLogged(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	dsn := postgrestest.Database(t, func(dsn string) error { return store.Migrate(context.Background(), dsn) })
	writer := testkit.Must(store.OpenWriter(t.Context(), dsn, nil))
	defer writer.Close()
	reader := testkit.Must(store.OpenReader(t.Context(), dsn))
	defer reader.Close()
	own := evidencetest.Revoke(t, w.Certificate, evidencetest.Ed25519("openpgp "+evidencetest.Suite))
	foreign := evidencetest.Revoke(t, evidencetest.Certify(t, "other"), evidencetest.Ed25519("openpgp other"))
	testkit.Check(t, writer.ReplaceCertificate(t.Context(), w.Certificate.Fingerprint(), nil, w.Certificate.Binary()))
	testkit.Check(t, writer.AddRevocations(t.Context(), [][]byte{own, foreign}))

	var logged loggedRevocations
	p := certificatePublisher{trust: testkit.Must(policy.Pin(w.Envelope)), reader: reader, writer: writer, api: &logged}
	testkit.Check(t, p.logRevocations(t.Context()))
	if diff := cmp.Diff(loggedRevocations{{Certificate: w.Certificate.Binary(), Signature: own}}, logged); diff != "" {
		t.Errorf("logged (-want +got):\n%s", diff)
	}
}
