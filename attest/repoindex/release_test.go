package repoindex_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/repoindex"
)

func TestReleaseSaysWhatTheRepositoryIs(t *testing.T) {
	text := "Origin: Debian\nLabel: Debian-Security\nSuite: oldstable-security\nCodename: bookworm\nDate: Sat, 09 May 2026 10:54:28 +0000\n" +
		"Valid-Until: Sat, 16 May 2026 10:54:28 UTC\nArchitectures: all amd64\nComponents: main updates/contrib\nDescription: x\nAcquire-By-Hash: yes\nNo-Support-for-Architecture-all: Packages\nMD5Sum:\n 00 7 main/i18n/Translation-de.xz\n" +
		"SHA256:\n " + strings.Repeat("0", 63) + "1       7 main/i18n/Translation-de.xz\n"
	got, err := repoindex.ParseRelease([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	want := &repoindex.Release{
		Origin: "Debian", Label: "Debian-Security", Suite: "oldstable-security", Codename: "bookworm",
		Date:          time.Date(2026, 5, 9, 10, 54, 28, 0, time.UTC),
		ValidUntil:    time.Date(2026, 5, 16, 10, 54, 28, 0, time.UTC),
		Architectures: []string{"all", "amd64"}, Components: []string{"main", "updates/contrib"},
		ByHash: true, AllInEveryList: true,
		Files: []repoindex.File{{Name: "main/i18n/Translation-de.xz", Size: 7, SHA256: [32]byte{31: 1}}},
	}
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("got - want +:\n%s", diff)
	}
}

func TestHarmlessSpellingsOfAReleaseSayTheSame(t *testing.T) {
	good := repository{main: []byte(entry("foo", 1))}.release()
	want, err := repoindex.ParseRelease([]byte(good))
	if err != nil {
		t.Fatal(err)
	}
	_, line, _ := strings.Cut(good, "SHA256:\n")
	for name, text := range map[string]string{
		"blanks at line ends":       strings.ReplaceAll(good, "\n", " \t\n"),
		"line ends of Windows":      strings.ReplaceAll(good, "\n", "\r\n"),
		"blanks around the colon":   edited(t, good, "Suite: ", "Suite \t:  "),
		"no blank":                  edited(t, good, "Suite: ", "Suite:"),
		"empty values":              "Label: \nDescription:\nValid-Until: \nSHA512:\n" + good,
		"other case":                strings.NewReplacer("Suite", "SUITE", "SHA256", "sha256", "Date", "date").Replace(good),
		"empty line before":         "\n" + good,
		"empty lines after":         good + " \n\n \n\n",
		"no last line feed":         strings.TrimSuffix(good, "\n"),
		"tabs between words":        edited(t, good, " "+main, "\t"+main),
		"file beside the section":   edited(t, good, "SHA256:\n", "SHA256:"),
		"the same line twice":       good + line,
		"odd path of another file":  good + edited(t, line, main, "../%2f/.disk"),
		"another file only in SHA1": good + "SHA1:\n 00 1 Contents\n",
	} {
		got, err := repoindex.ParseRelease([]byte(text))
		if diff := cmp.Diff(got, want); err != nil || diff != "" {
			t.Errorf("%s: %v, got - want +:\n%s", name, err, diff)
		}
	}
}

// apt-ftparchive names every file that begins with "Packages.".
func TestFilesThatNoClientReadsAreNoLists(t *testing.T) {
	files := repository{main: []byte(entry("foo", 1)), main + ".old": []byte("junk"), "x/Packages.gz.new": []byte("junk")}
	if entries, err := files.read(files.release(), nil); err != nil || len(entries) != 1 {
		t.Errorf("got %v, %v", entries, err)
	}
}

// timesThatAptReads are spellings of a time, with the time in RFC 3339.
var timesThatAptReads = map[string]string{
	"Fri, 1 Jan 2021 03:04:05 UTC":    "2021-01-01T03:04:05Z", // aptly
	"Fri,  1 Jan 2021 03:04:05 +0000": "2021-01-01T03:04:05Z",
	"Fri, 01 Jan 2021 03:04:05 -0000": "2021-01-01T03:04:05Z",
	"Fri, 01 Jan 2021 03:04:05 GMT":   "2021-01-01T03:04:05Z",
	"fri,\t01 JANUARY 2021 3:4:5 Z":   "2021-01-01T03:04:05Z",
	"Mon, 01 Jan 2021 03:04:05.9 0":   "2021-01-01T03:04:05Z",
	"Thu, 31 Dec 2020 23:59:60 UTC":   "2021-01-01T00:00:00Z",
	"Wed, 01 Sept 2021 03:04:05 UTC":  "2021-09-01T03:04:05Z",
	"Fri Jan  1 03:04:05 2021":        "2021-01-01T03:04:05Z",
	"Sunday, 06-Nov-94 08:49:37 GMT":  "1994-11-06T08:49:37Z",
	"Friday, 01-Jan-121 03:04:05 +00": "2021-01-01T03:04:05Z",
}

func TestTimesAreReadInEveryFormThatAptReads(t *testing.T) {
	for text, want := range timesThatAptReads {
		r, err := repoindex.ParseRelease([]byte("Date: " + text + "\nValid-Until: " + text + "\n"))
		if err != nil {
			t.Errorf("%q: %v", text, err)
		} else if r.Date.Format(time.RFC3339) != want || !r.ValidUntil.Equal(r.Date) {
			t.Errorf("%q: got %v and %v, want %s", text, r.Date, r.ValidUntil, want)
		}
	}
}

func TestAptAdds1900ToAYearOfTwoDigits(t *testing.T) {
	if r, err := repoindex.ParseRelease([]byte("Date: Friday, 01-Jan-27 03:04:05 UTC\n")); err != nil || r.Date.Year() != 1927 {
		t.Errorf("got %v, %v", r, err)
	}
}

// timesThatAptRefusesOrGuesses are refused.
var timesThatAptRefusesOrGuesses = []string{
	"Fri, 01 Jan 2021 03:04:05 +0100", "Fri, 01 Jan 2021 03:04:05 CET", "Fri, 01 Jan 2021 03:04:05 utc", "Fri, 01 Jan 2021 03:04:05",
	"Fri, 01 Jan 2021 03:04:05+0100 UTC", "Fri, 01 Jan 2021 03:04 UTC", "Fri Jan  1 03:04:05 UTC 2021", "2021-01-01T03:04:05Z",
	"Fri, 01 Mrz 2021 03:04:05 UTC", "Fri, 30 Feb 2021 03:04:05 UTC", "Fri, 00 Jan 2021 03:04:05 UTC", "Fri, 01 Jan 21 03:04:05 UTC",
	"Fri, 01 Jan 0001 00:00:00 UTC", "Fri, 01 Jan 2021 24:04:05 UTC", "Fri, 01 Jan 2021 03:60:05 UTC", "Fri, 01 Jan 2021 03:04:62 UTC",
}
