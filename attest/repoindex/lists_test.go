package repoindex_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/reprosign/reprosign/attest/repoindex"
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
