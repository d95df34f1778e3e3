package pacman_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const crateWithoutDigest = "[[package]]\nname = 'a'\nversion = '1.0.0'\nsource = 'sparse+https://index.crates.io/'\n"

// newRustShop has published sesame from a PKGBUILD that runs cargo fetch.
func newRustShop(t *testing.T) *archiveFixture {
	t.Helper()
	return newShopPreparing(t, "cargo fetch --locked")
}

func TestARecipeNamesTheLockFileDespiteASourceThatCannotBeSearched(t *testing.T) {
	t.Parallel()
	s := newRustShop(t)
	var warnings []string
	s.Warn = func(text string) { warnings = append(warnings, text) }
	s.write(t, "Cargo.lock", fmt.Sprintf("%schecksum = '%v'\n", crateWithoutDigest, attest.SHA256(nil)))
	s.write(t, "damaged.zip", "PK\x03\x04")
	s.writeSrcInfo(t, "source = damaged.zip", "source = Cargo.lock")
	plan, err := s.plan(t, sesame)
	testkit.Check(t, err)
	if got := plan.Recipe.Parameters["locks"]; got != "Cargo.lock/Cargo.lock" {
		t.Errorf("the recipe names %q", got)
	}
	if !strings.Contains(fmt.Sprint(warnings), "searching source damaged.zip") {
		t.Errorf("warnings: %q", warnings)
	}
}

func TestAPKGBUILDWhoseLockFileHasNoDigestsIsPassedOver(t *testing.T) {
	t.Parallel()
	s := newRustShop(t)
	s.write(t, "Cargo.lock", crateWithoutDigest)
	s.writeSrcInfo(t, "source = Cargo.lock")
	_, err := s.plan(t, sesame)
	if !errors.Is(err, archive.ErrUnbuildable) {
		t.Fatalf("got %v", err)
	}
	if !strings.Contains(err.Error(), "Cargo.lock: line 1: a has no valid checksum") {
		t.Errorf("got %v", err)
	}
}
