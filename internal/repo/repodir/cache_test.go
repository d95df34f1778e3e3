package repodir

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"
	"unsafe"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// addressOf tells a string from an equal string that another parse has allocated.
func addressOf(s string) *byte { return unsafe.StringData(s) } //nolint:gosec // The pointer is only compared.

// signedRPM returns the path of a new package.
func signedRPM(t *testing.T, version string) string {
	t.Helper()
	built, _ := rpmtest.Build(t, "hello", version)
	file := filepath.Join(t.TempDir(), "hello.rpm")
	testkit.Check(t, os.WriteFile(file, repotest.SignAsOther(t, built), 0o600))
	return file
}

// publishFiles adds files to the repository in dir, and returns the closed repository.
func publishFiles(t *testing.T, dir string, kind policy.IndexFormat, files ...string) *Repository {
	t.Helper()
	r := testkit.Must(Open(dir, kind, Repodata))
	r.SetField(testkit.Must(ParseKeep("all")))
	for _, file := range files {
		testkit.Check(t, r.Add(file))
	}
	testkit.Must(r.Write(r.NextDate(time.Now()), time.Hour))
	testkit.Check(t, r.Publish(), r.Close())
	return r
}

// parseCurrent returns the published index of r, and a function that opens its lists.
func parseCurrent(r *Repository) (*indexfile.Index, OpenList) {
	x := testkit.Must(indexfile.Parse(r.format, testkit.Must(os.ReadFile(r.Current()))))
	return x, func(f repoindex.File) (io.ReadCloser, error) { return os.Open(r.inIndexes(currentLink, f.Name)) }
}

func forFormatsWithLists(t *testing.T, test func(t *testing.T, kind policy.IndexFormat, files []string)) {
	t.Helper()
	t.Run("apt", func(t *testing.T) {
		test(t, policy.IndexApt, []string{"../../../attest/packaging/testdata/plain.deb"})
	})
	t.Run("rpm", func(t *testing.T) {
		test(t, policy.IndexRPM, []string{signedRPM(t, "1.0"), signedRPM(t, "1.0^1"), signedRPM(t, "1.0.1"), signedRPM(t, "1.0a")})
	})
}

func TestAPublicationParsesEachListedRPMOnce(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	publishFiles(t, dir, policy.IndexRPM, signedRPM(t, "1.0"), signedRPM(t, "1.1"))

	r := testkit.Must(Open(dir, policy.IndexRPM, Repodata))
	before := testkit.Must(r.Packages())
	testkit.Check(t, r.Add(signedRPM(t, "1.2")))
	testkit.Must(r.Write(r.NextDate(time.Now()), time.Hour))
	testkit.Check(t, r.Publish(), r.Close())
	written, _ := parseCurrent(r)
	cached, _ := r.CachedEntries(written)

	// Each parse allocates the name of the file anew, so the addresses count the parses.
	parses := map[*byte]bool{}
	for _, e := range slices.Concat(before, cached, testkit.Must(r.Packages())) {
		parses[addressOf(e.File)] = true
	}
	if len(parses) != 3 {
		t.Errorf("3 packages were parsed %d times", len(parses))
	}
}

func TestPublishDoesNotParseTheWrittenListsAgain(t *testing.T) {
	t.Parallel()
	forFormatsWithLists(t, func(t *testing.T, kind policy.IndexFormat, files []string) {
		r := testkit.Must(Open(t.TempDir(), kind, Repodata))
		testkit.Check(t, r.Add(files[0]))
		added := addressOf(r.packages[0].text)
		testkit.Must(r.Write(time.Now(), 0))
		testkit.Check(t, r.Publish(), r.Close())
		if addressOf(r.packages[0].text) != added {
			t.Error("the entry was read again")
		}
	})
}

func TestACachedIndexEqualsTheIndexOnDisk(t *testing.T) {
	t.Parallel()
	forFormatsWithLists(t, func(t *testing.T, kind policy.IndexFormat, files []string) {
		dir := t.TempDir()
		cached := publishFiles(t, dir, kind, files...)
		read := testkit.Must(Open(dir, kind, Repodata))
		testkit.Check(t, read.Close())
		if !reflect.DeepEqual(cached.packages, read.packages) {
			t.Errorf("got packages %+v, want %+v", cached.packages, read.packages)
		}
		if !cached.date.Equal(read.date) {
			t.Errorf("got date %v, want %v", cached.date, read.date)
		}
		if !cached.until.Equal(read.until) {
			t.Errorf("valid until %v, want %v", cached.until, read.until)
		}
	})
}

func TestCachedEntriesHaveTheOrderOfTheLists(t *testing.T) {
	t.Parallel()
	// Debian's order of these versions differs from rpm's.
	r := publishFiles(t, t.TempDir(), policy.IndexRPM, signedRPM(t, "1.0"), signedRPM(t, "1.a"), signedRPM(t, "1.1"))
	x, open := parseCurrent(r)
	var want []repoindex.Entry
	testkit.Check(t, x.Read(open, nil, func(e repoindex.Entry) error {
		want = append(want, e)
		return nil
	}))
	if got, _ := r.CachedEntries(x); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestADamagedListIsFoundAlthoughItsIndexIsCached(t *testing.T) {
	t.Parallel()
	forFormatsWithLists(t, func(t *testing.T, kind policy.IndexFormat, files []string) {
		dir := t.TempDir()
		r := publishFiles(t, dir, kind, files...)
		x, _ := parseCurrent(r)
		testkit.Check(t, os.WriteFile(r.inIndexes(currentLink, x.Lists[0].Name), []byte("damaged"), 0o600))
		if err := r.Discard(); !errors.Is(err, ErrDamaged) {
			t.Errorf("got %v, want ErrDamaged", err)
		}
	})
}

func TestAListThatIsCutOffIsNotTakenForAnEmptyOne(t *testing.T) {
	t.Parallel()
	forFormatsWithLists(t, func(t *testing.T, kind policy.IndexFormat, files []string) {
		r := publishFiles(t, t.TempDir(), kind, files...)
		x, _ := parseCurrent(r)
		for _, list := range x.Lists {
			testkit.Check(t, os.Truncate(r.inIndexes(currentLink, list.Name), 0))
		}
		if err := r.Discard(); !errors.Is(err, ErrDamaged) {
			t.Errorf("got %v, want ErrDamaged", err)
		}
	})
}
