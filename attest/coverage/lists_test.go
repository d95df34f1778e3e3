package coverage_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

func libIn(list string, version int) entry {
	file := label{"lib", version, "amd64"}
	return entry{label: file, file: file, list: list}
}

// newListRepository returns a repository in which versions 1 to 4 of lib are decided.
func newListRepository(t *testing.T) *repository {
	t.Helper()
	r := newRepository(t, attest.IndexAll)
	for version := range 4 {
		r.decide(t, aptFormat.asPackage(libIn("", version+1).file))
	}
	return r
}

// wantLists publishes an index with several lists. why is empty if the index must be signed.
func (r *repository) wantLists(t *testing.T, why string, entries ...entry) {
	t.Helper()
	text, now := aptFormat.read(t, entries)
	got := r.publishListing(t, text, now)
	if signed := got.Refused == 0; signed != (why == "") {
		t.Fatalf("%v: got %v, want %q", entries, got.Problems, why)
	}
	if why != "" && !strings.Contains(got.Problems[0].Why, why) {
		t.Fatalf("%v: got %v, want %q", entries, got.Problems, why)
	}
}

func TestANewerVersionInAListThatNobodyReadsHidesNoDowngrade(t *testing.T) {
	t.Parallel()
	r := newListRepository(t)
	r.wantLists(t, "", libIn("main", 1), libIn("main", 2))
	r.wantLists(t, "1-1 is lower than 2-1", libIn("main", 1), libIn("hidden", 2))
	r.wantLists(t, "", libIn("hidden", 2))
	r.wantLists(t, "cannot return", libIn("main", 1), libIn("hidden", 2))
}

func TestEachComponentRisesByItself(t *testing.T) {
	t.Parallel()
	r := newListRepository(t)
	r.wantLists(t, "", libIn("stable", 1))
	r.wantLists(t, "", libIn("stable", 1), libIn("nightly", 3))
	r.wantLists(t, "", libIn("stable", 1), libIn("nightly", 4))
	r.wantLists(t, "", libIn("stable", 2), libIn("nightly", 4))
	r.wantLists(t, "2-1 is lower than 4-1", libIn("stable", 2))
	r.wantLists(t, "", libIn("stable", 4))
}

func TestAnExemptFileDoesNotUncoverAnOldVersionInAnotherList(t *testing.T) {
	t.Parallel()
	r := newListRepository(t)
	r.wantLists(t, "", libIn("contrib", 1), libIn("main", 3))
	disguised := libIn("main", 0)
	disguised.file = label{"driver", 1, "amd64"}
	r.exempt(t, aptFormat.asPackage(disguised.file))
	r.wantLists(t, "clients would get the older file", libIn("contrib", 1), disguised)
	r.wantLists(t, "", disguised)
}

// withdrawAsAdmin logs an admin's withdrawal of a file.
func (r *repository) withdrawAsAdmin(t *testing.T, e entry) {
	t.Helper()
	r.LogWithdrawal(t, r.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, File: e.file.sha256()})
	r.follow(t)
}

func TestAfterAWithdrawalAnOldFileStaysUnlessAMachineWouldNewlyChooseIt(t *testing.T) {
	t.Parallel()
	r := newKeepingRepository(t, attest.IndexAll)
	forAll := entry{label{"lib", 1, "all"}, label{"lib", 1, "all"}, "main"}
	second, third, bad := libIn("main", 2), libIn("main", 3), libIn("main", 4)
	for _, e := range []entry{forAll, second, third, bad} {
		r.decide(t, aptFormat.asPackage(e.file))
	}
	r.wantLists(t, "", forAll, second, third)
	r.wantLists(t, "", forAll, third, bad)
	r.withdrawAsAdmin(t, bad)
	r.wantLists(t, "", forAll, third)

	r.withdrawAsAdmin(t, third)
	r.wantLists(t, "1-1 is lower than 2-1", forAll)
}

// withoutArchitectures is a log that does not know the architectures of packages, as with releases from Git tags.
type withoutArchitectures struct{ nothingStopped }

func (l withoutArchitectures) DecidedPackages(name string) []translog.Package {
	all := l.nothingStopped.DecidedPackages(name)
	for i := range all {
		all[i].Architecture = ""
	}
	return all
}

func TestTheLastFileOfAnArchitectureDoesNotBlockTheRollbackOfAnother(t *testing.T) {
	t.Parallel()
	r := newKeepingRepository(t, attest.IndexAll)
	last := entry{label{"lib", 1, "i386"}, label{"lib", 1, "i386"}, "main"}
	good, bad := libIn("main", 2), libIn("main", 3)
	for _, e := range []entry{last, good, bad} {
		r.decide(t, aptFormat.asPackage(e.file))
	}
	r.wantLists(t, "", last, good)
	r.wantLists(t, "", last, bad)
	r.withdrawAsAdmin(t, bad)
	r.exempt(t, aptFormat.asPackage(good.file))
	_, back := aptFormat.read(t, []entry{last, good})
	if !r.wouldSign(withoutArchitectures{nothingStopped{r.follower}}, back) {
		t.Error("the rollback is refused")
	}
}
