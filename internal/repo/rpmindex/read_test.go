package rpmindex_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// recordedPackages returns the packages of testdata, in another order than the lists have.
func recordedPackages() []rpmindex.Lines {
	source := &rpmindex.Package{Name: "greeter", Version: "1.0", Release: "1", Architecture: "src", SHA256: attest.Digest{3}, Size: 1}
	source.Files = []rpmindex.File{{Name: "greeter.spec"}}
	signedByOther := pkgname.RPMPath{Built: source.SHA256, Header: attest.Digest{4}, FileName: "greeter.src.rpm"}
	return []rpmindex.Lines{testkit.Must(hello().Lines(helloPath)), testkit.Must(source.Lines(signedByOther))}
}

func recorded(name string) string { return string(testkit.Must(os.ReadFile("testdata/" + name))) }

func recordedIndex() *repotest.Index {
	lists := [...]string{recorded("primary.xml"), recorded("filelists.xml"), recorded("other.xml")}
	return &repotest.Index{Date: time.Unix(1_700_000_000, 0), Lists: lists}
}

func read(repomd []byte, open func(repoindex.File) (io.ReadCloser, error)) (packages []rpmindex.Lines, err error) {
	r, err := rpmindex.ParseRepomd(repomd)
	if err != nil {
		return nil, err
	}
	err = r.Read(open, func(_ repoindex.Entry, lines rpmindex.Lines) error {
		packages = append(packages, lines)
		return nil
	})
	return packages, err
}

func readIndex(x *repotest.Index) ([]rpmindex.Lines, error) {
	repomd, files := x.Files()
	return read(repomd, repotest.Opener(files))
}

func unpackedLists(packages []rpmindex.Lines) (lists [3]string) {
	for i, list := range testkit.Must(rpmindex.WriteLists(packages)) {
		lists[i] = repotest.Gunzip(list.Content)
	}
	return lists
}

// Signers must read the last signed index after an upgrade, so never record these files again.
func TestTheFormOfTheIndexNeverChanges(t *testing.T) {
	t.Parallel()
	if diff := cmp.Diff(recordedIndex().Lists, unpackedLists(recordedPackages())); diff != "" {
		t.Errorf("the lists differ (-recorded +written):\n%s", diff)
	}
	if packages, err := readIndex(recordedIndex()); len(packages) != 2 {
		t.Errorf("the recorded lists have %d packages, %v", len(packages), err)
	}
	if r, err := rpmindex.ParseRepomd([]byte(recorded("repomd.xml"))); err != nil || r.Keep != "all" {
		t.Errorf("the recorded repomd.xml is %+v, %v", r, err)
	}
}

func TestListsOfAnotherFormAreRefused(t *testing.T) {
	t.Parallel()
	const primary, filelists, other = repotest.Primary, repotest.Filelists, repotest.Other
	lines := strings.SplitAfter(recordedIndex().Lists[primary], "\n")
	for want, change := range map[string]func(*repotest.Index){
		"different numbers of packages":  func(x *repotest.Index) { x.Replace(other, `packages="2"`, `packages="1"`) },
		"more than 250000 packages":      func(x *repotest.Index) { x.Replace(primary, `packages="2"`, `packages="250001"`) },
		"is not in the place":            func(x *repotest.Index) { x.Replace(primary, lines[2]+lines[3], lines[3]+lines[2]) },
		"same name, architecture and":    func(x *repotest.Index) { x.Replace(primary, lines[2], strings.Replace(lines[3], `"1.0~`, `"1.00~`, 1)) },
		"entry 2 of the primary list":    func(x *repotest.Index) { x.Replace(primary, "<name>hello", "<name>&#104;ello") },
		"token too long":                 func(x *repotest.Index) { x.Replace(filelists, "Q&amp;A", strings.Repeat("a", rpmindex.MaxLine)) },
		"unexpected EOF":                 func(x *repotest.Index) { x.Lists[other] += "<package/>" },
		"it is not exactly as reprosign": func(x *repotest.Index) { x.Lists[other] += "<package/>\n" },
		"other data follow": func(x *repotest.Index) {
			x.Pack = func(list string) []byte { return append(repotest.Gzip(list), repotest.Gzip("")...) }
		},
		"another size or digest": func(x *repotest.Index) {
			x.Pack = func(list string) []byte { return repotest.Gzip(strings.Replace(list, "Q&amp;A", "Q&amp;B", 1)) }
		},
	} {
		x := recordedIndex()
		change(x)
		if _, err := readIndex(x); !errors.Is(err, repoindex.ErrMalformed) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAListThatIsTooLargeIsRefusedBeforeItIsRead(t *testing.T) {
	t.Parallel()
	r := testkit.Must(rpmindex.ParseRepomd([]byte(recorded("repomd.xml"))))
	r.Lists[repotest.Other].UnpackedSize = rpmindex.MaxList + 1
	if _, err := rpmindex.ParseRepomd(r.Encode()); err == nil || !strings.Contains(err.Error(), "split the repository") {
		t.Errorf("got %v", err)
	}
}

func TestAFailedDownloadDoesNotCountAsAMalformedList(t *testing.T) {
	t.Parallel()
	repomd, files := recordedIndex().Files()
	_, err := read(repomd, func(f repoindex.File) (io.ReadCloser, error) {
		beginning := bytes.NewReader(files["repodata/"+f.Name][:f.Size/2])
		return io.NopCloser(io.MultiReader(beginning, iotest.ErrReader(os.ErrDeadlineExceeded))), nil
	})
	if !errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, repoindex.ErrMalformed) {
		t.Errorf("got %v", err)
	}
}

func FuzzOnlyListsThatWeWouldWriteAreRead(f *testing.F) {
	for _, lists := range [][3]string{recordedIndex().Lists, unpackedLists(nil)} {
		f.Add(lists[0], lists[1], lists[2])
	}
	f.Fuzz(func(t *testing.T, primary, filelists, other string) {
		x := recordedIndex()
		x.Lists = [...]string{primary, filelists, other}
		packages, err := readIndex(x)
		if err != nil {
			return
		}
		if diff := cmp.Diff(x.Lists, unpackedLists(packages)); diff != "" {
			t.Errorf("the lists differ (-read +written):\n%s", diff)
		}
	})
}

func FuzzOnlyARepomdThatWeWouldWriteIsRead(f *testing.F) {
	f.Add([]byte(recorded("repomd.xml")))
	f.Fuzz(func(t *testing.T, content []byte) {
		r, err := rpmindex.ParseRepomd(content)
		if err == nil && !bytes.Equal(r.Encode(), content) {
			t.Errorf("%q is written as %q", content, r.Encode())
		}
	})
}

func TestTheEntriesOfWrittenListsShowWhetherTheyAreReadable(t *testing.T) {
	t.Parallel()
	distinct := recordedPackages()
	for name, packages := range map[string][]rpmindex.Lines{"none": nil, "distinct": distinct, "one twice": {distinct[0], distinct[1], distinct[0]}} {
		var entries []repoindex.Entry
		for _, lines := range packages {
			entries = append(entries, testkit.Must(lines.Entry()))
		}
		slices.SortFunc(entries, rpmindex.Compare)
		_, want := readIndex(&repotest.Index{Date: time.Unix(1_700_000_000, 0), Lists: unpackedLists(packages)})
		if got := rpmindex.CheckEntries(entries); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: the entries give %v, and the lists give %v", name, got, want)
		}
	}
	if err := rpmindex.CheckEntries(make([]repoindex.Entry, rpmindex.MaxPackages+1)); !strings.Contains(fmt.Sprint(err), "split the repository") {
		t.Errorf("too many packages: %v", err)
	}
}
