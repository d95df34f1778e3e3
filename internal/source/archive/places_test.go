package archive_test

import (
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/archive"
)

func TestARemovedFileIsLookedForInTheSnapshots(t *testing.T) {
	t.Parallel()
	const mirror, old = "https://mirror.example.org", "https://old.example.org"
	seen := time.Date(2026, 2, 1, 0, 30, 0, 0, time.FixedZone("", 3600))
	for name, test := range map[string]struct {
		format          policy.IndexFormat
		snapshots, file string
		seen            time.Time
		want            []string // after the mirror
	}{
		"no snapshots": {policy.IndexApt, "", "pool/a.deb", seen, nil},
		"no time":      {policy.IndexApt, old, "pool/a.deb", time.Time{}, nil},
		"apt": {policy.IndexApt, old, "pool/a.deb", seen, []string{
			old + "/20260131T233000Z/pool/a.deb", old + "/20260201T053000Z/pool/a.deb",
			old + "/20260201T233000Z/pool/a.deb", old + "/20260204T233000Z/pool/a.deb",
		}},
		"pacman": {policy.IndexPacman, old, "a-b-1-1-any.pkg.tar.zst", seen, []string{
			old + "/packages/a/a-b/a-b-1-1-any.pkg.tar.zst", old + "/repos/2026/01/31/core/os/x86_64/a-b-1-1-any.pkg.tar.zst",
			old + "/20260131T233000Z/a-b-1-1-any.pkg.tar.zst",
		}},
		"pacman without a time": {policy.IndexPacman, old + "/repos", "a-1-1-any.pkg.tar.zst", time.Time{}, []string{old + "/packages/a/a/a-1-1-any.pkg.tar.zst"}},
	} {
		a := policy.Archive{Format: test.format, Release: "core", URLs: []string{mirror}, Snapshots: test.snapshots}
		want := append([]string{mirror + "/" + test.file}, test.want...)
		if got := archive.Places(a, "x86_64", test.file, test.seen); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestOnlySourcesOfAnArchiveGetItsSnapshots(t *testing.T) {
	t.Parallel()
	const mirror, old = "https://example.org/debian", "https://old.example.org"
	archives := []policy.Archive{{Format: policy.IndexApt, URLs: []string{mirror}, Snapshots: old}}
	for from, inArchive := range map[string]bool{
		mirror + "/pool/a.dsc":               true,
		old + "/20200101T000000Z/pool/a.dsc": true,
		mirror + "-security/pool/a.dsc":      false,
		mirror + "/%2e%2e/pool/a.dsc":        false,
	} {
		got := archive.WithSnapshots([]attest.Source{{URLs: []string{from}}}, archives, "amd64", time.Unix(0, 0))[0].URLs
		if got[0] != from || (len(got) > 1) != inArchive || slices.Contains(got, old+"/19700101T000000Z/pool/a.dsc") != inArchive {
			t.Errorf("%s: got %q", from, got)
		}
	}
}
