package coverage

import (
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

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
	lists := rapid.SliceOfN(rapid.SampledFrom([]string{
		entryOf("a", 1, ""), entryOf("a", 1, "Depends: b\n"), entryOf("alias", 1, ""), entryOf("a", 1, fmt.Sprintf("SHA512: %0128x\n", 1)),
		entryOf("b", 2, "Source: s (2)\n"), entryOf("b", 3, ""), entryOf("Capital", 4, ""),
	}), 2, 6)
	rapid.Check(t, func(r *rapid.T) {
		first, second := lists.Draw(r, "first"), lists.Draw(r, "second")
		before, _ := readAfter(t, &Listing{}, first)
		got, err := readAfter(t, before, second)
		if want, wantErr := readAfter(t, &Listing{}, second); !reflect.DeepEqual(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
			r.Errorf("the second listing differs from one that is read alone: %v, want %v", err, wantErr)
		}
		if want, _ := readAfter(t, &Listing{}, first); !reflect.DeepEqual(before, want) {
			r.Error("the first listing has changed")
		}
	})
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
