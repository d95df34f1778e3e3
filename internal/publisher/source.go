package publisher

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/formats"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/recipe"
)

// Source says what is to be built, and what the publisher claims about it.
type Source struct {
	// Name is a recipe ("-" is standard input), a .dsc, a published package as
	// [formats.ParseTarget] takes it, or a tag as [gitsource.ParseTarget] takes it.
	Name string
	// Commit, if set, is the id of the commit that the tag must name.
	Commit string
	// Rules, if set, is the version of the built-in rules for a tag.
	Rules project.Rules
	// Statement has the suite. Its source, version and architecture may be empty if Name says them.
	Statement attest.Request
	Debian    recipe.DebianOptions
	Archives  ArchiveOptions
	// NoEnvironment has a .dsc or a tag built with what the rebuilders have installed, and not with
	// packages from the suite's archives.
	NoEnvironment bool
	// Again requests a new release even if an earlier one is signed or withdrawn. One that is open is continued.
	Again bool
	// Confirm is asked before a tag is requested whose files are likely to be wrong. Nil means yes.
	Confirm func(ctx context.Context, question string) (bool, error)

	Inputs   string   // file that describes the build inputs
	Claim    []string // files of the publisher's own build, patterns for them, or their directories
	ClaimSet string   // file with the complete set of artifacts, in place of Claim
}

// Prepared is a source whose local files were read and checked.
type Prepared struct {
	// Claimed are the paths of the files that the source claims.
	Claimed []string

	source    Source
	published *archive.Target   // if it is a published package
	tag       *gitsource.Target // if it is a tag
	request   Request           // for a recipe or a .dsc
}

// NeedsPolicy reports whether [Client.SubmitSource] needs Client.Policy, to find the suite's
// archives. A published package and a tag always do. A .dsc uses them if the publisher has a trust file.
func (p *Prepared) NeedsPolicy(hasTrust bool) bool {
	return p.published != nil || p.tag != nil || hasTrust && p.takesEnvironment()
}

// IsTag reports whether the source is a Git tag. [Client.SubmitSource] then needs Client.Trust too.
func (p *Prepared) IsTag() bool { return p.tag != nil }

func (p *Prepared) takesEnvironment() bool {
	return recipe.IsDSC(p.source.Name) && !p.source.NoEnvironment
}

// HasArchives reports whether the client knows that a suite builds in environments from package archives.
func (c *Client) HasArchives(name string) bool {
	if c.Policy == nil {
		return false
	}
	suite, err := c.Policy.Suite(name)
	return err == nil && len(suite.Archives) > 0
}

// Prepare reads and checks all that needs no connection.
func (c *Client) Prepare(s Source) (*Prepared, error) {
	if s.Statement.Suite == "" {
		return nil, failure.New(failure.Usage, ErrNoSuite)
	}
	s.Statement.Publisher = c.Name
	p := &Prepared{source: s}
	// A directory with a PKGBUILD is often a checkout too.
	published := formats.IsTarget(s.Name) && !strings.HasPrefix(s.Name, "git+")
	tag := !published && gitsource.IsTarget(s.Name)
	var err error
	if !published {
		if p.Claimed, err = ExpandFiles("claim", s.Claim); err != nil {
			return nil, err
		}
		p.source.Claim = p.Claimed
	}
	switch {
	case tag:
		p.tag, err = s.gitTarget()
	case s.Commit != "":
		err = failure.Usagef("--commit is for a Git tag; %s is not git+URL@TAG or a checkout", s.Name)
	case s.Rules != 0:
		err = failure.Usagef("--rules is for a Git tag; %s is not git+URL@TAG or a checkout", s.Name)
	case published:
		if s.Inputs != "" { // no error: released versions accept the flag
			c.Progress.Warnf("--inputs is ignored for %s; it is for a .dsc or a recipe", s.Name)
		}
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

// target returns the published package that the source names.
func (s Source) target() (*archive.Target, error) {
	switch {
	case s.Statement.Source+s.Statement.Version != "":
		return nil, failure.Usagef("--source and --version are for recipes; %s already specifies them", s.Name)
	case len(s.Claim) > 0 || s.ClaimSet != "":
		return nil, failure.Usagef("--claim is for files of your own build; for %s the published files are claimed", s.Name)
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

// addInputsAndClaim adds the inputs and the claim of a source to its request, and checks the result.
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

// Batch is the releases that were requested together.
type Batch struct {
	Releases []Submitted
	// Catalogs are the archives from which the releases were planned, if any, and Template is
	// what the requests say besides their source. Further tries need both.
	Catalogs archive.Catalogs
	Template attest.Request
}

// SubmitSource requests the releases of a source: one, or two for a Debian package that was built
// in two parts. Close the catalogs of the batch at the end.
func (c *Client) SubmitSource(ctx context.Context, p *Prepared) (Batch, error) {
	defer c.Progress.Idle()
	if p.published != nil {
		return c.submitPublished(ctx, p.source, *p.published)
	}
	if c.lacksClaim(p.source) && !p.source.Again { // before anything is downloaded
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
	submitted, err := c.submitWithCopies(ctx, r, directoryOf(s.Name))
	if err != nil {
		return Batch{}, err
	}
	return Batch{Releases: []Submitted{c.followRetries(ctx, submitted)}}, nil
}
