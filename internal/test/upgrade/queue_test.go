package upgrade_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAConfirmedBuildOfAReleasedVersionVerifiesAsReproduced(t *testing.T) {
	t.Parallel()
	eachWith(t, "queue", func(t *testing.T, then released) {
		dir := then.outside(t)
		wantConfirmed(t, dir, "tool-1.0", trustOf(t, dir, "trust/trust.json"), "tool_1.0-1_amd64.deb", "tool-1.0-1-x86_64.pkg.tar.zst")
	})
}

func TestAnIndexOfAReleasedVersionWithAnExemptNameVerifies(t *testing.T) {
	t.Parallel()
	eachWith(t, "queue", func(t *testing.T, then released) {
		dir := then.outside(t)
		want := attest.Counts{Packages: 2, Covered: 1, Exempt: 1}
		for _, index := range []string{"repositories/apt/dists/stable/InRelease", "repositories/pacman/core.db"} {
			report := verifyIndex(t, dir, index, trustOf(t, dir, "trust/trust.json"))
			if got := report.Decision.Counts; got != want {
				t.Errorf("%s: counts are %+v, were %+v", index, got, want)
			}
		}
	})
}

// wantConfirmed verifies the files of a release that only one operator has built. They count
// as reproduced only because the publisher has claimed them.
func wantConfirmed(t *testing.T, outside, release string, trust evidence.Trust, files ...string) {
	t.Helper()
	bundle, err := evidence.Parse(testkit.Must(os.ReadFile(evidenceOf(t, outside, release))))
	testkit.Check(t, err)
	report, err := evidence.Verify(bundle, trust)
	testkit.Check(t, err)
	for _, name := range files {
		_, err := report.CheckFile(name, bytes.NewReader(contentOf(t, outside, filepath.Join("dist", release, name))))
		testkit.Check(t, err)
		if !report.Reproduced(name) {
			t.Errorf("%s counts as built once, want as confirmed by the publisher's build", name)
		}
	}
}
