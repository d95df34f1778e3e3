package coverage

import (
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAListingOfLongNamesEndsAtItsSizeLimit(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 1<<20)
	var l Listing
	for i := range MaxListing>>20 + 1 {
		if err := l.add("", &listedFile{path: long, sha256: attest.SHA256([]byte(strconv.Itoa(i)))}); err != nil {
			return
		}
	}
	t.Errorf("a listing takes %d names of 1 MiB", l.Len())
}

func readAfter(t *testing.T, l *Listing, entries []string) (*Listing, error) {
	t.Helper()
	list := strings.Join(entries, "")
	release := fmt.Appendf(nil, "Suite: stable\nDate: Fri, 02 Jan 2026 03:04:05 UTC\nSHA256:\n %s %d Packages\n", attest.SHA256([]byte(list)), len(list))
	return l.ReadNext(t.Context(), &policy.Index{Format: policy.IndexApt}, release,
		func(repoindex.File) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(list)), nil })
}

func entryOf(name string, digest int, fields string) string {
	return fmt.Sprintf("Package: %[1]s\nVersion: 1\nArchitecture: all\nFilename: %[1]s_1_all.deb\nSize: 1\nSHA256: %064[2]x\n%s\n", name, digest, fields)
}

func TestAListingDoesNotDependOnTheOneBeforeItNorChangeIt(t *testing.T) {
	t.Parallel()
	entries := []string{
		entryOf("a", 1, ""), entryOf("a", 1, "Depends: b\n"), entryOf("alias", 1, ""), entryOf("a", 1, fmt.Sprintf("SHA512: %0128x\n", 1)),
		entryOf("b", 2, "Source: s (2)\n"), entryOf("b", 3, ""), entryOf("Capital", 4, ""),
	}
	var lists [][]string
	for _, a := range entries {
		for _, b := range entries {
			lists = append(lists, []string{entryOf("first", 9, ""), a, b}) // the first entry is never recalled
		}
	}
	for _, first := range lists {
		before, _ := readAfter(t, &Listing{}, first)
		for _, second := range lists {
			got, err := readAfter(t, before, second)
			if want, wantErr := readAfter(t, &Listing{}, second); !reflect.DeepEqual(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Fatalf("after %q, the listing of %q differs: %v, want %v", first, second, err, wantErr)
			}
		}
		if want, _ := readAfter(t, &Listing{}, first); !reflect.DeepEqual(before, want) {
			t.Fatalf("the listing of %q has changed", first)
		}
	}
}

func TestListingsShareTheMemoryOfUnchangedPackages(t *testing.T) {
	t.Parallel()
	same := entryOf("same", 3, "")
	before, err := readAfter(t, &Listing{}, []string{entryOf("old", 1, ""), same, same})
	testkit.Check(t, err)
	now, err := readAfter(t, before, []string{entryOf("new", 2, ""), same, same})
	testkit.Check(t, err)
	if now.packages[1] != before.packages[1] {
		t.Error("the unchanged package was read again")
	}
}
