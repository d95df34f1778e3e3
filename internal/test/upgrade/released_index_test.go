package upgrade_test

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/box/boxtest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/signer/ledger"
)

// storedIndexes are the counts of the indexes below indexes/, from 1 on: three
// additions, a replacement, a removal, a downgrade and an exempt package.
var storedIndexes = []attest.Counts{
	{Packages: 1, Covered: 1},
	{Packages: 2, Covered: 2},
	{Packages: 3, Covered: 3},
	{Packages: 3, Covered: 3},
	{Packages: 2, Covered: 2},
	{Packages: 2, Covered: 2},
	{Packages: 3, Covered: 2, Exempt: 1},
}

func TestIndexEvidenceOfAReleasedVersionVerifies(t *testing.T) {
	t.Parallel()
	eachLaterReleased(t, func(t *testing.T, then released) {
		dir := t.TempDir()
		then.unpack(t, "state.tar.gz", dir)
		for i, want := range storedIndexes {
			for index, signature := range map[string]string{"InRelease": "Release.gpg", "core.db": "core.db.sig"} {
				place := fmt.Sprintf("indexes/%d/", i+1)
				report := indexReport(t, dir, place+index)
				if got := report.Decision.Counts; got != want {
					t.Errorf("%s%s: counts are %+v, were %+v", place, index, got, want)
				}
				if err := report.CheckDetached(dearmored(t, contentOf(t, dir, place+signature))); err != nil {
					t.Errorf("%s%s: %v", place, signature, err)
				}
			}
		}
	})
}

func TestTheSignerKnowsIndexesAndExemptionsOfAReleasedVersion(t *testing.T) {
	t.Parallel()
	eachLaterReleased(t, func(t *testing.T, then released) {
		dir := t.TempDir()
		then.unpack(t, "state.tar.gz", dir)
		err := then.openLedger(t, dir).Ask(t.Context(), 0, nil, func(log ledger.View) error {
			for index, exempt := range map[string]string{"InRelease": "driver_1.0-1_amd64.deb", "core.db": "driver-1.0-1-x86_64.pkg.tar.zst"} {
				last := indexReport(t, dir, fmt.Sprintf("indexes/%d/%s", len(storedIndexes), index)).Decision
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
		if err != nil {
			t.Fatal(err)
		}
	})
}

// openLedger opens the signer's copy of the log in the installation in dir, with the database as its source.
func (r released) openLedger(t *testing.T, dir string) *ledger.Ledger {
	t.Helper()
	dsn := r.restore(t, boxtest.Postgres(t))
	if err := harness.Migrate(dsn); err != nil {
		t.Fatal(err)
	}
	w, err := store.OpenWriter(t.Context(), dsn, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	chain, err := policy.Pin(trustOf(t, dir).Policy)
	if err != nil {
		t.Fatal(err)
	}
	l, err := ledger.Open(ledger.Config{Directory: filepath.Join(dir, "state/signer"), Trust: chain, Reader: storedLog{w}})
	if err != nil {
		t.Fatal(err)
	}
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

// indexReport verifies an index of the installation in dir with the evidence beside it.
func indexReport(t *testing.T, dir, index string) *evidence.IndexReport {
	t.Helper()
	bundle, err := evidence.ParseIndex(contentOf(t, dir, index+".evidence.json"))
	if err != nil {
		t.Fatalf("%s: %v", index, err)
	}
	report, err := evidence.VerifyIndex(bundle, trustOf(t, dir))
	if err != nil {
		t.Fatalf("%s: %v", index, err)
	}
	if _, err := report.CheckFile(index, bytes.NewReader(contentOf(t, dir, index))); err != nil {
		t.Fatal(err)
	}
	return report
}

func trustOf(t *testing.T, dir string) evidence.Trust {
	t.Helper()
	trust, err := evidence.ParseTrust(contentOf(t, dir, "policy.json"))
	if err != nil {
		t.Fatal(err)
	}
	return trust
}

func dearmored(t *testing.T, signature []byte) []byte {
	t.Helper()
	packet, err := openpgp.ReadSignature(signature)
	if err != nil {
		t.Fatal(err)
	}
	return packet
}
