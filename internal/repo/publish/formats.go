package publish

import (
	"cmp"
	"context"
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
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// planRuns returns a run ([publishRun]) for each index that p concerns. One directory can
// have both an apt and an rpm index, and each run gets the files of its format.
func planRuns(c *publisher.Client, p Publication) ([]*publishRun, error) {
	targets, err := chooseTargets(c, p)
	if err != nil {
		return nil, err
	}
	return newRuns(c, p, targets)
}

// chooseTargets returns the indexes that a publication concerns.
func chooseTargets(c *publisher.Client, p Publication) ([]signindex.Target, error) {
	formats, err := p.formats()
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
		t, err := chooseTarget(c, p, format)
		// With several formats, --index would select only one of them, so advise --suite.
		if err != nil && len(formats) > 1 {
			candidates := signindex.TargetsOf(&c.Policy.Policy, "").Filter(p.Name.Matches).RequestableBy(c.Name)
			if ambiguous := candidates.RequireSuite(p.place()); ambiguous != nil {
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

// chooseTarget returns the one index of format that the publisher may request for p,
// preferring an index that is already in p.Dir. An empty format matches any index.
func chooseTarget(c *publisher.Client, p Publication, format policy.IndexFormat) (signindex.Target, error) {
	all, err := signindex.AllowedIndexes(c, format, p.Name)
	if err != nil {
		return signindex.Target{}, err
	}
	return all.Prefer(func(t signindex.Target) bool { return t.IsIn(p.Dir) }).Single(p.place())
}

// newRuns returns a run for each of the indexes of one repository.
func newRuns(c *publisher.Client, p Publication, targets []signindex.Target) ([]*publishRun, error) {
	var runs []*publishRun
	for _, t := range targets {
		part := p
		// Fields are for apt's Release file, so the other index does not get them.
		if len(targets) > 1 && t.Index.Format != policy.IndexApt {
			part.Fields = nil
		}
		run, err := newRun(c, part, t)
		if err != nil {
			return nil, err
		}
		runs = append(runs, run)
	}
	for _, run := range runs {
		for _, other := range runs {
			if other != run {
				run.request.otherArguments = append(run.request.otherArguments, other.request.ownArguments()...)
			}
		}
	}
	return runs, nil
}

// newRun returns the run for index t, with those files of p that are for its format.
func newRun(c *publisher.Client, p Publication, t signindex.Target) (*publishRun, error) {
	format, err := indexformat.Lookup(t.Index.Format)
	if err != nil {
		return nil, err
	}
	p.fields, err = p.parseFields(format)
	if err != nil {
		return nil, err
	}
	p.addedPackages = map[string]bool{}
	p.Add = packagesFor(format, p.Add)
	p.Remove = packagesFor(format, p.Remove)
	if !p.IsRollback {
		p.Add = chooseVariants(c, p.Add)
	}
	p.signedRPMs = cmp.Or(p.signedRPMs, new(signindex.Cache))
	return &publishRun{Client: c, request: p, target: t, format: format}, nil
}

func packagesFor(format *indexformat.Format, files []string) []string {
	return slices.DeleteFunc(slices.Clone(files), func(file string) bool { return repodir.EndingOf(format, file) == "" })
}

// keepFormatsWithIndex returns the formats for which the policy has an index that matches
// p.Name, and warns about the files of the other formats. This lets a job pass all packages
// of a release. If no format has an index, it returns formats unchanged, so that the run
// fails with advice for the admins.
func keepFormatsWithIndex(c *publisher.Client, p Publication, formats []policy.IndexFormat) []policy.IndexFormat {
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

// formats returns the index formats that p concerns. It infers them from the names of the
// files to add and remove or, if there are none, from the indexes in p.Dir and in p.copies,
// the directories from which a restore takes files. If it finds no format, it returns a
// single empty format.
func (p Publication) formats() ([]policy.IndexFormat, error) {
	files := slices.Concat(p.Add, p.Remove)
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
		isThere := len(files) == 0 && (hasIndex(p.Dir) || slices.ContainsFunc(p.copies, hasIndex))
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

// prepareFiles prepares the run's packages for adding. It embeds the signatures of rpm
// packages and, for a remote repository, downloads the stored files that the run must
// compare or restore. isOneOfSeveral is true if the publication has other runs. Packages
// other than rpms are then checked now, before any index changes. A single run checks them
// when it adds them.
func (run *publishRun) prepareFiles(ctx context.Context, scratch *scratchDirectory, isOneOfSeveral bool) error {
	var err error
	// Only rpm sets SignerReadsPackages.
	if run.format.SignerReadsPackages {
		err = run.attachSignatures(ctx, scratch)
	} else if isOneOfSeveral {
		err = checkPackages(run.request.Add)
	}
	if err != nil {
		return err
	}
	return run.fetchSamePaths(ctx)
}

func checkPackages(files []string) error {
	for _, file := range files {
		if err := repodir.CheckPackage(file); err != nil {
			return fmt.Errorf("adding %s: %w", file, err)
		}
	}
	return nil
}

// joinOtherIndexes adjusts a run that adds a second index to a repository. It applies if
// the run's index was never signed, and the directory already has the index of another run
// in runs. A job passes the same flags for both indexes, but the new index has nothing to
// restore, so Restore is cleared. By default, the new index keeps as many versions as the
// other index.
func (run *publishRun) joinOtherIndexes(ctx context.Context, runs []*publishRun) error {
	if len(runs) == 1 {
		return nil
	}
	last, err := signindex.LastStatus(ctx, run.Client, run.target.Name())
	if err != nil || last != nil {
		return err
	}
	for _, other := range runs {
		for _, found := range repodir.Find(run.request.Dir, other.format.Name) {
			if signindex.OwnerOf(found, other.format) == other.target.Name() && other != run {
				run.request.Restore = false
				run.copyKeepFrom(found.Current)
			}
		}
	}
	return nil
}

// copyKeepFrom copies the number of versions to keep from the index file at indexPath,
// unless the user has passed --keep.
func (run *publishRun) copyKeepFrom(indexPath string) {
	content, _ := os.ReadFile(indexPath) // The run for that index reports its faults.
	fields, _ := repodir.ParseFields(content)
	if keep, err := repodir.ParseKeep(fields.Get(indexrecord.KeepField)); err == nil && run.request.Keep == "" {
		run.request.fields = append(run.request.fields, keep)
	}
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
