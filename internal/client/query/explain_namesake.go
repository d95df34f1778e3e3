package query

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/checksums"
)

const (
	// maxNamesakePages limits the pages of one source's signed releases that
	// [findNamesakeOf] reads. A namesake is a signed file that has the same name as a local
	// file.
	maxNamesakePages = 20
	// maxListedNames and maxListBytes limit how much of a list of checksums is read.
	maxListedNames = 4
	maxListBytes   = 64 << 10
)

// These match where the name of a source may end in the name of a file.
var (
	startOfVersion = regexp.MustCompile(`[-_]v?\d`)
	endOfWord      = regexp.MustCompile(`[-_.]|\z`)
)

// dottedNumber matches a part of most version numbers.
var dottedNumber = regexp.MustCompile(`\d\.\d`)

// Namesake returns the release's file whose name is the base name of path, or nil.
func (d *Release) Namesake(path string) *Artifact {
	i := slices.IndexFunc(d.Artifacts, func(a Artifact) bool { return a.Name == filepath.Base(path) })
	if i < 0 {
		return nil
	}
	return &d.Artifacts[i]
}

// clue is a guess at the source and version of the release that contains a file.
type clue struct {
	source string
	// A release fits the clue if its version equals the field version, or occurs in
	// fileName. The field version comes from the file's metadata, and may be empty.
	// fileName is the name that the clue comes from. If it is empty, any version fits.
	version, fileName string
}

// fits reports whether a release with this version may have the file.
func (c clue) fits(version string) bool {
	return c.fileName == "" || version == c.version || strings.Contains(c.fileName, strings.TrimPrefix(version, "v"))
}

// findNamesake looks for a signed release that has a file with the base name of path, and
// returns nil if it finds none. Coordinators cannot search by file name, so findNamesake
// guesses the source and the version, and returns the result of the first guess that
// succeeds. The guesses come from the file's metadata, from the names in the file if it is
// a list of checksums, and from its own name.
func findNamesake(ctx context.Context, conn *bus.Conn, path string, metadata packaging.Description) (*bus.ReleaseStatus, error) {
	name := filepath.Base(path)
	var clues []clue
	if metadata.Source != "" {
		clues = append(clues, clue{metadata.Source, metadata.SourceVersion, name})
	}
	// A list of checksums often has a generic name such as SHA256SUMS, so its entries are
	// tried first.
	for _, named := range append(listedNames(path), name) {
		clues = append(clues, cluesIn(named)...)
	}
	tried := map[clue]bool{}
	for _, c := range clues {
		if tried[c] {
			continue
		}
		tried[c] = true
		status, err := findNamesakeOf(ctx, conn, c, name)
		if bus.KindOf(err) == bus.KindInvalid { // no source can have this name
			continue
		}
		if status != nil || err != nil {
			return status, err
		}
	}
	return nil, nil
}

// cluesIn guesses sources from a file name. It takes each prefix that ends where a version
// seems to start, such as hello in hello-1.2.tar.gz. If the name has no dotted number, it
// also takes each prefix that ends at a word boundary.
func cluesIn(name string) []clue {
	var clues []clue
	for _, at := range startOfVersion.FindAllStringIndex(name, -1) {
		clues = append(clues, clue{source: name[:at[0]], fileName: name})
	}
	if !dottedNumber.MatchString(name) { // a name such as hello-linux-x86_64 can occur in any version
		for _, at := range endOfWord.FindAllStringIndex(name, -1) {
			clues = append(clues, clue{source: name[:at[0]]})
		}
	}
	return slices.DeleteFunc(clues, func(c clue) bool { return c.source == "" })
}

// listedNames returns up to maxListedNames file names from the start of the list of
// checksums at path. It returns nil for any other file, and for an unreadable file, because
// the names only guide a search.
func listedNames(path string) []string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	var names []string
	for entry, err := range checksums.Entries(filepath.Base(path), io.LimitReader(f, maxListBytes)) {
		if err != nil || len(names) == maxListedNames {
			break
		}
		if len(entry.Name) <= attest.MaxArtifactName {
			names = append(names, entry.Name)
		}
	}
	return names
}

// findNamesakeOf returns the newest signed release that fits c and has a file called name,
// or nil. It reads at most maxNamesakePages pages of releases, or one page if c fits any
// version.
func findNamesakeOf(ctx context.Context, conn *bus.Conn, c clue, name string) (*bus.ReleaseStatus, error) {
	page := bus.ListRequest{Source: c.source, State: bus.StateSigned}
	for range maxNamesakePages {
		listed, err := conn.ListReleases(ctx, page)
		if err != nil {
			return nil, err
		}
		for _, s := range listed {
			// The next page continues after the last release of this page.
			page.Opened = s.Opened
			page.Release = s.Release
			if s.State != bus.StateSigned || !c.fits(s.Version) {
				continue
			}
			status, err := Submitted(s.Release, attest.Digest{}).Find(ctx, conn) // a listed release lacks its artifacts
			if err != nil {
				return nil, err
			}
			if status.State == bus.StateSigned && Describe(status).Namesake(name) != nil {
				return status, nil
			}
		}
		// Without a version, each release costs a request, and only the newest are likely to be meant.
		if len(listed) < bus.MaxList || c.fileName == "" {
			break
		}
	}
	return nil, nil
}
