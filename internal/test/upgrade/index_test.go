package upgrade_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/test/testkit"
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

// indexReport verifies an index of the installation in dir with the evidence beside it.
func indexReport(t *testing.T, dir, index string) *evidence.IndexReport {
	t.Helper()
	return verifyIndex(t, dir, index, trustOf(t, dir, "policy.json"))
}

// verifyIndex verifies an index below dir with the evidence beside it.
func verifyIndex(t *testing.T, dir, index string, trust evidence.Trust) *evidence.IndexReport {
	t.Helper()
	bundle, err := evidence.ParseIndex(contentOf(t, dir, index+".evidence.json"))
	if err != nil {
		t.Fatalf("%s: %v", index, err)
	}
	report, err := evidence.VerifyIndex(bundle, trust)
	if err != nil {
		t.Fatalf("%s: %v", index, err)
	}
	if _, err := report.CheckFile(index, bytes.NewReader(contentOf(t, dir, index))); err != nil {
		t.Fatal(err)
	}
	return report
}

func trustOf(t *testing.T, dir, file string) evidence.Trust {
	t.Helper()
	trust, err := evidence.ParseTrust(contentOf(t, dir, file))
	testkit.Check(t, err)
	return trust
}

func dearmored(t *testing.T, signature []byte) []byte {
	t.Helper()
	packet, err := openpgp.ReadSignature(signature)
	testkit.Check(t, err)
	return packet
}
