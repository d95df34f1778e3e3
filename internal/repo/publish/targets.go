package publish

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// targetsOfFiles returns the indexes for the files of p, or the indexes at place if p has none.
func targetsOfFiles(c *publisher.Client, place Place, p Change) ([]signindex.Target, error) {
	p, copies := p.withoutCopies()
	formats, err := p.formats(append(copies, place.Dir))
	if err != nil {
		return nil, err
	}
	// Without files, the formats come from the indexes in the directory. But the user may
	// name an index that is not there yet, as when restoring a missing second index. Use
	// that index's format if it can share the directory.
	if named := signindex.TargetsOf(&c.Policy.Policy, "").Filter(p.Name.Matches); p.Name.Index != "" && len(named) == 1 {
		if format := named[0].Index.Format; len(p.Add)+len(p.Remove) == 0 && indexformat.CanShareDirectory(formats[0], format) {
			formats = []policy.IndexFormat{format}
		}
	}
	if len(formats) > 1 {
		formats = keepFormatsWithIndex(c, p, formats)
	}
	var targets []signindex.Target
	for _, format := range formats {
		t, err := chooseTarget(c, place, p.Name, format)
		// With several formats, --index would select only one of them, so advise --suite.
		if err != nil && len(formats) > 1 {
			candidates := signindex.TargetsOf(&c.Policy.Policy, "").Filter(p.Name.Matches).RequestableBy(c.Name)
			if ambiguous := candidates.RequireSuite(place.String()); ambiguous != nil {
				return nil, ambiguous
			}
		}
		if err != nil {
			return nil, err
		}
		targets = append(targets, t)
	}
	return targets, nil
}

// chooseTarget returns the one index of format that the publisher may request under n,
// preferring an index that is already at place. An empty format matches any index.
func chooseTarget(c *publisher.Client, place Place, n signindex.Name, format policy.IndexFormat) (signindex.Target, error) {
	all, err := signindex.AllowedIndexes(c, format, n)
	if err != nil {
		return signindex.Target{}, err
	}
	return all.Prefer(func(t signindex.Target) bool { return t.IsIn(place.Dir) }).Single(place.String())
}

func packagesFor(format *indexformat.Format, files []string) []string {
	return slices.DeleteFunc(slices.Clone(files), func(file string) bool { return repodir.EndingOf(format, file) == "" })
}

// keepFormatsWithIndex returns the formats for which the policy has an index that matches
// p.Name, and warns about the files of the other formats. This lets a job pass all packages
// of a release. If no format has an index, it returns formats unchanged, so that the command
// fails with advice for the admins.
func keepFormatsWithIndex(c *publisher.Client, p Change, formats []policy.IndexFormat) []policy.IndexFormat {
	var kept, lacking []policy.IndexFormat
	for _, name := range formats {
		if len(signindex.TargetsOf(&c.Policy.Policy, name).Filter(p.Name.Matches)) > 0 {
			kept = append(kept, name)
		} else {
			lacking = append(lacking, name)
		}
	}
	if kept == nil {
		return formats
	}
	for _, name := range lacking {
		format, _ := indexformat.Lookup(name) // cannot fail, because name came from indexformat.All
		if files := packagesFor(format, slices.Concat(p.Add, p.Remove)); len(files) > 0 {
			c.Progress.Warnf("the %s files are left out, because %s; %s", format.PackageEnding, describeMissingIndex(name, p.Name), signindex.MissingIndexAdvice(c, name, p.Name))
		}
	}
	return kept
}

func describeMissingIndex(format policy.IndexFormat, n signindex.Name) string {
	if n.Index != "" {
		return fmt.Sprintf("index %s is not for %s", n.Index, format)
	}
	if n.Suite != "" {
		return fmt.Sprintf("suite %s has no index for %s", n.Suite, format)
	}
	return fmt.Sprintf("the policy has no index for %s", format)
}

// formats returns the index formats that c concerns. It infers them from the names of the
// files to add and remove or, if there are none, from the indexes in dirs. If it finds no
// format, it returns a single empty format.
func (c Change) formats(dirs []string) ([]policy.IndexFormat, error) {
	files := slices.Concat(c.Add, c.Remove)
	for _, file := range files {
		if err := checkIsPackage(file); err != nil {
			return nil, err
		}
	}
	var formats []policy.IndexFormat
	for _, f := range indexformat.All() {
		// A format counts if one of the files has it or, without files, if a directory has
		// its index. It must fit into one directory with the first format that was found.
		isNamed := len(packagesFor(f, files)) > 0
		hasIndex := func(dir string) bool { return repodir.Find(dir, f.Name) != nil }
		isThere := len(files) == 0 && slices.ContainsFunc(dirs, hasIndex)
		fits := len(formats) == 0 || indexformat.CanShareDirectory(formats[0], f.Name)
		if isNamed && !fits {
			return nil, failure.Usagef("packages for %s and for %s are given; publish them in two repositories", formats[0], f.Name)
		}
		if fits && (isNamed || isThere) {
			formats = append(formats, f.Name)
		}
	}
	if formats == nil {
		return []policy.IndexFormat{""}, nil
	}
	return formats, nil
}

func checkIsPackage(file string) error {
	if strings.HasSuffix(file, ".dsc") || strings.HasSuffix(file, ".src.tar.gz") {
		return failure.Advise(failure.Usagef("%s is a source package, and publish writes no list of sources", file),
			"publish the packages that reprosign submit builds from it; to serve sources too, use reprepro or aptly with its hook")
	}
	var endings []string
	for _, f := range indexformat.All() {
		if repodir.EndingOf(f, file) != "" {
			return nil
		}
		endings = append(endings, repodir.Endings(f)...)
	}
	return failure.New(failure.Usage, &NotPackageError{File: file, endings: endings})
}

// NotPackageError reports that a file cannot be published, because its name lacks the
// suffix of a package.
type NotPackageError struct {
	File string
	// endings lists the suffixes that are accepted. It is not empty.
	endings []string
}

// PatternsIn returns the shell patterns that match the packages in dir, separated by
// spaces. If dir has none, it returns the pattern for the first accepted suffix.
func (e *NotPackageError) PatternsIn(dir string) string {
	files, _ := os.ReadDir(dir) // Without any files, the first ending serves as an example.
	everyFile := words.Shell(filepath.Clean(dir)) + "/*"
	var patterns []string
	for _, ending := range e.endings {
		hasEnding := func(f os.DirEntry) bool { return strings.HasSuffix(f.Name(), ending) }
		if slices.ContainsFunc(files, hasEnding) {
			patterns = append(patterns, everyFile+ending)
		}
	}
	return cmp.Or(strings.Join(patterns, " "), everyFile+e.endings[0])
}

// Error implements error.
func (e *NotPackageError) Error() string {
	return fmt.Sprintf("%s is not a package that can be published: its name must end in one of %s", e.File, strings.Join(e.endings, ", "))
}
