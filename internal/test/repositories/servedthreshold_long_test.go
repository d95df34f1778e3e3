//go:build long

package repositories_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// newGrowingSuite returns a repository whose policy requires two of three operators.
func newGrowingSuite(t *testing.T) *servedSuite {
	t.Helper()
	return newServedSuite(t, harness.Options{Rebuilders: 3, Threshold: 2})
}

// decideByTwo has some packages built while the third operator is away.
func (s *servedSuite) decideByTwo(names ...string) attest.Digest {
	s.t.Helper()
	all := s.Rebuilders
	defer func() { s.Rebuilders = all }()
	s.Rebuilders = all[:2]
	return s.decide("stable", "signed", names...)
}

func (s *servedSuite) setThreshold(operators int) {
	s.t.Helper()
	s.nextPolicy(func(p *policy.Policy) { p.Suites[0].Threshold = operators })
}

func (s *servedSuite) wantOperators(name string, want int) {
	s.t.Helper()
	report, err := evidence.Verify(s.verified(sumOfPackage(name)).Release, s.trust())
	testkit.Check(s.t, err)
	if got := len(report.Operators); got != want {
		s.t.Errorf("the evidence of %s has %d operators, want %d", name, got, want)
	}
}

func (s *servedSuite) inventoryPath() string {
	return filepath.Join(s.dir, evidencelayout.Directory("stable"), ".inventory.json")
}

func TestLongPackagesBelowARaisedThresholdAreNamedUntilRebuiltOrExempt(t *testing.T) {
	t.Parallel()
	s := newGrowingSuite(t)
	old := s.decideByTwo("aa", "bb")
	s.sign(nil, "aa", "bb")
	s.wantWarning("")

	s.setThreshold(3)
	const both = "refuse 2 packages of index main: aa_1.0_amd64.deb and bb_1.0_amd64.deb. Reason for aa_1.0_amd64.deb: fewer operators built it"
	for range 2 {
		s.verified(s.sign(nil, "aa", "bb"))
		s.wantWarning(both)
		s.wantRelease("aa", old)
	}

	s.decide("stable", "signed", "aa")
	s.sign(nil, "aa", "bb")
	s.wantOperators("aa", 3)
	s.wantWarning("refuse 1 package of index main: bb_1.0_amd64.deb.")

	s.approve(attest.Approval{Kind: attest.ApprovalListing, Digests: []attest.Digest{sumOfPackage("bb")}, Until: attest.At(time.Now()).Add(time.Hour)})
	s.sign(nil, "aa", "bb")
	s.wantWarning("")
}

func TestLongARunWithARefusedIndexNamesPackagesBelowTheThreshold(t *testing.T) {
	t.Parallel()
	s := newGrowingSuite(t)
	s.decideByTwo("aa")
	s.sign(nil, "aa")
	s.withdraw(attest.Withdrawal{File: sumOfPackage("bad")})
	s.setThreshold(3)
	s.sign(publisher.ErrRefused, "aa", "bad")
	s.wantWarning("refuse 1 package of index main: aa_1.0_amd64.deb.")
}

func TestLongARunWithARefusedIndexRepeatsNoWarningWhoseCauseIsFixed(t *testing.T) {
	t.Parallel()
	s := newGrowingSuite(t)
	s.decideByTwo("aa")
	s.sign(nil, "aa")
	s.withdraw(attest.Withdrawal{File: sumOfPackage("bad")})
	s.setThreshold(3)
	s.sign(nil, "aa")
	s.decide("stable", "signed", "aa")
	s.sign(publisher.ErrRefused, "aa", "bad")
	s.wantWarning("")
	s.wantOperators("aa", 3)
}

func TestLongAWarningNamesTwentyPackagesAndCountsTheOthers(t *testing.T) {
	t.Parallel()
	s := newGrowingSuite(t)
	var names []string
	for i := range 23 {
		names = append(names, fmt.Sprintf("p%02d", i))
	}
	s.decideByTwo(names...)
	s.setThreshold(3)
	s.sign(nil, names...)
	s.wantWarning("_1.0_amd64.deb and 3 more. ")
}

func TestLongAnEarlierDecisionIsServedIfOnlyItHasEnoughOperators(t *testing.T) {
	t.Parallel()
	s := newServedSuite(t, harness.Options{Rebuilders: 3, Threshold: 3})
	byThree := s.decide("stable", "signed", "aa")
	s.setThreshold(2)
	byTwo := s.decideByTwo("aa")
	s.sign(nil, "aa")
	s.wantRelease("aa", byTwo)

	s.setThreshold(3)
	s.sign(nil, "aa")
	s.wantRelease("aa", byThree)
	s.wantWarning("")
}

func TestLongOperatorsAreCountedAlthoughTheInventoryLacksThem(t *testing.T) {
	t.Parallel()
	s := newGrowingSuite(t)
	s.decideByTwo("aa")
	s.setThreshold(3)
	s.sign(nil)
	withoutPackage := testkit.Must(os.ReadFile(s.inventoryPath()))
	s.sign(nil, "aa")

	// Earlier versions write the inventory without this member.
	var members map[string]json.RawMessage
	testkit.Check(t, json.Unmarshal(testkit.Must(os.ReadFile(s.inventoryPath())), &members))
	delete(members, "belowThreshold")
	testkit.Check(t, os.WriteFile(s.inventoryPath(), testkit.Must(json.Marshal(members)), 0o644))
	s.sign(nil, "aa")
	s.wantWarning("aa_1.0_amd64.deb")

	// A run that is killed leaves its evidence, and the inventory of the run before.
	testkit.Check(t, os.WriteFile(s.inventoryPath(), withoutPackage, 0o644))
	s.sign(nil, "aa")
	s.wantWarning("aa_1.0_amd64.deb")

	beforeRebuild := testkit.Must(os.ReadFile(s.inventoryPath()))
	s.decide("stable", "signed", "aa")
	s.sign(nil, "aa")
	testkit.Check(t, os.WriteFile(s.inventoryPath(), beforeRebuild, 0o644))
	s.sign(nil, "aa")
	s.wantWarning("")
}

func TestLongARunWithNothingNewReadsOnlyTheEvidenceThatItNames(t *testing.T) {
	t.Parallel()
	s := newGrowingSuite(t)
	s.decideByTwo("old")
	s.setThreshold(3)
	s.decide("stable", "signed", "new")
	s.sign(nil, "new", "old")

	// A run that read this file would replace it.
	testkit.Check(t, os.WriteFile(s.pathOf(sumOfPackage("new")), []byte("unread"), 0o644))
	s.sign(nil, "new", "old")
	s.wantWarning("refuse 1 package of index main: old_1.0_amd64.deb.")
	if got := string(testkit.Must(os.ReadFile(s.pathOf(sumOfPackage("new"))))); got != "unread" {
		t.Error("the evidence of an unchanged package was read again")
	}
}
