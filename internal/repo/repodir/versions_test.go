package repodir_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// openKeeping opens a repository for apt, and sets the number of versions that it lists.
func openKeeping(t *testing.T, dir, keep string) *repodir.Repository {
	t.Helper()
	r, err := repodir.Open(dir, policy.IndexApt, "stable")
	testkit.Check(t, err)
	r.SetField(testkit.Must(repodir.ParseKeep(keep)))
	return r
}

func (a *apt) wantVersions(t *testing.T, name string, want ...string) {
	t.Helper()
	a.offers(t)
	out, err := run(t, a.dir, "apt-cache", "--config-file", "apt.conf", "madison", name)
	testkit.Check(t, err)
	var got []string
	for line := range strings.Lines(out) {
		got = append(got, strings.TrimSpace(strings.Split(line, "|")[1]))
	}
	if !slices.Equal(got, want) {
		t.Fatalf("apt knows the versions %q of %s, want %q", got, name, want)
	}
}

func TestTheIndexListsTheNewestVersionsAndRemembersTheirNumber(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	client := newApt(t, s, serve(t, dir).URL)
	oldest := deb(t, "hello", "1.9", "amd64")
	changeOpened(t, openKeeping(t, dir, "2"), s, []string{deb(t, "hello", "1.10", "amd64"), oldest})
	client.wantVersions(t, "hello", "1.10", "1.9")

	change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", "1:0.1", "all")})
	client.wantVersions(t, "hello", "1:0.1", "1.10")
	if !osfile.Exists(filepath.Join(dir, "pool/stable", filepath.Base(oldest))) {
		t.Error("a client with the previous index cannot download the version that has left")
	}

	changeOpened(t, openKeeping(t, dir, "all"), s, []string{oldest, deb(t, "hello", "1.9.1", "amd64")})
	client.wantVersions(t, "hello", "1:0.1", "1.10", "1.9.1", "1.9")

	change(t, dir, policy.IndexApt, s, nil, "hello_1.10_amd64.deb")
	client.wantVersions(t, "hello", "1:0.1", "1.9.1", "1.9")

	changeOpened(t, openKeeping(t, dir, "1"), s, nil)
	client.wantVersions(t, "hello", "1:0.1")
}

func TestAPackageForAllStaysWhileItIsAmongTheNewestOnSomeArchitecture(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	arm := newAptFor(t, s, serve(t, dir).URL, "arm64")
	changeOpened(t, openKeeping(t, dir, "2"), s, []string{
		deb(t, "hello", "1", "arm64"), deb(t, "hello", "2", "all"), deb(t, "hello", "3", "amd64"), deb(t, "hello", "4", "amd64"),
	})
	arm.wantVersions(t, "hello", "2", "1")

	changeOpened(t, openKeeping(t, dir, "1"), s, []string{deb(t, "hello", "5", "amd64")})
	arm.wantVersions(t, "hello", "2")
}

func TestByDefaultNoArchitectureLosesItsVersionToAFileForAnother(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	url := serve(t, dir).URL
	amd, arm := newAptFor(t, s, url, "amd64"), newAptFor(t, s, url, "arm64")
	add := func(version, architecture string) {
		change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", version, architecture)})
	}
	add("2", "all")
	add("4", "amd64")
	add("1", "arm64") // No machine would choose this file.
	arm.wantVersions(t, "hello", "2")

	add("3", "all")
	amd.wantVersions(t, "hello", "4", "3")

	add("5", "all")
	amd.wantVersions(t, "hello", "5")
}

func TestFilesForTwoArchitecturesCanBeAddedBelowAFileForAllThatIsRemoved(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", "2", "all")})
	change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", "1", "amd64"), deb(t, "hello", "1", "arm64")}, "hello_2_all.deb")
	newAptFor(t, s, serve(t, dir).URL, "amd64").wantVersions(t, "hello", "1")
}

func TestANewRepositoryWithOneArchitectureWouldLackThePackageForAll(t *testing.T) {
	t.Parallel()
	listed := []repoindex.Entry{{Name: "hello", Version: "1", Architecture: "all", File: "pool/stable/hello_1_all.deb"}}
	left := testkit.Must(repodir.NotReplacedBy(policy.IndexApt, listed, nil, []repodir.Package{testkit.Must(repodir.ReadPackage(policy.IndexApt, "stable", deb(t, "hello", "2", "amd64")))}))
	if !slices.Equal(left, listed) {
		t.Errorf("it would lack %v", left)
	}
}

func TestAnExchangeChangesOnlyTheNamedFilesAndCanBeRepeated(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", "5", "all"), deb(t, "hello", "6", "amd64")})
	returning := []string{deb(t, "hello", "1", "arm64"), deb(t, "hello", "2", "all")}
	exchange := func() (index string) {
		r := testkit.Must(repodir.Open(dir, policy.IndexApt, "stable"))
		defer r.Close()
		testkit.Check(t, r.Exchange([]string{"hello_5_all.deb"}, returning))
		index = testkit.Must(r.Write(r.NextDate(time.Now()), 0))
		if index != "" {
			s.sign(t, index)
		}
		testkit.Check(t, r.Publish())
		return index
	}
	exchange()
	if index := exchange(); index != "" {
		t.Errorf("the repetition wrote %s", index)
	}
	url := serve(t, dir).URL
	newAptFor(t, s, url, "amd64").wantVersions(t, "hello", "6", "2")
	newAptFor(t, s, url, "arm64").wantVersions(t, "hello", "2", "1")
	if osfile.Exists(filepath.Join(dir, "pool/stable/hello_5_all.deb")) {
		t.Error("the removed file is not deleted")
	}
}

func TestAPackageFileHasTheEntryThatTheSignerReads(t *testing.T) {
	t.Parallel()
	file := deb(t, "hello", "1:2", "amd64")
	index := change(t, t.TempDir(), policy.IndexApt, newSigner(t), []string{file})
	open := func(f repoindex.File) (io.ReadCloser, error) {
		return os.Open(filepath.Join(filepath.Dir(index), f.Name))
	}
	var want repoindex.Entry
	testkit.Check(t, testkit.Must(repoindex.ParseRelease(read(t, index))).Read(open, nil, func(e repoindex.Entry) error {
		want = e
		return nil
	}))
	if got := testkit.Must(repodir.ReadPackage(policy.IndexApt, "stable", file)).Entry; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// An earlier version of the program drops the field, but not the versions.
func TestWithoutTheSettingOtherPackagesKeepTheirVersions(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	changeOpened(t, openKeeping(t, dir, "2"), s, []string{deb(t, "hello", "1", "all"), deb(t, "hello", "2", "all")})
	release := filepath.Join(dir, "dists/stable/Release")
	write(t, release, strings.Replace(string(read(t, release)), "X-Reprosign-Keep: 2\n", "", 1))
	change(t, dir, policy.IndexApt, s, []string{deb(t, "world", "1", "all")})
	newApt(t, s, serve(t, dir).URL).wantVersions(t, "hello", "2", "1")
}

func TestARemovalMakesRoomForAVersionThatWouldLeave(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	second := deb(t, "hello", "2", "all")
	changeOpened(t, openKeeping(t, dir, "2"), s, []string{deb(t, "hello", "1", "all"), second})
	change(t, dir, policy.IndexApt, s, []string{deb(t, "hello", "3", "all")}, second)
	newApt(t, s, serve(t, dir).URL).wantVersions(t, "hello", "3", "1")
}

func TestEachArchitectureCountsItsOwnVersions(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	url := serve(t, dir).URL
	changeOpened(t, openKeeping(t, dir, "2"), s, []string{
		deb(t, "hello", "1", "arm64"), deb(t, "hello", "1", "amd64"), deb(t, "hello", "2", "amd64"), deb(t, "hello", "3", "amd64"),
	})
	newApt(t, s, url).wantVersions(t, "hello", "3", "2")
	newAptFor(t, s, url, "arm64").wantVersions(t, "hello", "1")
}

func TestAFileThatIsTooOldIsNamedAndChangesNothing(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	changeOpened(t, openKeeping(t, dir, "2"), s, []string{deb(t, "hello", "2", "all"), deb(t, "hello", "3", "all")})
	old := deb(t, "hello", "1", "all")
	write(t, old+".sig", "a signature")
	r := openKeeping(t, dir, "2")
	testkit.Check(t, r.Add(old))
	if got := r.DropOldVersions(); !slices.Equal(got, []string{"hello_1_all.deb"}) {
		t.Errorf("%q are passed over, want version 1", got)
	}
	if index := changeOpened(t, r, s, nil); index != "" {
		t.Errorf("the same packages gave a new index: %s", index)
	}
	if stored := testkit.Must(filepath.Glob(filepath.Join(dir, "pool/stable/hello_1_*"))); stored != nil {
		t.Errorf("the pool has %q", stored)
	}
}

func TestTwoVersionsInOneRunNeedTheFlagThatTheRefusalNames(t *testing.T) {
	t.Parallel()
	r := openKeeping(t, t.TempDir(), "1")
	defer r.Close()
	testkit.Check(t, r.Add(deb(t, "hello", "1", "all")))
	second := deb(t, "hello", "2", "all")
	if advice := fmt.Sprint(failure.Advice(r.Add(second))); !strings.Contains(advice, "--keep all") {
		t.Errorf("the advice is %s", advice)
	}
	r.SetField(testkit.Must(repodir.ParseKeep("all")))
	testkit.Check(t, r.Add(second))
}

// A file name has no epoch, so both versions would be served from one file.
func TestAVersionThatDiffersOnlyInItsEpochCannotTakeAListedFileName(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	changeOpened(t, openKeeping(t, dir, "all"), s, []string{deb(t, "hello", "1", "all")})
	testkit.Check(t, os.Remove(filepath.Join(dir, "pool/stable/hello_1_all.deb")))
	r := openKeeping(t, dir, "all")
	defer r.Close()
	if err := r.Add(deb(t, "hello", "1:1", "all")); !strings.Contains(fmt.Sprint(err), "with other content") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestOnlyAPositiveNumberOrAllCanBeKept(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"0", "-1", "1.5", "five", "5\nSuite: other", "99999999999999999999"} {
		if _, err := repodir.ParseKeep(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestTheListedVersionsDoNotDependOnTheOrderOfTheRuns(t *testing.T) {
	t.Parallel()
	s := newSigner(t)
	var files []string
	for _, version := range []string{"1.0~rc1", "1.0", "1.9", "1.10", "1:0.5"} {
		files = append(files, deb(t, "hello", version, "amd64"))
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 4 {
		dir := t.TempDir()
		random.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
		for run := range slices.Chunk(files, 1+random.IntN(3)) {
			changeOpened(t, openKeeping(t, dir, "3"), s, run)
		}
		newApt(t, s, serve(t, dir).URL).wantVersions(t, "hello", "1:0.5", "1.10", "1.9")
	}
}
