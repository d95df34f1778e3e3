// Package scaffold writes a first build file for a project ([Generate]), and reports likely
// problems with a release, both before it is built ([Review]) and afterwards ([Inspect]).
//
// The build file, .reprosign.yaml, tells rebuilders how to build a Git tag. Without it they
// apply the built-in rules, which make a source tarball, Python packages or Go programs.
//
// Each supported build system has a template, a function that recognizes the project and
// fills in a draft of the build file. Templates guess from the files of a tree, and run
// none of them. No rebuilder uses this package: it writes an ordinary build file, which the
// maintainer reads and commits. So its guesses can improve without a new version of the
// built-in rules.
package scaffold

import (
	"cmp"
	"context"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/project"
)

// Source is the project in the commit that is examined.
type Source struct {
	Tree fs.FS
	// Name is the release's name if the build file gives none.
	Name string
	// Version is empty if the commit has no tag.
	Version string
	// Submodules are the paths of the project's submodules, relative to Tree.
	Submodules []string

	// top is the whole repository, and subdirectory is the path of Tree in it. top may be
	// nil if subdirectory is empty.
	top          fs.FS
	subdirectory string
}

// SourceOf returns the project of a commit.
func SourceOf(s *gitsource.Source) Source {
	source := Source{Tree: s.Project(), Name: s.Name, Version: gitsource.TagVersion(s.Tag), top: s, subdirectory: s.Subdirectory}
	for _, submodule := range s.Submodules {
		if below, ok := strings.CutPrefix(submodule, s.Subdirectory+"/"); ok || s.Subdirectory == "" {
			source.Submodules = append(source.Submodules, below)
		}
	}
	return source
}

// HasBuildFile reports whether the project has a committed build file.
func (s Source) HasBuildFile() bool { return (&tree{Source: s}).has(project.FileName) }

// kind is the template for one build system.
type kind struct {
	name string
	// describeIgnored returns a sentence that names a file of this build system, and what
	// the built-in rules would leave out. It returns "" if it finds nothing that they leave
	// out.
	describeIgnored func(*tree) string
	// draft returns the draft of a build file, or nil if the template does not apply.
	draft func(*tree) (*draft, error)
}

// kinds lists the templates in order of preference, for a tree that several would suit.
// Projects that offer Meson or CMake besides autotools still release with make dist, and
// those that add Meson to Cargo release no crate.
var kinds = []kind{
	{"autotools", describeIgnoredAutotools, draftAutotools},
	{"go", describeIgnoredGo, draftGo},
	{nfpmKind, func(*tree) string { return "" }, draftGo}, // draftGo checks [tree].wantsNfpm
	{"python", func(*tree) string { return "" }, draftPython},
	{"meson", describeIgnoredMeson, draftMeson},
	{"cargo", describeIgnoredCargo, draftCargo},
	{"npm", describeIgnoredNPM, draftNPM},
	{"cmake", describeIgnoredCMake, draftCMake},
}

// Kinds returns the names of the templates.
func Kinds() []string {
	names := make([]string, len(kinds))
	for i, k := range kinds {
		names[i] = k.name
	}
	return names
}

// Options configures [Generate].
type Options struct {
	// Kind is one of [Kinds]. If it is empty, the first that suits the tree is taken.
	Kind string
	// Keyring describes the checkout's [KeyringScript], which packs the keys of the
	// project's package repository and need not be committed yet. A project with that
	// script has such a repository, so its release needs debs or rpms.
	Keyring Keyring
	// Maintainer is the name and e-mail address for new packages, as in "Example <packages@example.org>".
	// It may be empty.
	Maintainer string
	// Archives returns the archives in which packages are looked up, and is called only
	// when needed. It must not be nil. Its error does not fail Generate.
	Archives func() (archive.Config, error)
}

// File is a build file.
type File struct {
	// Kind names the build system, such as "autotools".
	Kind string
	// Source is the name under which the project is released.
	Source string
	Text   []byte
	// SupportFiles are the texts of the lock files and scripts that the command needs, by their paths
	// from the build file's directory.
	SupportFiles map[string]string
	// Notes describe what could not be determined, and what the maintainer has to do or
	// check.
	Notes []string
	// Warnings explain why the build is likely to fail, or to produce other files than the
	// last release.
	Warnings []string
}

// Generate returns a new build file for s, ignoring any that is committed. Errors other
// than that of ctx have the status [failure.Usage].
func Generate(ctx context.Context, s Source, o Options) (*File, error) {
	hasKeyring := o.Keyring != Keyring{}
	t := &tree{Source: s, keyring: o.Keyring, maintainer: o.Maintainer, wantsNfpm: o.Kind == nfpmKind}
	// The built-in rules may refuse a tree that a command can build, such as a program with
	// cgo. So builtinErr is returned only if no template suits the tree.
	builtin, builtinErr := s.readWithoutBuildFile(ctx)
	if builtinErr == nil {
		t.rules = builtin.Summary()
		t.Name = cmp.Or(builtin.Name(), t.Name)
	}
	t.procedure = readProcedure(t)

	// Draft the file with the first template that suits the tree, or else with the built-in
	// rules.
	d, err := choose(t, o.Kind)
	if err == nil && d == nil {
		d, err = draftWithoutTemplate(t, o.Kind)
		if builtinErr != nil {
			err = builtinErr
		}
	}

	// Complete the draft. addPackages needs the Debian packages that lookUpNeeds finds, and
	// followGoVersion needs the versions that noteReleaseJobs collects.
	if err == nil && t.err == nil {
		d.lookUpNeeds(ctx, o)
	}
	if err == nil && hasKeyring {
		err = d.addPackages(t)
	}
	if err == nil {
		d.noteReleaseJobs(t)
		d.followGoVersion(t)
		d.requestFullHistory(t)
		d.dropTagSuffix(t)
	}
	// An unreadable file has appeared empty to the steps above, so its error comes first.
	if t.err != nil {
		err = t.err
	}
	if err != nil {
		return nil, failure.New(failure.Usage, err)
	}

	// Add the lock files and the remaining warnings. The Python template applies only if the
	// built-in rules accept the tree, so builtin is not nil for it.
	if d.kind == pythonKind {
		d.lockPythonTools(t, builtin)
	}
	if !usesGoreleaser(t) {
		d.applyProcedure(t.procedure)
	}
	if t.has("debian/control") {
		d.omitf("debian/ is ignored: Debian's packages are built from a source package; " +
			"make it with dpkg-source --build ., and check it with: reprosign build ../NAME_VERSION.dsc")
	}
	d.mentionNfpm(t)
	d.supplyNfpmLock(t)
	d.warnOfMissingLocks(ctx, t)
	file := &File{Kind: d.kind, Source: cmp.Or(d.name, t.Name), Text: d.encode(), SupportFiles: d.supportFiles, Notes: d.notes, Warnings: d.warnings}
	return file, context.Cause(ctx)
}

// readWithoutBuildFile returns the project as the built-in rules alone would build it.
func (s Source) readWithoutBuildFile(ctx context.Context) (*project.Project, error) {
	top := withoutBuildFile{s.Tree, path.Join(s.subdirectory, project.FileName)}
	if s.top != nil {
		top.FS = s.top
	}
	return project.ReadIn(ctx, top, s.subdirectory, project.NewestRules)
}

// withoutBuildFile hides a committed build file, which the user has moved away to get a new one.
type withoutBuildFile struct {
	fs.FS
	name string
}

// Open implements [fs.FS].
func (w withoutBuildFile) Open(name string) (fs.File, error) {
	if name == w.name {
		return nil, fs.ErrNotExist
	}
	return w.FS.Open(name)
}

// choose returns the draft of the first template that suits t, or nil if none does. If
// kindName is not empty, it tries just the template of that name.
func choose(t *tree, kindName string) (*draft, error) {
	for _, k := range kinds {
		if kindName != "" && kindName != k.name {
			continue
		}
		d, err := k.draft(t)
		if err != nil {
			return nil, err
		}
		if d == nil {
			continue
		}
		if kindName == "" {
			d.mentionOtherKinds(t, k)
		}
		if text := describeIgnoredOthers(t); text != "" {
			d.omitf("%s", text)
		}
		// The tree has a go.mod, but the command belongs to another build system.
		if k.name != "go" && k.name != nfpmKind && len(d.command) > 0 && t.has("go.mod") {
			d.withoutGo = true // otherwise the command would get a Go toolchain that it does not need
		}
		return d, nil
	}
	return nil, nil
}

// mentionOtherKinds names the other templates that suit the tree.
func (d *draft) mentionOtherKinds(t *tree, chosen kind) {
	const text = "the tree has files for %s too; if the project is released with those files, remove the build file and pass --init=%[1]s"
	for _, other := range kinds {
		// The built-in rules leave nothing out of a Python project, so its template has no
		// such sentence.
		suits := other.describeIgnored(t) != "" || other.name == "python" && t.rules.Python
		switch {
		case !suits, other.name == chosen.name:
		case other.name == "meson", other.name == "cmake": // These templates would only pack the source in another way.
			d.notef(text, other.name)
		default:
			d.warnf(text, other.name)
		}
	}
}

// draftWithoutTemplate returns a draft that just selects the built-in rules. It fails if
// they are known to leave something out, or if the user has named a template in kindName.
// The exception is "go" for a Go module, whose template returns no draft if the built-in
// rules suffice.
func draftWithoutTemplate(t *tree, kindName string) (*draft, error) {
	switch {
	case kindName != "" && !slices.Contains(Kinds(), kindName):
		return nil, failure.Usagef("there is no template %q; expected %s", kindName, words.Or(Kinds()))
	case kindName != "" && (kindName != "go" || !t.has("go.mod")):
		return nil, failure.Usagef("the commit has nothing to release with %s; commit the project's files, or pass --init without a template name", kindName)
	}
	if found := append(ignoredFindings(t), ignoredUploadFindings(t)...); len(found) > 0 {
		return nil, failure.Advise(failure.Usagef("no template suits this project: %s", found[0].Text), adviceCommand)
	}
	d := &draft{kind: "built-in rules", more: []string{"tarball: true"}}
	d.notef("the release has %s; for other files, add command and outputs", t.rules.Builds)
	return d, nil
}
