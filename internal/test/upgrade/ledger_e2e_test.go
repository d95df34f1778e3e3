//go:build e2e

package upgrade_test

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/ledger"
)

func TestE2ETheSignerKnowsIndexesAndExemptionsOfAReleasedVersion(t *testing.T) {
	t.Parallel()
	eachLaterReleased(t, func(t *testing.T, then released) {
		dir := t.TempDir()
		then.unpack(t, "state.tar.gz", dir)
		err := then.openLedger(t, dir).Ask(t.Context(), 0, nil, func(log ledger.View) error {
			for index, exempt := range map[string]string{"InRelease": "driver_1.0-1_amd64.deb", "core.db": "driver-1.0-1-x86_64.pkg.tar.zst"} {
				last := indexReport(t, dir, fmt.Sprintf("indexes/%d/%s", len(storedIndexes), index)).Decision
				if index == "core.db" && !then.early() { // the list of files is signed after it
					last = indexReport(t, dir, "repositories/pacman/core.files").Decision
				}
				if newest, _ := log.Newest(last.Suite, last.Index); newest.Decision.File != last.File {
					t.Errorf("the newest index %s is %v, was %v", last.Index, newest.Decision.File.SHA256, last.File.SHA256)
				}
				file := attest.SHA256(contentOf(t, dir, "packages/"+exempt))
				if exempt, _ := log.Exempt(file, last.Decided); !exempt {
					t.Errorf("%v was not exempt when index %s listed it", file, last.Index)
				}
				if exempt, ended := log.Exempt(file, last.Decided.Add(time.Hour)); exempt || !ended {
					t.Errorf("the exemption of %v has not ended", file)
				}
			}
			return nil
		})
		testkit.Check(t, err)
	})
}

// openLedger opens the signer's copy of the log in the installation in dir, with the database as its source.
func (r released) openLedger(t *testing.T, dir string) *ledger.Ledger {
	t.Helper()
	dsn := harness.RestoreDatabase(t, r.dir, postgrestest.Postgres(t))
	testkit.Check(t, harness.Migrate(dsn))
	w, err := store.OpenWriter(t.Context(), dsn, nil)
	testkit.Check(t, err)
	t.Cleanup(w.Close)
	chain, err := policy.Pin(trustOf(t, dir, "policy.json").Policy)
	testkit.Check(t, err)
	l, err := ledger.Open(ledger.Config{Directory: filepath.Join(dir, "state/signer"), Trust: chain, Reader: storedLog{w}})
	testkit.Check(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// storedLog serves a log that does not grow.
type storedLog struct{ store *store.Writer }

func (s storedLog) Read(ctx context.Context, from int64, _ time.Duration) ([]byte, []translog.Entry, error) {
	return s.store.LogEntries(ctx, from, 256, 1<<20)
}

func (s storedLog) Policies(ctx context.Context) ([]*attest.Envelope, error) {
	return s.store.Policies(ctx, 0)
}
