package repoindex_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// withLists returns a repository with the lists a/Packages, b/Packages and so on, each in two forms.
func withLists(t *testing.T, texts ...string) repository {
	t.Helper()
	files := repository{}
	for i, text := range texts {
		name := fmt.Sprintf("%c/Packages", 'a'+i)
		files[name] = []byte(text)
		files[name+".gz"] = pack(t, ".gz", []byte(text))
	}
	return files
}

// readAgain is [repository.read] with ReadAgain. It also returns the files that were opened.
func (r repository) readAgain(t *testing.T, release string, mayMiss func(string) bool) (entries []repoindex.Entry, opened []string, err error) {
	t.Helper()
	open := func(f repoindex.File) (io.ReadCloser, error) {
		opened = append(opened, f.Name)
		return r.open(f)
	}
	err = testkit.Must(repoindex.ParseRelease([]byte(release))).ReadAgain(open, mayMiss, newMemory().recall, func(e repoindex.Entry) error {
		e.Text = repoindex.TextID{}
		entries = append(entries, e)
		return nil
	})
	return entries, opened, err
}

func TestARepeatedListGivesItsEntriesWithoutBeingOpened(t *testing.T) {
	t.Parallel()
	one, two := entry("a", 1)+entry("b", 2), entry("c", 3)
	files := withLists(t, one, one, one, two, two, one)
	got, opened, err := files.readAgain(t, files.release(), nil)
	testkit.Check(t, err)
	if diff := cmp.Diff(testkit.Must(files.read(files.release(), nil)), got); diff != "" {
		t.Errorf("want - got +:\n%s", diff)
	}
	if want := "a/Packages a/Packages.gz d/Packages d/Packages.gz f/Packages f/Packages.gz"; strings.Join(opened, " ") != want {
		t.Errorf("%q were opened, want %s", opened, want)
	}
}

func TestAnEqualListDoesNotHideAnotherCompressedForm(t *testing.T) {
	t.Parallel()
	honest, planted := entry("a", 1), entry("b", 2)
	for name, change := range map[string]func(repository){
		"another content": func(r repository) { r["b/Packages.gz"] = pack(t, ".gz", []byte(planted)) },
		"a further form":  func(r repository) { r["b/Packages.xz"] = []byte(planted) },
		"another ending": func(r repository) {
			r["b/Packages.xz"] = r["b/Packages.gz"]
			delete(r, "b/Packages.gz")
		},
	} {
		files := withLists(t, honest, honest)
		change(files)
		if _, _, err := files.readAgain(t, files.release(), nil); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

func TestAnEqualListDoesNotHideAnotherSHA512(t *testing.T) {
	t.Parallel()
	files := withLists(t, entry("a", 1), entry("a", 1))
	other := withLists(t, entry("a", 1), entry("b", 2))
	other["b/Packages.gz"] = files["b/Packages.gz"]
	release := files.release() + strings.TrimPrefix(other.release512(), other.release())
	testkit.Must(repoindex.ParseRelease([]byte(release)))
	if _, _, err := files.readAgain(t, release, nil); err == nil {
		t.Error("the second list is accepted")
	}
}

func TestAListThatMayBeMissingDoesNotVouchForAnEqualList(t *testing.T) {
	t.Parallel()
	files := withLists(t, entry("a", 1), entry("a", 1))
	release := files.release()
	delete(files, "a/Packages.gz")
	delete(files, "b/Packages.gz")
	_, _, err := files.readAgain(t, release, func(name string) bool { return name == "a/Packages.gz" })
	if !errors.Is(err, repoindex.ErrMissing) {
		t.Errorf("got %v, want that b/Packages.gz is missing", err)
	}
}

func TestTheEntriesOfRepeatedListsCountTowardsTheLimit(t *testing.T) {
	t.Parallel()
	list := []byte(strings.Repeat("Package: a\nSHA256: "+strings.Repeat("1", 64)+"\n\n", 1<<14))
	files := repository{}
	for i := range 1<<7 + 1 {
		files[fmt.Sprintf("%03d/Packages", i)] = list
	}
	release := testkit.Must(repoindex.ParseRelease([]byte(files.release())))
	err := release.ReadAgain(files.open, nil, newMemory().recall, func(repoindex.Entry) error { return nil })
	if err == nil || !strings.Contains(err.Error(), "2097152 entries") {
		t.Errorf("got %v, want the limit of entries", err)
	}
}
