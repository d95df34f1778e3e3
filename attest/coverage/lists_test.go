package coverage_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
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
