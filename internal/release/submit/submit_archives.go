package submit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/archive/formats"
)

// ErrNoArchives says that the policy names no package archives for a suite.
var ErrNoArchives = errors.New("has no package archives in the policy")

// ArchiveOptions say how package archives are read. See [archive.Config].
type ArchiveOptions struct {
	Cache string // directory for downloads; required as soon as an archive is read
	// Keyring is a file with the archives' certificates. Packaging is a directory or URL
	// with the build scripts that an archive lacks, such as PKGBUILDs. Both may be empty.
	Keyring, Packaging string
	Trust              string // the path of the trust file, if there is one
}

// ArchiveConfig returns the configuration for the archives that Client.Policy names for the suite
// and the architecture of a request. If there are none, the error wraps [ErrNoArchives].
func (c *Client) ArchiveConfig(r attest.Request, o ArchiveOptions) (archive.Config, error) {
	suite, err := c.Policy.Suite(r.Suite)
	if err != nil {
		return archive.Config{}, err
	}
	archives := c.Policy.SuiteArchives(suite)
	if len(archives) == 0 {
		return archive.Config{}, fmt.Errorf("suite %s %w", r.Suite, ErrNoArchives)
	}
	if o.Cache == "" {
		return archive.Config{}, failure.Usagef("no home directory to cache package lists in; pass --cache DIRECTORY")
	}
	return o.Config(archives, r.Architecture, c.Progress), nil
}

// Config returns the configuration that reads archives with these options, and reports to progress.
func (o ArchiveOptions) Config(archives []policy.Archive, architecture string, progress publisher.Progress) archive.Config {
	return archive.Config{
		Archives: archives, Architecture: architecture, Cache: o.Cache, Packaging: o.Packaging,
		Keyring: o.Keyring, TrustDir: filepath.Dir(o.Trust),
		Progress: func(url string, done, size int64) {
			progress.Transfer("downloading "+path.Base(url), done, size)
		},
		Waiting: progress.Wait,
		Warn:    func(message string) { progress.Warnf("%s", message) },
	}
}

// submitPublished requests the rebuild of t, a package that a distribution has published in
// its archives.
func (c *Client) submitPublished(ctx context.Context, s Source, t archive.Target) (Batch, error) {
	template := s.Statement
	template.Architecture = t.Machine
	conf, err := c.ArchiveConfig(template, s.Archives)
	if errors.Is(err, ErrNoArchives) {
		return Batch{}, failure.Advise(fmt.Errorf("%s: %w", s.Name, err), "the admins list archives in the policy; without them, submit a .dsc")
	}
	if err != nil {
		return Batch{}, err
	}
	catalog, err := formats.Open(ctx, t.Format, conf)
	if err != nil {
		return Batch{}, err
	}
	var releases []Submitted
	if t, err = catalog.Resolve(t); err != nil {
		catalog.Close()
		return Batch{}, err
	}
	plans, err := catalog.Plan(ctx, t)
	if err == nil {
		releases, err = c.submitPlans(ctx, template, plans, s.Again)
	} else {
		err = fmt.Errorf("%s: %w", s.Name, err)
	}
	if err != nil {
		catalog.Close()
		return Batch{}, err
	}
	return Batch{Releases: releases, Catalogs: archive.Catalogs{t.Format: catalog}, Template: template}, nil
}

// submitPlans submits a request for each of plans. There are two plans for a Debian source
// whose architecture-dependent and independent packages were built separately.
func (c *Client) submitPlans(ctx context.Context, template attest.Request, plans []archive.Plan, again bool) ([]Submitted, error) {
	requests, err := c.RequestsFor(ctx, template, plans...)
	if err != nil {
		return nil, err
	}
	releases := make([]Submitted, len(plans))
	for i, p := range plans {
		c.Progress.Notef("%v: installs %s, must reproduce %s", &p, words.Count(len(p.List.Packages), "package"), words.Count(len(p.Published), "published file"))
		requests[i].again = again
		if releases[i], err = c.Submit(ctx, requests[i]); err != nil {
			return nil, err
		}
		if len(plans) > 1 {
			releases[i].Build = p.Recipe.Parameters["build"]
		}
	}
	return releases, nil
}

// RequestsFor returns a request for each of plans. If a plan has published files, it
// downloads and claims them, which means that the rebuilders must reproduce them. Fields
// that a plan does not set are taken from template.
func (c *Client) RequestsFor(ctx context.Context, template attest.Request, plans ...archive.Plan) ([]Request, error) {
	var requests []Request
	for _, p := range plans {
		statement, err := p.Request(template)
		if err != nil {
			return nil, err
		}
		if p.Why != "" {
			c.Progress.Notef("%v: uses %s", &p, p.Why)
		}
		r := Request{Statement: statement, Files: uploadsOf(p.Files), Try: p.Try}
		if len(p.Published) > 0 {
			if r.Claim, err = c.claimPublished(ctx, statement, &p); err != nil {
				return nil, err
			}
		}
		requests = append(requests, r)
	}
	return requests, nil
}

// claimPublished downloads the published files of p, and returns a claim on them. The
// digests in the archive's index are not enough, because the files must be hashed as
// rebuilders hash them.
func (c *Client) claimPublished(ctx context.Context, r attest.Request, p *archive.Plan) (*attest.Claim, error) {
	dir, err := os.MkdirTemp("", "reprosign-published-")
	if err != nil {
		return nil, fmt.Errorf("creating a directory for the published files: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	files, err := p.Download(ctx, dir)
	if err != nil {
		return nil, err
	}
	return c.claimFiles(r, files)
}

// addEnvironment pins the packages that a .dsc is built with, if the policy names archives
// for the suite.
func (c *Client) addEnvironment(ctx context.Context, s Source, r *Request) error {
	conf, err := c.ArchiveConfig(r.Statement, s.Archives)
	if errors.Is(err, ErrNoArchives) {
		return nil
	}
	if err != nil {
		return err
	}
	dsc, err := userfile.ReadFile(s.Name, packaging.MaxDSC)
	if err != nil {
		return err
	}
	e, err := apt.DSCEnvironment(ctx, conf, dsc, archive.Packages(s.Debian.Build))
	if err != nil {
		return fmt.Errorf("%s: %w", s.Name, err)
	}
	ownRecipe := &r.Statement.Recipe
	r.Files = uploadsOf(e.Files)
	ownRecipe.Sources = slices.Concat(ownRecipe.Sources, []attest.Source{e.Source()})
	archive.SortSources(ownRecipe.Sources)
	return nil
}

func uploadsOf(files []archive.File) []publisher.File {
	uploads := make([]publisher.File, len(files))
	for i, f := range files {
		uploads[i] = publisher.File{RepositoryFile: bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size}, Path: f.Path}
	}
	return uploads
}
