package repoindex_test

import (
	"archive/tar"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// drawEntries draws packages with names that differ.
func drawEntries(t *rapid.T, version string) []repoindex.Entry {
	names := rapid.SliceOfNDistinct(rapid.StringMatching(`[a-z0-9][a-z0-9+.-]{1,20}`), 0, 20, rapid.ID[string]).Draw(t, "names")
	entries := make([]repoindex.Entry, 0, len(names))
	for i, name := range names {
		e := repoindex.Entry{
			Name:         name,
			Version:      rapid.StringMatching(version).Draw(t, "version"),
			Architecture: rapid.SampledFrom([]string{"amd64", "all"}).Draw(t, "architecture"),
			Source:       rapid.SampledFrom([]string{name, "source"}).Draw(t, "source"),
			File:         fmt.Sprintf("%s-%d.pkg", name, i),
			Size:         rapid.Int64Range(1, 1e12).Draw(t, "size"),
			SHA256:       attest.SHA256([]byte(name)),
		}
		e.SourceVersion = e.Version
		entries = append(entries, e)
	}
	return entries
}

func TestWhatIsWrittenIntoReleaseIsRead(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		files := make(repository)
		var want []repoindex.Entry
		for i := range rapid.IntRange(0, 4).Draw(t, "lists") {
			list := fmt.Sprintf("c%d/binary-amd64/Packages", i)
			var text strings.Builder
			for _, e := range drawEntries(t, `([0-9]:)?[0-9][a-zA-Z0-9.+~]{0,9}(-[0-9]{1,3})?`) {
				e.List, e.File = list, fmt.Sprintf("pool/%d/%s", i, e.File)
				if rapid.Bool().Draw(t, "rebuilt") {
					e.SourceVersion = "0.1"
				}
				fields := []string{
					"Package: " + e.Name, "Version: " + e.Version, "Architecture: " + e.Architecture, "Filename: " + e.File,
					fmt.Sprintf("Size: %d", e.Size), "SHA256: " + e.SHA256.String(), "Depends: a,\n b,\n\tc", "Description: d\n .\n  e:",
				}
				if e.Source != e.Name || e.SourceVersion != e.Version {
					fields = append(fields, fmt.Sprintf("Source: %s (%s)", e.Source, e.SourceVersion))
				}
				text.WriteString(strings.Join(rapid.Permutation(fields).Draw(t, "fields"), "\n") + "\n\n")
				want = append(want, e)
			}
			files[list] = []byte(text.String())
			if rapid.Bool().Draw(t, "packed") {
				files[list+".gz"] = pack(t, ".gz", files[list])
			}
		}
		got, err := files.read(files.release512(), nil)
		if err != nil {
			t.Fatal(err)
		}
		if diff := gocmp.Diff(got, want, cmpopts.EquateEmpty(), exceptRelations); diff != "" {
			t.Errorf("got - want +:\n%s", diff)
		}
	})
}

func TestWhatIsWrittenIntoADatabaseIsRead(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		want := drawEntries(t, `([0-9]:)?[0-9][a-zA-Z0-9.+~_]{0,9}-[0-9]{1,3}(\.[0-9])?`)
		slices.SortFunc(want, func(a, b repoindex.Entry) int { return cmp.Compare(a.Name, b.Name) })
		var members []member
		for _, e := range want {
			fields := []string{
				"%NAME%\n" + e.Name, "%VERSION%\n" + e.Version, "%ARCH%\n" + e.Architecture, "%BASE%\n" + e.Source, "%FILENAME%\n" + e.File,
				fmt.Sprintf("%%CSIZE%%\n%d", e.Size), "%SHA256SUM%\n" + e.SHA256.String(), "%DEPENDS%\na\nb>=1", "%DESC%\n100%",
			}
			directory := e.Name + "-" + e.Version + "/"
			members = append(members, member{directory, ""}, member{directory + "desc", strings.Join(rapid.Permutation(fields).Draw(t, "fields"), "\n\n") + "\n\n"})
		}
		ending := rapid.SampledFrom([]string{"", ".gz"}).Draw(t, "ending")
		got, err := readPacman(pack(t, ending, archive(t, tar.FormatUSTAR, members...)))
		if err != nil {
			t.Fatal(err)
		}
		if diff := gocmp.Diff(got, want, cmpopts.EquateEmpty(), exceptRelations); diff != "" {
			t.Errorf("got - want +:\n%s", diff)
		}
	})
}
