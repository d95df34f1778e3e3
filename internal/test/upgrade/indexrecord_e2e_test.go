//go:build e2e

package upgrade_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// readRecord requests the index record's spans of the package "spare", with the credentials
// that the released version created.
func (r *rolling) readRecord(t *testing.T, index bus.IndexName) ([]indexrecord.Span, error) {
	t.Helper()
	conn, err := bus.Connect(t.Context(), bus.Config{
		URL: "nats://" + r.mapAddress(thenBus), SeedFile: r.path("publisher/nats.seed"),
		Identity: bus.Identity{Role: bus.RolePublisher, Name: "example"}, Patience: testkit.Patience,
	})
	testkit.Check(t, err)
	defer conn.Close()
	return conn.IndexRecord(t.Context(), bus.IndexRecordQuery{Index: index, Names: []string{"spare"}})
}

// wantRecordGoesOn removes the listed package "spare" from both repositories, and checks
// that the index records still have it, as no longer listed. A record would forget the
// package if it mistook the removal, or pacman's second database, for a gap.
func (r *rolling) wantRecordGoesOn(t *testing.T) {
	t.Helper()
	r.publish(t, "--remove", "spare 1.0-1")
	_, p := r.policyIn(t, "policy-2.json")
	for _, index := range p.Suites[0].Indexes {
		spans, err := r.readRecord(t, bus.IndexName{Suite: p.Suites[0].Name, Index: index.Name})
		testkit.Check(t, err)
		if len(spans) == 0 {
			t.Errorf("the record of index %s lacks the removed package", index.Name)
		}
		if slices.ContainsFunc(spans, indexrecord.Span.IsListed) {
			t.Errorf("the record of index %s still lists the removed package: %+v", index.Name, spans)
		}
	}
}
