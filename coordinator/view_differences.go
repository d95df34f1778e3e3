package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/builddiff"
)

// BuildView is a rebuilder's build of a release, as its statement describes it.
type BuildView struct {
	Rebuilder string
	Operator  string
	// View classifies the build, for example as agreeing with the others or differing from
	// them.
	View      policy.View
	Statement attest.Digest
	Rebuild   attest.Rebuild
	Log       *bus.LogOf // the end of the build log, if it is stored
}

// ComparisonView is a comparison of two versions of an artifact.
type ComparisonView struct {
	Number        int
	Name          string // of the artifact
	First, Second attest.Digest
	MadeBy        string          // the rebuilder that was last assigned to make it
	Outcome       string          // as in [bus.ComparisonResult]; empty until it is made
	Size          int64           // of the text
	Head          []byte          // the beginning of the text
	Cause         builddiff.Cause // the cause that the text shows; zero without a text
}

// BuildFileView is a file that explains the builds of a release, stored or requested.
type BuildFileView struct {
	Kind   string // as in [bus.BuildFile]
	Name   string // the artifact's name; for a .buildinfo, the rebuilder's name
	SHA256 attest.Digest
	Size   int64 // bytes
	Stored bool
	// Public is true if [Reader.OpenBuildFile] returns it once it is stored.
	Public bool
	// Dropped is true if it was removed to make room.
	Dropped bool
	// Requested is true if the upload is assigned to a rebuilder that has not reported a
	// problem.
	Requested bool
	// Problem is why the rebuilder FailedBy could not upload it.
	Problem, FailedBy string
	// Idle is the time since the upload was assigned or its last piece arrived. Before
	// either, it is the time since the file was listed as wanted.
	Idle time.Duration
}

// Explained is the progress of collecting the files that explain a release's builds.
type Explained struct {
	// Listed is true once the wanted files have been listed, which happens when a rebuilder
	// first polls for them.
	Listed bool
	// Ended is the time since the release ended.
	Ended time.Duration
	// Comparing is true if some rebuilder has recently offered to make comparisons.
	Comparing bool
	Files     []BuildFileView // without logs and the texts of comparisons
}

// DifferencesOf returns how the builds of release differ, and the likely cause if it is
// known.
func DifferencesOf(ctx context.Context, r Reader, release attest.Digest) (*bus.Differences, error) {
	builds, err := r.Builds(ctx, release)
	if err != nil {
		return nil, err
	}
	sets, err := r.Sets(ctx, release)
	if err != nil {
		return nil, err
	}
	published, err := r.Published(ctx, release)
	if err != nil {
		return nil, err
	}
	explained, err := r.Explained(ctx, release)
	if err != nil {
		return nil, err
	}
	// Read the comparisons after explained. Otherwise, if the coordinator listed them
	// between the two reads, they would seem to be missing from a complete list.
	comparisons, err := r.Comparisons(ctx, release)
	if err != nil {
		return nil, err
	}
	out := &bus.Differences{Builds: []bus.BuildOf{}, Environment: environmentRows(builds), Packages: explained.storedFile(bus.FilePackages, "")}
	for _, b := range builds {
		out.Builds = append(out.Builds, bus.BuildOf{
			Rebuilder: b.Rebuilder, Operator: b.Operator, View: string(b.View), Outcome: b.Rebuild.Outcome, Statement: b.Statement, Log: b.Log,
			BuildInfo: explained.storedFile(bus.FileBuildInfo, b.Rebuilder),
		})
	}
	out.Files, out.Alike = differingFiles(builds, sets, published)
	for i, f := range out.Files {
		out.Files[i].Comparisons = comparisonsOf(f, comparisons)
		for j, v := range f.Versions {
			// f.Versions shares its elements with out.Files[i], so this changes out.
			stored := explained.version(f.Name, v.SHA256)
			f.Versions[j].Stored = stored.Stored && stored.Public
		}
	}
	out.NotCompared, out.Pending = explained.notCompared(out.Files)
	// If a build differs but no file does, the difference is in a derived value (data that
	// rebuilders compute from a file and vote on, such as an rpm header), or in a claim
	// whose files are secret.
	if value := differingValue(builds, sets); len(out.Files) == 0 && value != "" {
		out.NotCompared = fmt.Sprintf(valueNotCompared, value)
	} else if len(out.Files) == 0 && anyDiffers(builds) {
		out.NotCompared = claimNotCompared
	}
	setLikelyCause(out, comparisons)
	return out, nil
}

func anyDiffers(builds []BuildView) bool {
	return slices.ContainsFunc(builds, func(b BuildView) bool { return b.View == policy.ViewDiffers })
}

// differingValue returns the alphabetically first name of a derived value that is not the
// same in all builds that produced artifacts, or "".
func differingValue(builds []BuildView, sets map[attest.Digest]attest.Artifacts) string {
	buildsWith, built := map[attest.Artifact]int{}, 0
	for _, b := range builds {
		// Count the builds that have at least one artifact.
		built += min(len(sets[b.Rebuild.Set]), 1)
		for _, a := range sets[b.Rebuild.Set] {
			buildsWith[a]++
		}
	}
	first := ""
	for a, n := range buildsWith {
		if n < built && attest.IsDerived(a.Name) && (first == "" || a.Name < first) {
			first = a.Name
		}
	}
	return first
}

// differingFiles compares the builds with each other and with published, the publisher's
// own files. Each distinct content under one file name is a version of that file. It
// returns the files that have several versions or are missing from a build, sorted by
// name, and the number of the other files. It returns nothing if no build produced a
// file.
//
// The versions of a file are ordered with the agreed one first, and then by descending
// number of rebuilders.
func differingFiles(builds []BuildView, sets map[attest.Digest]attest.Artifacts, published attest.Artifacts) (differing []bus.DifferingFile, alike int) {
	differing = []bus.DifferingFile{}
	agreed := map[attest.Digest]bool{} // files of the agreed set
	files := map[string]*bus.DifferingFile{}
	var built []string // rebuilders that built at least one file
	for _, b := range builds {
		set := sets[b.Rebuild.Set].Files()
		if len(set) == 0 {
			continue
		}
		built = append(built, b.Rebuilder)
		for _, a := range set {
			v := versionOf(files, a)
			v.Rebuilders = append(v.Rebuilders, b.Rebuilder)
			agreed[a.SHA256] = agreed[a.SHA256] || b.View == policy.ViewAgrees
		}
	}
	if len(built) == 0 {
		return differing, 0
	}
	for _, a := range published {
		versionOf(files, a).Published = true
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f := files[name]
		for _, rebuilder := range built {
			if !slices.ContainsFunc(f.Versions, func(v bus.FileVersion) bool { return slices.Contains(v.Rebuilders, rebuilder) }) {
				f.Absent = append(f.Absent, rebuilder)
			}
		}
		if len(f.Versions) == 1 && len(f.Absent) == 0 {
			alike++
			continue
		}
		slices.SortStableFunc(f.Versions, func(a, b bus.FileVersion) int {
			if agreed[a.SHA256] != agreed[b.SHA256] {
				if agreed[a.SHA256] {
					return -1
				}
				return 1
			}
			return cmp.Compare(len(b.Rebuilders), len(a.Rebuilders))
		})
		for i := range f.Versions {
			f.Versions[i].Letter = Letter(i)
		}
		differing = append(differing, *f)
	}
	return differing, alike
}

// versionOf returns the entry of files for the name and digest of a, and adds it if it is
// missing.
func versionOf(files map[string]*bus.DifferingFile, a attest.Artifact) *bus.FileVersion {
	if files[a.Name] == nil {
		files[a.Name] = &bus.DifferingFile{Name: a.Name}
	}
	f := files[a.Name]
	i := slices.IndexFunc(f.Versions, func(v bus.FileVersion) bool { return v.SHA256 == a.SHA256 })
	if i < 0 {
		i = len(f.Versions)
		f.Versions = append(f.Versions, bus.FileVersion{SHA256: a.SHA256, Size: a.Size})
	}
	return &f.Versions[i]
}

// Letter returns the label of the version or build with index i: A to Z, then AA, AB and so
// on.
func Letter(i int) string {
	const letters = 26
	if i < letters {
		return string(rune('A' + i))
	}
	return Letter(i/letters-1) + Letter(i%letters)
}

// comparisonsOf returns the comparisons of a file's versions.
func comparisonsOf(f bus.DifferingFile, all []ComparisonView) []bus.ComparisonOf {
	letters := map[attest.Digest]string{}
	for _, v := range f.Versions {
		letters[v.SHA256] = v.Letter
	}
	var out []bus.ComparisonOf
	for _, c := range all {
		if c.Name != f.Name || letters[c.First] == "" || letters[c.Second] == "" {
			continue
		}
		shown := bus.ComparisonOf{Number: c.Number, First: letters[c.First], Second: letters[c.Second], Outcome: c.Outcome}
		if c.Outcome != "" {
			shown.MadeBy = c.MadeBy
			shown.Size = c.Size
			shown.Head = excerptHead(builddiff.Excerpt(c.Head))
		}
		if c.Outcome == bus.Compared {
			shown.Cause = c.Cause.Sentence
		}
		out = append(out, shown)
	}
	return out
}

// These limit the excerpt of a comparison that lists show.
const (
	headLines = 40
	headBytes = 4 << 10
)

// excerptHead returns the first lines of text, up to headLines lines from its first
// headBytes bytes. It drops an incomplete last line unless that is the only one. It
// sanitizes the lines, because the text is untrusted.
func excerptHead(text []byte) string {
	text = text[:min(len(text), headBytes)]
	var out strings.Builder
	for line := range strings.Lines(string(text)) {
		// Stop at an incomplete line that is not the first, or after headLines lines.
		if out.Len() > 0 && !strings.HasSuffix(line, "\n") || strings.Count(out.String(), "\n") == headLines {
			break
		}
		line = strings.TrimRight(line, "\r\n")
		if line != "" {
			line = attest.CleanReason(strings.ReplaceAll(line, "\t", "    "))
		}
		out.WriteString(line + "\n")
	}
	return out.String()
}

// environmentRows returns a table that compares the build environments in the statements,
// with differing rows first. A row differs if two statements have different values. A
// missing value is no difference.
func environmentRows(builds []BuildView) []bus.EnvironmentRow {
	values := map[string][]string{}
	for i, b := range builds {
		reported := maps.Clone(b.Rebuild.Environment)
		if reported == nil {
			reported = map[string]string{}
		}
		reported["isolation"], reported["date"] = string(b.Rebuild.Isolation), b.Rebuild.Started.Time().Format(time.DateOnly)
		if !b.Rebuild.Inputs.IsZero() {
			reported["inputs"] = b.Rebuild.Inputs.String()
		}
		for name, value := range reported {
			if values[name] == nil {
				values[name] = make([]string, len(builds))
			}
			values[name][i] = value
		}
	}
	rows := []bus.EnvironmentRow{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		distinct := slices.Compact(slices.Sorted(slices.Values(values[name])))
		distinct = slices.DeleteFunc(distinct, func(v string) bool { return v == "" })
		rows = append(rows, bus.EnvironmentRow{Name: name, Differs: len(distinct) > 1, Values: values[name]})
	}
	slices.SortStableFunc(rows, func(a, b bus.EnvironmentRow) int {
		switch {
		case a.Differs == b.Differs:
			return 0
		case a.Differs:
			return -1
		}
		return 1
	})
	return rows
}
