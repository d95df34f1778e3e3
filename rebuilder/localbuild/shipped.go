package localbuild

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/builddiff"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// Shipped is the result of comparing a shipped file with the corresponding built file. A
// shipped file is one that the maintainer made by other means and named in
// [Options.Compare].
type Shipped struct {
	Path   string
	SHA256 attest.Digest
	// Built is the name of the corresponding built file, or empty if there is none.
	Built string
	// Same is set if the content is identical, and the names differ at most in the version.
	Same  bool
	Lines []string // description of the differences
	// Advice says what to do about each kind of difference.
	Advice []string
}

// ShippedDiffer counts the files of [Options.Compare] that the build did not reproduce.
func (r *Result) ShippedDiffer() (n int) {
	for _, s := range r.Shipped {
		if !s.Same {
			n++
		}
	}
	return n
}

// hashShipped expands the patterns of --compare, and returns the files with their digests.
// An unreadable file is a usage error, which is detected here to avoid wasting two builds.
func hashShipped(patterns []string) ([]Shipped, error) {
	paths, err := submit.ExpandFiles("--compare", patterns)
	if err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	var all []Shipped
	for _, path := range paths {
		if userfile.IsPiped(path) {
			return nil, failure.Usagef("--compare finds the built file by its name; name a file, not a pipe")
		}
		digest, err := userfile.Digest(path)
		if err != nil {
			return nil, failure.Usagef("--compare: %w", err)
		}
		all = append(all, Shipped{Path: path, SHA256: digest})
	}
	return all, nil
}

// readCommit reads the commit's files, so that --compare can check whether an archive
// member that only the shipped file has was committed. It returns nil if there is nothing
// to compare. A failure is only a warning, because without the commit every such member is
// treated as suspect.
func (o Options) readCommit(ctx context.Context, s *gitsource.Source) *builddiff.Commit {
	if len(o.Compare) == 0 {
		return nil
	}
	commit, err := builddiff.ReadCommit(ctx, s.Project())
	if err != nil {
		o.Progress.Warnf("--compare cannot look up added members in the commit: %v", err)
	}
	return commit
}

// compareShipped compares each shipped file with its counterpart among the built files in
// dir, and returns a copy of shipped with the outcomes. If a comparison is too long to
// show, its full text is written to the directory results.
func (j *job) compareShipped(ctx context.Context, shipped []Shipped, built attest.Artifacts, dir, results string) []Shipped {
	var givenNames, builtNames []string
	for _, s := range shipped {
		givenNames = append(givenNames, filepath.Base(s.Path))
	}
	for _, a := range built {
		builtNames = append(builtNames, a.Name)
	}
	shipped = slices.Clone(shipped)
	for i, name := range givenNames {
		at := builddiff.Counterpart(name, givenNames, builtNames)
		if at < 0 {
			shipped[i].Advice = []string{j.adviceOnNoCounterpart(name)}
			continue
		}
		j.compareWithBuilt(ctx, &shipped[i], built[at], dir, results)
	}
	return shipped
}

func (j *job) compareWithBuilt(ctx context.Context, s *Shipped, built attest.Artifact, dir, results string) {
	name := filepath.Base(s.Path)
	// A signature applies to a specific file name, so a different name counts as a
	// difference, unless only the version in the name differs.
	renamed := builddiff.WithoutVersion(name) != builddiff.WithoutVersion(built.Name)
	s.Built = built.Name
	s.Same = built.SHA256 == s.SHA256 && !renamed
	if renamed {
		s.Lines = []string{builddiff.NameDiffers(built.Name)}
		s.Advice = []string{adviceOnName(name, built.Name)}
	}
	if built.SHA256 == s.SHA256 {
		if renamed {
			// Without a difference or an error, Describe says that the content is the same.
			s.Lines = append(s.Lines, builddiff.Describe(nil, nil)...)
		}
		return
	}
	builtPath := filepath.Join(dir, built.Name)
	found, err := builddiff.CompareFiles(ctx, s.Path, builtPath)
	if err != nil {
		s.Lines = append(s.Lines, builddiff.Describe(nil, err)...)
		s.Advice = append(s.Advice, adviceOnChanges(s.Path, builtPath))
		return
	}
	if j.commit != nil {
		found.LookUpAdded(j.commit)
	}
	s.Lines = append(s.Lines, found.Report(results)...)
	s.Advice = append(s.Advice, j.adviceOn(found, s.Path, builtPath)...)
}
