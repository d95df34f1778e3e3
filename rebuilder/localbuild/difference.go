package localbuild

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/format/builddiff"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/rebuilder/compare"
)

// maxCompared limits how many files diffoscope is run on. Further files usually differ for
// the same reason.
const maxCompared = 5

// Difference describes a file that differs between the two builds.
type Difference struct {
	Name string
	// First and Second are zero if that build did not make the file.
	First, Second attest.Digest
	// Report is what diffoscope printed, if it was run.
	Report string
	// Cause is the likely reason for the difference, and Advice suggests a fix. Both may be
	// empty.
	Cause, Advice string
	// Lines describes for the user which archive members differ, or why they were not
	// compared. An "added" member exists only in the second build.
	Lines []string

	// sameMembers is true if the file is an archive with the same members in both builds.
	sameMembers bool
}

// partitionArtifacts returns the files that are identical in both builds, and the others
// sorted by name.
func partitionArtifacts(first, second attest.Artifacts) (same attest.Artifacts, different []Difference) {
	others := map[string]attest.Digest{}
	for _, a := range second {
		others[a.Name] = a.SHA256
	}
	for _, a := range first {
		if others[a.Name] == a.SHA256 {
			same = append(same, a)
		} else {
			different = append(different, Difference{Name: a.Name, First: a.SHA256, Second: others[a.Name]})
		}
		delete(others, a.Name)
	}
	for name, digest := range others {
		different = append(different, Difference{Name: name, Second: digest})
	}
	slices.SortFunc(different, func(a, b Difference) int { return strings.Compare(a.Name, b.Name) })
	return same, different
}

// addDiffoscopeReports runs diffoscope on up to maxCompared of the differing files, and
// stores its reports in different. The result is valid without them, so a failure is only a
// warning.
func (m *machine) addDiffoscopeReports(ctx context.Context, different []Difference, firstDir, secondDir string) {
	program := process.Find("diffoscope")
	if program == "" {
		m.Progress.Warnf("install diffoscope to see what differs (package diffoscope-minimal on Debian and Ubuntu)")
		return
	}
	// An error is reported in the loop, where the hint can name the files.
	worker, err := compare.New(compare.Config{Sandbox: m.box, Program: program})
	compared := 0
	for i, d := range different {
		if d.First.IsZero() || d.Second.IsZero() {
			continue
		}
		compared++
		if compared > maxCompared || ctx.Err() != nil {
			return
		}
		first, second := filepath.Join(firstDir, d.Name), filepath.Join(secondDir, d.Name)
		var report []byte
		if err == nil {
			m.Step("comparing " + d.Name)
			report, err = worker.Files(ctx, first, second)
		}
		if err != nil {
			m.Progress.Warnf("diffoscope cannot run in the sandbox: %v", err)
			m.Progress.Hintf("run it yourself: diffoscope %s %s", first, second)
			return
		}
		found := builddiff.CauseOf(report, builddiff.CauseOptions{})
		different[i].Report = string(report)
		different[i].Cause = found.Sentence
		// false means that neither file is a published package.
		different[i].Advice = found.Kind.Advice(false)
	}
}

// listMembers compares the archive members of each file that both builds made, and stores
// the result in different. It complements diffoscope, which runs on only a few files and
// whose reports are truncated. If a comparison is too long to show, its full text is
// written to the directory results.
func listMembers(ctx context.Context, different []Difference, firstDir, secondDir, results string) {
	for i := range different {
		d := &different[i]
		if d.First.IsZero() || d.Second.IsZero() {
			continue
		}
		found, err := builddiff.CompareFiles(ctx, filepath.Join(secondDir, d.Name), filepath.Join(firstDir, d.Name))
		switch {
		case err != nil:
			d.Lines = builddiff.Describe(nil, err)
		case found.NoArchives && d.Report != "": // diffoscope's report is enough
		default:
			d.Lines = found.Report(results)
			d.sameMembers = found.SameMembers()
		}
	}
}

// adviseNormalize sets the Cause of archives whose members are the same in both builds, and
// recommends the build file's setting normalize for them. It skips Debian packages, and
// does nothing for a Debian source.
func (j *job) adviseNormalize(different []Difference) {
	if j.plan == nil {
		return
	}
	var archives []*Difference
	var patterns []string
	for i, d := range different {
		if slices.Contains([]string{".deb", ".udeb", ".ddeb"}, filepath.Ext(d.Name)) { // normalize does not rewrite these
			continue
		}
		if !d.sameMembers {
			continue
		}
		different[i].Cause = "Only the archive's metadata differs, such as order, times or owners."
		if pattern := j.plan.NormalizePattern(d.Name); pattern != "" {
			archives = append(archives, &different[i])
			patterns = append(patterns, strconv.Quote(pattern))
		}
	}
	advice := fmt.Sprintf("add this to %s: normalize: [%s]", project.FileName, strings.Join(patterns, ", "))
	for _, d := range archives {
		d.Advice = advice
	}
}
