package remote_test

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestADownloadOfIndexesHasEmptyStandIns(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		c := h.download()
		wantFiles(t, readFiles(t, c.Dir), files{index: "index 1", oldPackage: ""})
		if got := c.Packages(); !slices.Equal(got, []string{oldPackage}) {
			t.Errorf("the packages are %q", got)
		}
		if !c.IsStandIn(oldPackage) {
			t.Error("the package is no stand-in")
		}

		testkit.Check(t, c.Fetch(t.Context(), oldPackage, oldPackage, index, "pool/unknown.deb"))
		wantFiles(t, readFiles(t, c.Dir), published)
		if c.IsStandIn(oldPackage) {
			t.Error("the fetched package is still a stand-in")
		}
		if got := h.upload(c); got != (remote.Summary{}) {
			t.Errorf("an unchanged copy has caused %+v", got)
		}
	})
}

var (
	oldEvidence = "reprosign/stable/aa/" + strings.Repeat("a", 64) + ".json"
	ownEvidence = "reprosign/stable/00/" + attest.SHA256([]byte(published[index])).String() + ".json"
	oldList     = "main/binary-all/by-hash/SHA256/" + strings.Repeat("b", 64)
	// withHistory is a repository that has had earlier indexes.
	withHistory = published.with(files{
		oldEvidence: "old evidence", ownEvidence: "own evidence", "dists/stable/" + oldList: "old list",
		"dists/stable/main/binary-all/by-hash/SHA256/" + strings.Repeat("c", 64): "own list",
		"dists/stable/replaced-lists.json":                                       `{"` + oldList + `": "2026-01-01T00:00:00Z"}`,
	})
)

func TestADownloadOfIndexesLeavesEarlierListsAndEvidenceOnTheHost(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		h.publish(withHistory)
		c := h.download()
		want := withHistory.with(files{oldPackage: "", oldEvidence: ""})
		delete(want, "dists/stable/"+oldList)
		wantFiles(t, readFiles(t, c.Dir), want)
		if got := h.upload(c); got != (remote.Summary{}) {
			t.Errorf("an unchanged copy has caused %+v", got)
		}

		// The evidence is replaced, and the list expires.
		changes := files{oldEvidence: "new evidence", "dists/stable/replaced-lists.json": "{}"}
		writeFiles(t, c.Dir, changes)
		testkit.Check(t, c.FetchEvidence(t.Context()))
		h.upload(c)
		want = withHistory.with(changes)
		delete(want, "dists/stable/"+oldList)
		wantFiles(t, h.served(), want)
	})
}

// An upload to a bucket replaces the record of earlier lists before it replaces the index.
func TestADownloadOfIndexesHasTheListsOfTheServedIndex(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		torn := withHistory.with(files{"dists/stable/Release": "SHA256:\n " + path.Base(oldList) + " 8 main/binary-all/Packages\n"})
		h.publish(torn)
		wantFiles(t, readFiles(t, h.download().Dir), torn.with(files{oldPackage: "", oldEvidence: ""}))
	})
}

func TestAnUploadOfPagesKeepsWhatItHasNotDownloaded(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		h.publish(withHistory)
		c := testkit.Must(remote.DownloadPages(t.Context(), h.address, t.TempDir()))
		defer c.Close()
		page := files{"install/index.html": "page"}
		writeFiles(t, c.Dir, page)
		h.upload(c)
		wantFiles(t, h.served(), withHistory.with(page))
	})
}

func TestAStandInIsNeverUploaded(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		// Without the marker, a bucket gets all other files again.
		if !h.address.IsBranch() {
			h.change("rm " + marker)
		}
		c := h.download()
		writeFiles(t, c.Dir, files{index: "index 2", oldPackage: "\x00\x00\x00"})
		h.upload(c)
		wantFiles(t, h.served(), published.with(files{index: "index 2"}))
	})
}

func TestAMovedStandInIsRefused(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		c := h.download()
		testkit.Check(t, os.Rename(filepath.Join(c.Dir, oldPackage), filepath.Join(c.Dir, newPackage)))
		_, err := c.Upload(t.Context())
		wantError(t, err, "refusing to upload "+newPackage)
		wantFiles(t, h.served(), published)
	})
}

func TestAnotherProcessCannotUploadStandIns(t *testing.T) {
	t.Parallel()
	c := emptyBranch(t).fill().download()
	_, err := remote.Open(emptyBucket(t).address, c.Dir)
	wantError(t, err, "has only stand-ins")
}

func TestDeletingAStandInDeletesTheHostsFile(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		c := h.download()
		testkit.Check(t, os.Remove(filepath.Join(c.Dir, oldPackage)))
		h.upload(c)
		wantFiles(t, h.served(), files{index: "index 1"})
	})
}

func TestAFailedFetchDeletesNothing(t *testing.T) {
	t.Parallel()
	h := emptyBranch(t).fill()
	c := h.download()
	h.shell("mv objects away")
	wantError(t, c.Fetch(t.Context(), oldPackage), "cannot read")
	h.shell("mv away objects")
	h.upload(c)
	wantFiles(t, h.served(), published)
}

func TestPackagesAreUploadedAheadWithOnlyTheirSignatures(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		c := h.download()
		writeFiles(t, c.Dir, files{index: "index 2", newPackage + ".sig": "signature", "pool/unlisted.deb": "unlisted"})
		sent, err := h.addPackages(c, files{newPackage: "new package"})
		testkit.Check(t, err)
		if sent != 1 {
			t.Errorf("sent %d packages, want 1", sent)
		}
		wantFiles(t, h.served(), published.with(files{newPackage: "new package", newPackage + ".sig": "signature"}))
	})
}

func TestAPackageWithAWrongDigestIsRefused(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		c := h.download()
		packages := files{newPackage: "new package", "pool/good.deb": "good"}
		writeFiles(t, c.Dir, packages.with(files{newPackage: "damaged"}))
		_, err := c.UploadPackages(t.Context(), packages.digests())
		wantError(t, err, newPackage, "but the index lists")
		wantFiles(t, h.served(), published)
	})
}

func TestAFetchedPackageCanBeReplaced(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		h.publish(files{oldPackage: "other content"})
		wantFiles(t, h.served(), published.with(files{oldPackage: "other content"}))
	})
}

func TestAPackageOfAnotherJobIsNotReplaced(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		different, same := h.download(), h.download()
		theirs := files{newPackage: "theirs", "pool/other.deb": "other"}
		h.publish(theirs)

		_, err := h.addPackages(different, files{newPackage: "ours"})
		wantChanged(t, err)

		sent, err := h.addPackages(same, files{newPackage: "theirs"})
		testkit.Check(t, err)
		if sent != 0 {
			t.Errorf("sent %d packages that the host had", sent)
		}
		writeFiles(t, same.Dir, files{index: "index 2"})
		h.upload(same)
		wantFiles(t, h.served(), published.with(theirs).with(files{index: "index 2"}))
	})
}

func TestTwoWritersKeepEachOthersPackagesButOnlyOneIndexWins(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		first, second := h.download(), h.download()
		testkit.Must(h.addPackages(first, files{"pool/first.deb": "first"}))
		testkit.Must(h.addPackages(second, files{"pool/second.deb": "second"}))
		writeFiles(t, first.Dir, files{index: "first index"})
		writeFiles(t, second.Dir, files{index: "second index"})
		h.upload(first)
		_, err := second.Upload(t.Context())
		wantChanged(t, err)
		wantFiles(t, h.served(), published.with(files{index: "first index", "pool/first.deb": "first", "pool/second.deb": "second"}))
	})
}

func TestAHostThatWasWipedGetsNoIndex(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		c := h.download()
		h.change("rm -r dists pool")
		writeFiles(t, c.Dir, files{index: "index 2"})
		_, err := c.Upload(t.Context())
		wantChanged(t, err)
		wantChanged(t, c.Fetch(t.Context(), oldPackage))
	})
}

func TestCheckingTheRightToWriteChangesNoFile(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		c := h.download()
		h.change("echo page >index.html")
		testkit.Check(t, c.CheckWritable(t.Context()))
		wantFiles(t, h.served(), published.with(files{"index.html": "page\n"}))
	})
}

func TestAFullDownloadIsUploadedByAnotherProcess(t *testing.T) {
	onBothHosts(t, func(t *testing.T, h *testHost) {
		dir := filepath.Join(t.TempDir(), "new:copy")
		testkit.Check(t, testkit.Must(remote.Download(t.Context(), h.address, dir)).Close())
		wantFiles(t, readFiles(t, dir), published)

		more := files{index: "index 2", newPackage: "new package", `a "quoted\ näme`: "text\r\n"}
		writeFiles(t, dir, more.with(files{".hidden/working-file": ""}))
		testkit.Check(t, os.Symlink("stable", filepath.Join(dir, "dists/link")))
		c := testkit.Must(remote.Open(h.address, dir))
		defer c.Close()
		testkit.Must(c.Upload(t.Context()))
		wantFiles(t, h.served(), published.with(more).with(files{"dists/link/InRelease": "index 2"}))
	})
}

func TestAMissingToolIsNamed(t *testing.T) {
	hosts := map[string]*testHost{"rclone": emptyBucket(t), "git": emptyBranch(t)}
	t.Setenv("PATH", t.TempDir())
	for tool, h := range hosts {
		_, err := remote.Download(t.Context(), h.address, t.TempDir())
		wantError(t, err, tool+" is not in PATH", "install "+tool)
	}
}
