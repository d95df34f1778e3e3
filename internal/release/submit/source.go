package submit

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/formats"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/recipe"
)

// Source describes what to build. It may include the publisher's claim: the files of its
// own build, which the rebuilders must reproduce.
type Source struct {
	// Name is the path of a recipe ("-" for standard input) or of a .dsc, a published
	// package in the syntax of [formats.ParseTarget], or a Git tag in the syntax of
	// [gitsource.ParseTarget].
	Name string
	// Commit, if set, is the id of the commit that the tag must name.
	Commit string
	// Rules, if set, is the version of the built-in rules for a tag.
	Rules project.Rules
	// FinalVersions decides whether a tag is a pre-release.
	FinalVersions FinalVersions
	// Statement is the template of the request. Its suite is required. Its source, version
	// and architecture may be empty if they follow from Name.
	Statement attest.Request
	Debian    recipe.DebianOptions
	Archives  ArchiveOptions
	// NoEnvironment builds a .dsc or a tag with the packages that the rebuilders have
	// installed, instead of packages from the suite's archives.
	NoEnvironment bool
	// Again requests a new release even if an earlier release is signed or withdrawn. An
	// open release is still continued.
	Again bool
	// Confirm is called before requesting a tag whose files are likely to be wrong. If it
	// is nil, the request proceeds.
	Confirm func(ctx context.Context, question string) (bool, error)

	Inputs   string   // file that describes the build inputs; the request gets its digest
	Claim    []string // files of the publisher's own build, patterns for them, or their directories
	ClaimSet string   // file with the complete set of artifacts, in place of Claim
}

// Prepared is a source whose local files were read and checked.
type Prepared struct {
	// Claimed are the paths of the files that the source claims.
	Claimed []string

	source    Source
	published *archive.Target   // nil unless the source is a published package
	tag       *gitsource.Target // nil unless the source is a tag
	request   Request           // for a recipe or a .dsc
}

// NeedsPolicy reports whether [Client.SubmitSource] needs Client.Policy to find the suite's
// archives. A published package and a tag always need it. A .dsc needs it unless
// NoEnvironment is set, but only if the publisher has a trust file, as hasTrust reports.
func (p *Prepared) NeedsPolicy(hasTrust bool) bool {
	return p.published != nil || p.tag != nil || hasTrust && p.takesEnvironment()
}

// IsTag reports whether the source is a Git tag. [Client.SubmitSource] then needs Client.Trust too.
func (p *Prepared) IsTag() bool { return p.tag != nil }

// takesEnvironment reports whether the source is a .dsc that is to be built with packages
// pinned from the suite's archives.
func (p *Prepared) takesEnvironment() bool {
	return recipe.IsDSC(p.source.Name) && !p.source.NoEnvironment
}

// HasArchives reports whether the suite with the given name has package archives. It
// returns false if c.Policy is nil.
func (c *Client) HasArchives(name string) bool {
	if c.Policy == nil {
		return false
	}
	suite, err := c.Policy.Suite(name)
	return err == nil && len(suite.Archives) > 0
}

// Prepare reads and checks the local files of s, for [Client.SubmitSource]. It needs no
// connection.
func (c *Client) Prepare(s Source) (*Prepared, error) {
	if s.Statement.Suite == "" {
		return nil, failure.New(failure.Usage, ErrNoSuite)
	}
	s.Statement.Publisher = c.Name
	p := &Prepared{source: s}
	// A directory with a PKGBUILD counts as a published package even if it is a checkout
	// too, unless the name begins with git+.
	isPublished := formats.IsTarget(s.Name) && !strings.HasPrefix(s.Name, "git+")
	isTag := !isPublished && gitsource.IsTarget(s.Name)
	var err error
	if !isPublished {
		if p.Claimed, err = ExpandFiles("claim", s.Claim); err != nil {
			return nil, err
		}
		p.source.Claim = p.Claimed
	}
	switch {
	case isTag:
		p.tag, err = s.gitTarget()
	case s.Commit != "":
		err = failure.Usagef("--commit is for a Git tag; %s is not git+URL@TAG or a checkout", s.Name)
	case s.Rules != 0:
		err = failure.Usagef("--rules is for a Git tag; %s is not git+URL@TAG or a checkout", s.Name)
	case isPublished:
		p.published, err = s.target()
	default:
		p.request, err = c.localRequest(p.source)
		if missing, ok := errors.AsType[*fs.PathError](err); ok && missing.Path == s.Name && errors.Is(err, fs.ErrNotExist) {
			err = failure.Advise(err, "a published package is named by its package URL, such as pkg:deb/debian/hello")
		}
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

// target parses s.Name as a published package. It returns a usage error if s has options
// that do not apply to one.
func (s Source) target() (*archive.Target, error) {
	switch {
	case s.Statement.Source+s.Statement.Version != "":
		return nil, failure.Usagef("--source and --version are for recipes; %s already specifies them", s.Name)
	case len(s.Claim) > 0 || s.ClaimSet != "":
		return nil, failure.Usagef("--claim is for files of your own build; for %s the published files are claimed", s.Name)
	case s.Inputs != "":
		return nil, failure.Usagef("--inputs is for a .dsc, a recipe or a Git tag; leave it out for %s", s.Name)
	case s.Debian.URLBase != "" || s.NoEnvironment:
		return nil, failure.Usagef("--url-base and --no-environment are for a .dsc; %s is rebuilt from the archives", s.Name)
	}
	build := archive.Build{Packages: archive.Packages(s.Debian.Build), Options: s.Debian.Options}
	t, err := formats.ParseTarget(s.Name, s.Statement.Architecture, build)
	return &t, err
}

// localRequest returns the request for a recipe or a .dsc.
func (c *Client) localRequest(s Source) (Request, error) {
	r := Request{Statement: s.Statement, again: s.Again}
	if info, err := os.Stat(s.Name); err == nil && info.IsDir() {
		return r, failure.Usagef("%s is %w", s.Name, ErrOtherDirectory)
	}
	if strings.Contains(s.Name, "://") {
		return r, failure.Usagef("a plain URL cannot be submitted; name a tag of a repository as git+https://example.org/hello.git@v1.2")
	}
	err := recipe.Load(&r.Statement, s.Name, s.Debian)
	if err != nil {
		return r, failure.New(failure.Usage, err)
	}
	if err := c.addInputsAndClaim(&r, s); err != nil {
		return r, err
	}
	r.Files, err = sourcesBeside(s.Name, r.Statement.Recipe, s.Archives.Cache)
	return r, err
}

// addInputsAndClaim adds the inputs digest and the claim of s to r, and checks the
// resulting request.
func (c *Client) addInputsAndClaim(r *Request, s Source) (err error) {
	if s.Inputs != "" {
		if r.Statement.Inputs, err = userfile.Digest(s.Inputs); err != nil {
			return err
		}
	}
	switch {
	case len(s.Claim) > 0:
		r.Claim, err = c.claimFiles(r.Statement, s.Claim)
	case s.ClaimSet != "":
		err = c.claimSet(r, s.ClaimSet)
	}
	if err != nil {
		return err
	}
	_, err = c.statementOf(*r)
	return err
}

// Batch is a set of releases that were requested together.
type Batch struct {
	Releases []Submitted
	// Catalogs are the archives from which the releases were planned, if any. Template has
	// the fields that the requests have in common. Both are needed to request a further
	// try, a rebuild with other settings after a conflict.
	Catalogs archive.Catalogs
	Template attest.Request
}

// SubmitSource requests the releases of p: one, or two for a Debian package that was built
// in two parts. The caller must close the Catalogs of the batch.
func (c *Client) SubmitSource(ctx context.Context, p *Prepared) (Batch, error) {
	defer c.Progress.Idle()
	if p.published != nil {
		return c.submitPublished(ctx, p.source, *p.published)
	}
	// Fail before anything is downloaded. With Again, an earlier claim may be reused.
	if c.lacksClaim(p.source) && !p.source.Again {
		return Batch{}, c.refuseUnclaimed(p.source)
	}
	if p.tag != nil {
		submitted, err := c.submitGit(ctx, p.source, *p.tag)
		return Batch{Releases: []Submitted{submitted}}, err
	}
	s := p.source
	r := p.request
	if _, err := c.checkClaimed(ctx, r.Statement, s.Claim); err != nil {
		return Batch{}, err
	}
	if err := c.repeatClaim(ctx, s, &r.Statement); err != nil {
		return Batch{}, err
	}
	if p.takesEnvironment() && c.Policy != nil {
		if err := c.addEnvironment(ctx, s, &r); err != nil {
			return Batch{}, err
		}
	}
	if err := c.uploadLocalSources(s, &r); err != nil {
		return Batch{}, err
	}
	submitted, err := c.Submit(ctx, r)
	if err != nil {
		return Batch{}, err
	}
	return Batch{Releases: []Submitted{c.followRetries(ctx, submitted)}}, nil
}

var (
	// ErrNoSuite means that a source was submitted without a suite.
	ErrNoSuite = errors.New("--suite is required; the policy lists the suites")
	// ErrOtherDirectory means that the submitted directory is neither the top of a Git
	// checkout nor has a PKGBUILD.
	ErrOtherDirectory = errors.New("a directory, but not the top of a Git checkout, and has no PKGBUILD")
)

// distinct returns files without duplicates and without empty files, which rebuilders
// create themselves. Among duplicates it prefers a file that exists locally.
func distinct(files []publisher.File) []publisher.File {
	var kept []publisher.File
	for _, f := range files {
		switch at := slices.IndexFunc(kept, func(k publisher.File) bool { return k.RepositoryFile == f.RepositoryFile }); {
		case f.Size == 0:
		case at < 0:
			kept = append(kept, f)
		case kept[at].Absent != nil && f.Absent == nil:
			kept[at] = f
		}
	}
	return kept
}
