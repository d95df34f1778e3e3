package repoindex_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var endings = []string{"", ".gz", ".zst", ".bz2", ".xz", ".lz4", ".lzma"}

func TestEveryFormGivesTheList(t *testing.T) {
	plain := []byte(entry("foo", 1) + entry("bar", 2))
	all := make(repository)
	for _, ending := range endings {
		all[main+ending] = pack(t, ending, plain)
	}
	for _, ending := range endings {
		// Only this form is there, and the rest may be missing.
		one := repository{main + ending: all[main+ending]}
		entries, err := one.read(all.release(), func(name string) bool { return name != main+ending })
		if err != nil || len(entries) != 2 {
			t.Errorf("%q: got %v, %v", ending, entries, err)
		}
	}
	if entries, err := all.read(all.release(), nil); err != nil || len(entries) != 2 {
		t.Errorf("all forms: got %v, %v", entries, err)
	}
}

func TestAnEmptyListMayHaveEmptyFilesAsItsForms(t *testing.T) {
	files := repository{main: nil}
	for _, ending := range endings[1:] {
		files[main+ending] = nil
	}
	if entries, err := files.read(files.release(), nil); err != nil || len(entries) > 0 {
		t.Errorf("got %v, %v", entries, err)
	}
}

// Some clients take a packed form and never see the digest of the plain list.
func TestAFormThatUnpacksToAnotherListIsRefused(t *testing.T) {
	good, evil := []byte(entry("foo", 1)), []byte(entry("bar", 1))
	for _, ending := range endings[1:] {
		for name, other := range map[string][]byte{"other": evil, "longer": append(slices.Clone(good), evil...), "shorter": good[:50], "empty": nil} {
			files := repository{main: good, main + ending: pack(t, ending, other)}
			if _, err := files.read(files.release(), nil); err == nil || !strings.Contains(err.Error(), main+ending) {
				t.Errorf("%s %s: got %v, want an error that names the form", ending, name, err)
			}
		}
	}
}

func TestFilesThatAreNotTheNamedOnesAreRefused(t *testing.T) {
	plain := []byte(entry("foo", 1))
	for _, ending := range endings {
		good := repository{main: plain, main + ending: pack(t, ending, plain)}
		release := good.release512()
		form := good[main+ending]
		for name, served := range map[string][]byte{
			"other byte":    append(slices.Clone(form[:len(form)-1]), form[len(form)-1]^1),
			"trailing byte": append(slices.Clone(form), 0),
			"cut short":     form[:len(form)-1],
			"empty":         nil,
		} {
			files := maps.Clone(good)
			files[main+ending] = served
			if _, err := files.read(release, nil); err == nil {
				t.Errorf("%q: %s was accepted", ending, name)
			}
		}
		size := fmt.Sprintf(" %d "+main+ending+"\n", len(form))
		larger := fmt.Sprintf(" %d "+main+ending+"\n", len(form)+1)
		if _, err := good.read(strings.ReplaceAll(release, size, larger), nil); err == nil {
			t.Errorf("%q: a larger size in Release was accepted", ending)
		}
		// Either digest alone is enough to refuse.
		for _, section := range []string{"SHA256:\n", "SHA512:\n"} {
			head, tail, _ := strings.Cut(release, section)
			if _, err := good.read(head+section+strings.ReplaceAll(tail, " a", " b"), nil); err == nil && strings.Contains(tail, " a") {
				t.Errorf("%q: another digest in %s was accepted", ending, section)
			}
		}
	}
}

func TestMissingListsAreRefusedUnlessTheyMayMiss(t *testing.T) {
	plain := []byte(entry("foo", 1))
	named := repository{main: plain, main + ".gz": pack(t, ".gz", plain), main + ".xz": pack(t, ".xz", plain)}
	release := named.release()
	nothing := func(string) bool { return false }
	anything := func(string) bool { return true }
	for _, test := range []struct {
		name    string
		there   []string
		mayMiss func(string) bool
		entries int
		missing bool
	}{
		{"all", []string{main, main + ".gz", main + ".xz"}, nothing, 1, false},
		{"packed", []string{main + ".gz", main + ".xz"}, nothing, 1, false},
		{"one packed form", []string{main + ".gz"}, nothing, 0, true},
		{"plain", []string{main}, nothing, 0, true},
		{"nothing", nil, nil, 0, true},
		{"nothing, and only packed forms may miss", nil, func(name string) bool { return name != main }, 0, true},
		{"nothing, which may be", nil, anything, 0, false},
		{"one packed form, which may be", []string{main + ".xz"}, anything, 1, false},
	} {
		files := make(repository)
		for _, name := range test.there {
			files[name] = named[name]
		}
		entries, err := files.read(release, test.mayMiss)
		if errors.Is(err, repoindex.ErrMissing) != test.missing || !test.missing && (err != nil || len(entries) != test.entries) {
			t.Errorf("%s: got %d entries, %v", test.name, len(entries), err)
		}
	}
}

// A bomb ends at the size that the Release file names, whatever it would become.
func TestBombsAreNotUnpacked(t *testing.T) {
	zeros := make([]byte, 8<<20)
	for _, ending := range []string{".gz", ".zst"} {
		files := repository{main: []byte(entry("foo", 1)), main + ending: pack(t, ending, zeros)}
		read := 0
		release, err := repoindex.ParseRelease([]byte(files.release()))
		if err != nil {
			t.Fatal(err)
		}
		err = release.Read(func(f repoindex.File) (io.ReadCloser, error) {
			if f.Name == main {
				return nil, repoindex.ErrMissing
			}
			r := bytes.NewReader(files[f.Name])
			return io.NopCloser(iotest.OneByteReader(io.TeeReader(r, counter{&read}))), nil
		}, nil, func(repoindex.Entry) error { return nil })
		if err == nil || !strings.Contains(err.Error(), "more than the") || read > len(files[main+ending])/2 {
			t.Errorf("%s: got %v after %d of %d bytes", ending, err, read, len(files[main+ending]))
		}
	}
}

// A header can ask for gigabytes of memory to unpack a few bytes.
func TestFormsThatNeedTooMuchMemoryAreRefused(t *testing.T) {
	plain := []byte(entry("foo", 1))
	xz := pack(t, ".xz", plain)
	// The header of the first block begins with its length in words, flags, and the
	// filter's id, length and size of the dictionary: 30 stands for 128 MiB.
	const block = 12
	length := int(xz[block]) * 4
	xz[block+4] = 30
	binary.LittleEndian.PutUint32(xz[block+length:], crc32.ChecksumIEEE(xz[block:block+length]))

	// Magic, a descriptor without size of the content, then the size of the window.
	zst := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, 18 << 3}
	zst = append(zst, byte(len(plain)<<3|1), byte(len(plain)>>5), 0) // one last block, as it is
	zst = append(zst, plain...)
	lzma := pack(t, ".lzma", plain)
	binary.LittleEndian.PutUint32(lzma[1:], 128<<20)
	for ending, form := range map[string][]byte{".xz": xz, ".zst": zst, ".lzma": lzma} {
		files := repository{main: plain, main + ending: form}
		if _, err := files.read(files.release(), nil); err == nil || !strings.Contains(err.Error(), main+ending) {
			t.Errorf("%s: got %v, want an error", ending, err)
		}
	}
}

type counter struct{ n *int }

func (c counter) Write(p []byte) (int, error) {
	*c.n += len(p)
	return len(p), nil
}

func TestErrorsOfTheCallerEndTheReading(t *testing.T) {
	files := repository{main: []byte(entry("foo", 1) + entry("bar", 2))}
	release, err := repoindex.ParseRelease([]byte(files.release()))
	if err != nil {
		t.Fatal(err)
	}
	uncovered := errors.New("no decision")
	calls := 0
	err = release.Read(files.open, nil, func(repoindex.Entry) error {
		calls++
		return uncovered
	})
	if !errors.Is(err, uncovered) || calls != 1 || !strings.Contains(err.Error(), "foo") {
		t.Errorf("got %v after %d calls", err, calls)
	}
	broken := func(repoindex.File) (io.ReadCloser, error) { return nil, iotest.ErrTimeout }
	if err := release.Read(broken, func(string) bool { return true }, nil); !errors.Is(err, iotest.ErrTimeout) {
		t.Errorf("got %v, want the error of open", err)
	}
	broken = func(repoindex.File) (io.ReadCloser, error) {
		return io.NopCloser(iotest.ErrReader(iotest.ErrTimeout)), nil
	}
	if err := release.Read(broken, nil, nil); !errors.Is(err, iotest.ErrTimeout) || errors.Is(err, repoindex.ErrMalformed) {
		t.Errorf("got %v, want the error of the reader", err)
	}
}

// memory is a reader that keeps all entries that it has seen.
type memory struct {
	known    map[repoindex.TextID]repoindex.Entry
	recalled int
}

func newMemory() *memory { return &memory{known: map[repoindex.TextID]repoindex.Entry{}} }

func (m *memory) recall(text repoindex.TextID) (repoindex.Entry, bool) {
	e, known := m.known[text]
	if known {
		m.recalled++
	}
	return e, known
}

// wantAsFirstTime reads a list, and requires the entries and the error that a reader without memory gets.
func (m *memory) wantAsFirstTime(t *testing.T, list string) {
	t.Helper()
	files := repository{main: []byte(list)}
	release, err := repoindex.ParseRelease([]byte(files.release()))
	testkit.Check(t, err)
	var got []repoindex.Entry
	err = release.ReadAgain(files.open, nil, m.recall, func(e repoindex.Entry) error {
		text := e.Text
		e.Text = repoindex.TextID{}
		m.known[text] = e
		got = append(got, e)
		return nil
	})
	want, wantErr := readList(list)
	// cmp takes seconds for a long list, so it only describes a failure.
	if !reflect.DeepEqual(want, got) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
		t.Errorf("error %v, want %v; want - got +:\n%s", err, wantErr, cmp.Diff(want, got))
	}
}

func TestNearlyAllEntriesOfALongListAreRecalled(t *testing.T) {
	t.Parallel()
	const entries = 5000
	var list strings.Builder
	for i := range entries {
		list.WriteString(entry(fmt.Sprint("p", i), 1))
	}
	m := newMemory()
	m.wantAsFirstTime(t, list.String())
	m.wantAsFirstTime(t, entry("new", 2)+list.String())
	if m.recalled < entries*99/100 {
		t.Errorf("%d of %d entries were recalled", m.recalled, entries)
	}
}

func FuzzRecallingChangesNeitherEntriesNorErrors(f *testing.F) {
	a, b, c := entry("a", 1), entry("b", 2), entry("c", 3)
	open := strings.TrimSuffix(b, "\n")
	for _, list := range []string{
		generateList(newRandom(1)),
		a + open + "Depends: c\n\n",
		a + open + " more\n\n",
		a + open + "\r\n" + c, // two entries before the first pair of line feeds
		a + open + " \n" + c,
		a + "\n" + b + "\n" + c,
		a + " \n" + b,
		a + b + c + "no field\n",
		entry("b", 9) + b, // one file with two digests
		a + open,
	} {
		f.Add(a+b+c, list)
	}
	f.Fuzz(func(t *testing.T, earlier, later string) {
		m := newMemory()
		for _, list := range []string{earlier, later, later, earlier + later} {
			m.wantAsFirstTime(t, list)
		}
	})
}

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
