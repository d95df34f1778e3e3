package indexfile_test

import (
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

func FuzzDigestsAreThoseThatReadFinds(f *testing.F) {
	sum := attest.SHA256(nil).String()
	f.Add("Package: a\nSHA256: " + sum + "\n\nPackage: b\r\nsha256 :\t" + strings.ToUpper(sum) + " \r\n")
	f.Add("Package: a\nDescription: x\n SHA256: " + sum + "\nSHA256sum: " + sum + "\nSHA256:" + sum)
	f.Fuzz(func(t *testing.T, list string) {
		release := fmt.Appendf(nil, "Date: Thu, 01 Jan 2026 00:00:00 UTC\nSHA256:\n %v %d main/Packages\n", attest.SHA256([]byte(list)), len(list))
		x, err := indexfile.Parse(testkit.Must(indexformat.Lookup(policy.IndexApt)), release)
		testkit.Check(t, err)
		open := func(repoindex.File) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(list)), nil }
		var want []attest.Digest
		refused := x.Read(open, nil, func(e repoindex.Entry) error {
			want = append(want, e.SHA256)
			return nil
		})
		attest.SortDigests(want)
		if got, err := x.Digests(open); refused == nil && (err != nil || !slices.Equal(got, want)) {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	})
}
