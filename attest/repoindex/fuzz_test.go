package repoindex_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/reprosign/reprosign/attest/repoindex"
)

func FuzzReleaseSaysTheSameWhenWrittenAgain(f *testing.F) {
	files := repository{main: []byte(entry("foo", 1)), main + ".gz": []byte("x")}
	f.Add([]byte(files.release()))
	f.Add([]byte(files.release512() + "Valid-Until: Fri, 09 Jan 2026 03:04:05 GMT\nMD5Sum:\n 00 1 " + main + ".gz\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := repoindex.ParseRelease(text)
		if err != nil {
			return
		}
		if max(got.Date.Year(), got.ValidUntil.Year()) > 9999 {
			return // only RFC 850 can say that
		}
		var again strings.Builder
		line := func(name, value string) {
			if value != "" {
				fmt.Fprintf(&again, "%s: %s\n", name, value)
			}
		}
		line("Acquire-By-Hash", fmt.Sprint(got.ByHash))
		if got.AllInEveryList {
			line("No-Support-for-Architecture-all", "Packages")
		}
		line("Origin", got.Origin)
		line("Label", got.Label)
		line("Suite", got.Suite)
		line("Codename", got.Codename)
		line("Architectures", strings.Join(got.Architectures, " "))
		line("Components", strings.Join(got.Components, " "))
		const layout = "Mon, 02 Jan 2006 15:04:05 UTC"
		line("Date", got.Date.Format(layout))
		if !got.ValidUntil.IsZero() {
			line("Valid-Until", got.ValidUntil.Format(layout))
		}
		sha256, sha512 := "SHA256:\n", "SHA512:\n"
		for _, file := range got.Files {
			sha256 += fmt.Sprintf(" %s %d %s\n", file.SHA256, file.Size, file.Name)
			if !file.SHA512.IsZero() {
				sha512 += fmt.Sprintf(" %s %d %s\n", file.SHA512, file.Size, file.Name)
			}
		}
		want, err := repoindex.ParseRelease([]byte(again.String() + sha256 + sha512))
		if err != nil {
			t.Fatalf("%v in\n%s", err, again.String()+sha256+sha512)
		}
		if diff := cmp.Diff(got, want); diff != "" {
			t.Errorf("first - again +:\n%s", diff)
		}
	})
}

func FuzzPackagesSayTheSameWhenWrittenAgain(f *testing.F) {
	f.Add([]byte(generateList(newRandom(1))))
	f.Add([]byte(entry("foo", 1)))
	read := func(text []byte) (entries []repoindex.Entry, err error) {
		err = repoindex.ReadPackages("", bytes.NewReader(text), func(e repoindex.Entry) error {
			entries = append(entries, e)
			return nil
		})
		return entries, err
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := read(text)
		if err != nil {
			return
		}
		got = slices.DeleteFunc(got, func(e repoindex.Entry) bool { return e.Irregular != "" })
		var again bytes.Buffer
		for _, e := range got {
			fmt.Fprintf(&again, "Package: %s\nVersion: %s\nArchitecture: %s\nSource: %s (%s)\nFilename: %s\nSize: %d\nSHA256: %s\n",
				e.Name, e.Version, e.Architecture, e.Source, e.SourceVersion, e.File, e.Size, e.SHA256)
			if !e.SHA512.IsZero() {
				fmt.Fprintf(&again, "SHA512: %s\n", e.SHA512)
			}
			again.WriteByte('\n')
		}
		want, err := read(again.Bytes())
		if diff := cmp.Diff(got, want, cmpopts.EquateEmpty(), exceptRelations); err != nil || diff != "" {
			t.Errorf("%v, first - again +:\n%s", err, diff)
		}
	})
}

// The archive around the description is right, so that changes reach the text.
func FuzzDatabaseSaysTheSameWhenWrittenAgain(f *testing.F) {
	f.Add("foo-1.0-1/desc", desc("foo").content)
	f.Fuzz(func(t *testing.T, name, content string) {
		unwritable := func(r rune) bool { return r == 0 || r >= 0x80 }
		if len(name) > 100 || strings.ContainsFunc(name, unwritable) || strings.HasSuffix(name, "/") {
			return // not a file of an archive without extensions
		}
		got, err := readPacman(archive(t, tar.FormatUSTAR, member{name, content}))
		if err != nil || len(got) == 0 || got[0].Irregular != "" {
			return
		}
		got[0].HasSignature, got[0].HasFileList = false, false
		e := got[0]
		again := fmt.Sprintf("%%NAME%%\n%s\n\n%%BASE%%\n%s\n\n%%VERSION%%\n%s\n\n%%ARCH%%\n%s\n\n%%FILENAME%%\n%s\n\n%%CSIZE%%\n%d\n\n%%SHA256SUM%%\n%s\n\n",
			e.Name, e.Source, e.Version, e.Architecture, e.File, e.Size, e.SHA256)
		want, err := readPacman(archive(t, tar.FormatUSTAR, member{e.Name + "-" + e.Version + "/desc", again}))
		if diff := cmp.Diff(got, want, exceptRelations); err != nil || diff != "" {
			t.Errorf("%v, first - again +:\n%s", err, diff)
		}
	})
}

// Whatever archive is accepted, another reader finds the same packages in it.
func FuzzArchivesHaveTheMembersThatGoFinds(f *testing.F) {
	for _, format := range []tar.Format{tar.FormatPAX, tar.FormatGNU} {
		f.Add(archive(f, format, desc("foo"), desc(longName), member{longName + "-1.0-1/files", "%FILES%\nusr/\n"}))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		entries, err := readPacman(data)
		if err != nil || len(entries) == 0 {
			return
		}
		var got, want []string
		for _, e := range entries {
			got = append(got, e.Name+"-"+e.Version+"/desc")
		}
		for r := tar.NewReader(bytes.NewReader(data)); ; {
			h, err := r.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return // it is stricter about times and owners
			}
			if h.Typeflag == tar.TypeReg && strings.HasSuffix(h.Name, "/desc") {
				want = append(want, h.Name)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
