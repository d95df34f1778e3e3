package indexfile_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// indexOf returns an index with the lists 0/Packages, 1/Packages and so on, which have one package each.
func indexOf(packages ...string) (*indexfile.Index, map[attest.Digest]string) {
	var release strings.Builder
	release.WriteString("Date: Thu, 01 Jan 2026 00:00:00 UTC\nSHA256:\n")
	lists := map[attest.Digest]string{}
	for i, name := range packages {
		list := fmt.Sprintf("Package: %s\nSHA256: %v\n", name, attest.SHA256([]byte(name)))
		digest := attest.SHA256([]byte(list))
		lists[digest] = list
		fmt.Fprintf(&release, " %v %d %d/Packages\n", digest, len(list), i)
	}
	return testkit.Must(indexfile.Parse(testkit.Must(indexformat.Lookup(policy.IndexApt)), []byte(release.String()))), lists
}

func TestReadDistinctReadsEqualListsOnce(t *testing.T) {
	x, lists := indexOf("aa", "bb", "aa")
	open := func(f repoindex.File) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(lists[f.SHA256])), nil
	}
	var got []string
	testkit.Check(t, x.ReadDistinct(open, nil, func(e repoindex.Entry) error {
		got = append(got, e.Name)
		return nil
	}))
	if want := []string{"aa", "bb"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReadDistinctRequiresAListEvenIfAnEqualListMayBeMissing(t *testing.T) {
	x, _ := indexOf("aa", "aa")
	open := func(repoindex.File) (io.ReadCloser, error) { return nil, repoindex.ErrMissing }
	mayMiss := func(name string) bool { return name == "0/Packages" }
	if err := x.ReadDistinct(open, mayMiss, nil); !errors.Is(err, repoindex.ErrMissing) {
		t.Errorf("got %v, want that the second list is missing", err)
	}
}
