package repoindex_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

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
