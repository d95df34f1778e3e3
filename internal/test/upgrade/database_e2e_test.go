//go:build e2e

package upgrade_test

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2ETheDatabaseOfAReleasedVersionIsReadWhole(t *testing.T) {
	t.Parallel()
	eachReleased(t, func(t *testing.T, then released) {
		dsn := then.wantMigrated(t)
		tellAnew(t, dsn)
		now, err := store.OpenReader(t.Context(), dsn)
		testkit.Check(t, err)
		defer now.Close()
		for _, r := range then.releases {
			v, err := now.View(t.Context(), r.id)
			testkit.Check(t, err)
			var votes []string
			for _, vote := range v.Votes {
				votes = append(votes, string(vote.View))
			}
			if string(v.State) != r.state || v.Source != r.source || v.Version != r.version || !slices.Equal(votes, r.votes) {
				t.Errorf("release %s reads %s %s %s, votes %q; stored was %s %s %s, votes %q",
					r.id.Short(), v.State, v.Source, v.Version, votes, r.state, r.source, r.version, r.votes)
			}
			if r.state == string(bus.StateSigned) {
				wantEvidence(t, now, v, then.evidence(t, r.id))
			}
		}
		for source, want := range map[string]coordinator.Result{
			"hello": coordinator.ResultEqual, "second": coordinator.ResultEqual, "differs": coordinator.ResultDiffers, "flying": coordinator.ResultWaiting,
		} {
			if got, err := now.Standings(t.Context(), coordinator.Filter{Source: source}, 2); err != nil || len(got) != 1 || got[0].Result != want {
				t.Errorf("%s counts as %+v, %v; want %s", source, got, err, want)
			}
		}
		path, entries := then.entries(t)
		tile, err := translog.ParseTilePath(path)
		testkit.Check(t, err)
		if got, err := now.Tile(t.Context(), tile); err != nil || !bytes.Equal(got, entries) {
			t.Errorf("%s of the log is not what it was: %v", path, err)
		}
	})
}

func TestE2EMigrationsKeepTheRollbackAndDiagnosesOfAReleasedVersion(t *testing.T) {
	t.Parallel()
	eachWith(t, "rollback", func(t *testing.T, then released) { then.wantMigrated(t) })
}

func TestE2EMigrationsKeepTheQuickStartOfAReleasedVersion(t *testing.T) {
	t.Parallel()
	eachWith(t, "quickstart", func(t *testing.T, then released) { then.wantMigrated(t) })
}

// wantMigrated restores the database, and checks that today's migrations keep all its rows.
func (r released) wantMigrated(t *testing.T) (dsn string) {
	t.Helper()
	postgres := postgrestest.Postgres(t)
	dsn = harness.RestoreDatabase(t, r.dir, postgres)
	stored := rows(t, postgres, allTables)
	testkit.Check(t, harness.Migrate(dsn))
	wantKept(t, stored, rows(t, postgres, allTables))
	return dsn
}

// tellAnew does what a coordinator does first on the database of an older one: it
// says of each release what its evaluation makes of the votes, and counts the packages.
func tellAnew(t *testing.T, dsn string) {
	t.Helper()
	w, err := store.OpenWriter(t.Context(), dsn, nil)
	testkit.Check(t, err)
	defer w.Close()
	stored, err := w.Policies(t.Context(), 0)
	testkit.Check(t, err)
	versions := map[attest.Digest]*policy.Version{}
	for _, e := range stored {
		chain, err := policy.Pin(e)
		testkit.Check(t, err)
		versions[e.Digest()] = chain.Newest()
	}
	if _, err := w.Reword(t.Context(), 100, func(c coordinator.Case, at attest.Time) coordinator.Transition {
		return coordinator.Judge(versions[c.Opening.Policy], c, at)
	}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Rank(t.Context(), 100); err != nil {
		t.Fatal(err)
	}
}

// wantEvidence checks that a signed release still has its bundle, and every vote
// and signature that is in it.
func wantEvidence(t *testing.T, now *store.Reader, v *coordinator.View, stored []byte) {
	t.Helper()
	if got, err := now.Evidence(t.Context(), v.Release); err != nil || !bytes.Equal(got, stored) {
		t.Errorf("evidence of %s %s is not what it was: %v", v.Source, v.Version, err)
	}
	bundle, err := evidence.Parse(stored)
	testkit.Check(t, err)
	for _, vote := range bundle.Votes {
		if !slices.ContainsFunc(v.Votes, func(v coordinator.VoteView) bool { return v.Statement == vote.Digest() }) {
			t.Errorf("%s %s: vote %s is in the evidence, and not shown", v.Source, v.Version, vote.Digest().Short())
		}
	}
	var signatures []evidence.Signature
	for _, a := range v.Artifacts {
		for _, s := range a.Signatures {
			signatures = append(signatures, evidence.Signature{Artifact: a.Name, Certificate: s.Certificate, Kind: s.Kind, Signature: s.Signature})
		}
	}
	if diff := cmp.Diff(bundle.Signatures, signatures); diff != "" {
		t.Errorf("signatures of %s %s (-stored +read):\n%s", v.Source, v.Version, diff)
	}
}

// entries returns the log's first entries, and the path at which a log serves them.
func (r released) entries(t *testing.T) (path string, data []byte) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(r.dir, "tile/entries/000.p/*"))
	if err != nil || len(files) != 1 {
		t.Fatalf("entries of the log are in %q, want one file: %v", files, err)
	}
	path = strings.TrimPrefix(files[0], r.dir+"/")
	return path, r.read(t, path)
}
