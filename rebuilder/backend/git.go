package backend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// gitParameters are the recipe's parameters; see docs/spec/git-backend.md.
var gitParameters = map[string]parameter{
	"repository":       {pattern: fullMatch(`.+`), required: true},
	"tag":              {pattern: fullMatch(`.+`), required: true},
	"commit":           {pattern: fullMatch(`[0-9a-f]{40}|[0-9a-f]{64}`), required: true},
	"image":            {pattern: fullMatch(`.+`)},
	project.ParamRules: {pattern: fullMatch(`[1-9][0-9]{0,5}`), required: true},
	project.ParamGo:    {pattern: fullMatch(`go1[0-9a-z.]+`)},

	project.ParamSubdirectory: {pattern: fullMatch(`.+`)},
}

// checkoutDir is the directory for the tagged tree, below the build's scratch directory.
// inputsDir is for the additional input files that the tree names. It is below Site.In.
const (
	checkoutDir = "source"
	inputsDir   = "inputs"
)

// GitConfig configures the downloads of the back-ends git and archlinux.
type GitConfig struct {
	Fetcher Fetcher
	Go      GoDownloads
	Mirrors lockfile.Mirrors
}

type git struct{ cfg GitConfig }

// Git returns the back-end for a tag of a Git repository. It does not contact that
// repository: the publisher uploads the Git objects as packfiles ("packs"), which are
// sources of the recipe. The back-end reads the build instructions from the tagged tree,
// and refuses a recipe that contradicts them. No code of the tree runs outside the sandbox.
func Git(cfg GitConfig) Backend { return git{cfg} }

var _ Backend = git{}

// checkout is the information about the tree that Fetch passes to Build.
type checkout struct {
	*project.Project

	committed  time.Time
	submodules []string
	lfs        []gitsource.LFSObject
}

func (git) Name() string { return attest.GitBackend }

func (git) Check(job Job) error {
	p := job.Recipe.Parameters
	// Check the version of the built-in build rules first, because newer rules may add
	// parameters that this program would refuse.
	//
	// A missing version says nothing about the source, so it is not a failed build.
	switch rules := project.RulesOf(job.Recipe); {
	case rules > project.NewestRules:
		return Fault(attest.CauseConfiguration, "upgrade reprosign-rebuilder to the publisher's version", rules.Check())
	case rules == project.RetiredRules:
		return Fault(attest.CauseConfiguration, "nothing on the rebuilder: "+project.ErrRetiredRules.Error(), project.ErrRetiredRules)
	}
	if err := checkParameters(p, gitParameters); err != nil {
		return err
	}
	_, hasPackageList := packageListOf(job.Recipe.Sources)
	if image := p["image"]; image != "" {
		if err := policy.CheckImage(image); err != nil {
			return refuse("%w", err)
		}
		if hasPackageList {
			return refuse("it has both an image and a list of packages")
		}
	}
	if err := checkGitSources(job.Recipe.Sources, p["commit"]); err != nil {
		return err
	}
	if err := project.CheckTagVersion(p["tag"], job.Version); err != nil {
		return refuseSource(err)
	}
	if dir, ok := p[project.ParamSubdirectory]; ok {
		if err := gitsource.CheckSubdirectory(dir); err != nil {
			return refuseSource(err)
		}
	}
	// If the policy requires a maintainer's signature on the tag (it has tag keys for the
	// source), the publisher must not be able to release anything but what the maintainer
	// meant.
	if len(job.TagKeys) > 0 {
		if err := project.CheckSignedRelease(choicesOf(job), job.Archives); err != nil {
			return &Failure{Outcome: attest.BuildFailed, Err: err}
		}
	}
	if hasPackageList {
		return nil // the list has an architecture, which fetchList checks
	}
	return checkMachine(job.Architecture)
}

// choicesOf returns the properties of job that the publisher has chosen, rather than the
// tagged tree.
func choicesOf(job Job) project.Choices {
	p := job.Recipe.Parameters
	return project.Choices{Source: job.Source, Version: job.Version, Tag: p["tag"], Subdirectory: p[project.ParamSubdirectory], OnHosts: !hasRoot(job.Recipe)}
}

// checkGitSources returns an error if the commit's pack is missing, or if sources are too
// large to download. It also refuses packs with a URL: packs are read before the tree can
// vouch for any URL, so they must come from the coordinators.
func checkGitSources(sources []attest.Source, commit string) error {
	if !slices.ContainsFunc(sources, func(s attest.Source) bool { return s.Name == gitsource.PackName(commit) }) {
		return refuse("no source is named %s", gitsource.PackName(commit))
	}
	packBytesLeft := int64(gitsource.MaxBytes)
	for _, s := range sources {
		switch {
		case s.Size > project.MaxInput:
			return refuse("%s has %d bytes, at most %d allowed", s.Name, s.Size, int64(project.MaxInput))
		// The remaining checks apply only to packs.
		case !gitsource.IsPackName(s.Name):
		case len(s.URLs) > 0:
			return refuse("the pack %s has a URL, but must be uploaded with the request", s.Name)
		case s.Size > packBytesLeft:
			return refuse("the packs have more than %d bytes", int64(gitsource.MaxBytes))
		default:
			packBytesLeft -= s.Size
		}
	}
	return nil
}

// checkMachine returns a [Fault] unless this host can build a release for architecture. A
// build in a container image also has the host's architecture.
func checkMachine(architecture string) error {
	wanted, machine := packaging.Architecture(architecture), packaging.Architecture(runtime.GOARCH)
	if wanted == packaging.Independent || wanted == machine || cmp.Or(goArchitectures[wanted], otherArchitectures[wanted]) == runtime.GOARCH {
		return nil
	}
	return Fault(attest.CauseConfiguration, "run this rebuilder on a machine of that architecture, or ask the admins to remove the architecture from this rebuilder in the policy",
		fmt.Errorf("the release is for architecture %s, and this machine is %s", architecture, machine))
}

// Toolchain returns an empty map. The recipe pins the Go version, and the digest of the
// host's packages covers the other tools.
func (git) Toolchain(context.Context, Job) (map[string]string, error) {
	return map[string]string{}, nil
}

// Fetch verifies the packs first, so that it can check the recipe's further input files
// and their URLs against the tree before it downloads them. Only the build environment's
// list of packages is not named by the tree.
//
// It also downloads the dependencies that the tree's lock files list, checks the tree
// out, and sets site.checkout for Build.
func (g git) Fetch(ctx context.Context, job Job, site *Site) (Inputs, error) {
	var packs, lists, otherSources []attest.Source
	for _, s := range job.Recipe.Sources {
		switch {
		case gitsource.IsPackName(s.Name):
			packs = append(packs, s)
		case s.Name == buildenv.SourceName:
			lists = append(lists, s)
		default:
			otherSources = append(otherSources, s)
		}
	}
	tree, packInputs, err := g.openTree(ctx, job, site, packs)
	if err != nil {
		return nil, err
	}
	defer tree.Close()
	proj, err := readProject(ctx, job, tree, otherSources)
	if err != nil {
		return nil, err
	}
	listInputs, err := g.fetchList(ctx, job, site, proj, lists)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(site.In, inputsDir)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, err
	}
	otherInputs, err := g.cfg.Fetcher.Sources(ctx, otherSources, dir)
	if err != nil {
		return nil, err
	}
	lockedInputs, err := g.cfg.fetchLocked(ctx, job, site, &proj.Locks, cmp.Or(proj.Go, proj.GoModules))
	if err != nil {
		return nil, err
	}
	site.checkout = &checkout{proj, tree.Time, tree.Submodules, tree.LFS}
	return slices.Concat(packInputs, listInputs, otherInputs, lockedInputs).sorted(), checkOut(ctx, tree, site)
}

// openTree downloads the packs and returns the commit's tree. It verifies that the tag
// points to the commit, and is signed if the policy requires that.
func (g git) openTree(ctx context.Context, job Job, site *Site, packs []attest.Source) (*gitsource.Tree, Inputs, error) {
	dir, err := site.Slot.Dir("packs", sandbox.AgentWrites)
	if err != nil {
		return nil, nil, err
	}
	inputs, err := g.cfg.Fetcher.Sources(ctx, packs, dir)
	if err != nil {
		return nil, nil, err
	}
	var paths []string
	for _, s := range packs {
		paths = append(paths, filepath.Join(dir, s.Name))
	}
	from, _ := job.Recipe.Git()
	tree, err := gitsource.Open(ctx, from.Commit, from.Tag, paths, project.Selector(choicesOf(job).Subdirectory))
	if err != nil {
		return nil, nil, refuseSource(err)
	}
	if err := admitTree(ctx, job, tree); err != nil {
		return nil, nil, errors.Join(err, tree.Close())
	}
	return tree, inputs, nil
}

// admitTree checks that the project's subdirectory exists in tree. If the policy has tag
// keys for the source, it also verifies the tag's signature, and uses
// [project.RestrictSignedTree] to check the release against the tree and to hide what that
// signature does not cover.
func admitTree(ctx context.Context, job Job, tree *gitsource.Tree) error {
	chosen := choicesOf(job)
	// Without tag keys there is nothing more to check, and refuseSource(nil) is nil.
	if err := tree.CheckProject(chosen.Subdirectory); err != nil || len(job.TagKeys) == 0 {
		return refuseSource(err)
	}
	if _, err := tree.VerifyTag(job.TagKeys); err != nil {
		return refuseSource(err)
	}
	if _, _, err := project.RestrictSignedTree(ctx, tree, chosen, job.TagKeys); err != nil {
		return cmp.Or[error](context.Cause(ctx), &Failure{Outcome: attest.BuildFailed, Err: err})
	}
	return nil
}

// refuseSource converts an error of package gitsource into a failed build if the source is
// at fault. It returns other errors, and nil, unchanged.
func refuseSource(err error) error {
	if errors.Is(err, gitsource.ErrMalformed) || errors.Is(err, gitsource.ErrContradiction) || errors.Is(err, gitsource.ErrUntrusted) {
		return &Failure{Outcome: attest.BuildFailed, Err: err}
	}
	return err
}

// readProject reads the build instructions from tree, and returns an error if job
// contradicts them.
func readProject(ctx context.Context, job Job, tree fs.FS, inputs []attest.Source) (*project.Project, error) {
	p, err := project.ReadIn(ctx, tree, choicesOf(job).Subdirectory, project.RulesOf(job.Recipe))
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err == nil {
		err = p.CheckRelease(job.Source, job.Version)
	}
	if err == nil {
		err = p.CheckRecipe(job.Recipe.Parameters, inputs)
	}
	if _, ok := errors.AsType[*packaging.Contradiction](err); ok {
		return nil, contradicted(err)
	}
	if err != nil {
		return nil, &Failure{Outcome: attest.BuildFailed, Err: err}
	}
	return p, nil
}

// fetchList downloads the build environment's list of packages, if the recipe has one.
// Whether the list has the required packages and no others is checked later, when the
// archives' indexes are read.
func (g git) fetchList(ctx context.Context, job Job, site *Site, p *project.Project, lists []attest.Source) (Inputs, error) {
	if lists == nil {
		return nil, nil
	}
	if size := lists[0].Size; size > buildenv.MaxList {
		return nil, refuse("%s has %d bytes, at most %d allowed", buildenv.SourceName, size, buildenv.MaxList)
	}
	inputs, err := g.cfg.Fetcher.Sources(ctx, lists, site.In)
	if err != nil {
		return nil, err
	}
	data, err := os.ReadFile(filepath.Join(site.In, buildenv.SourceName))
	if err != nil {
		return nil, err
	}
	list, err := buildenv.Parse(data)
	if err == nil {
		err = p.CheckVersions(list)
	}
	if err != nil {
		return nil, refuse("%w", err)
	}
	if wanted := packaging.Architecture(job.Architecture); wanted != packaging.Independent && wanted != packaging.Architecture(list.Architecture) {
		return nil, contradicted(&packaging.Contradiction{File: buildenv.SourceName, What: "architecture", Requested: job.Architecture, Found: list.Architecture})
	}
	return inputs, nil
}

// checkOut writes the tree into the scratch directory, and gives its files to the build's
// user, because git refuses a repository with another owner. Symlinks in the tree may point
// anywhere: neither WalkDir nor Give follows them.
func checkOut(ctx context.Context, tree *gitsource.Tree, site *Site) error {
	dir := filepath.Join(site.Build, checkoutDir)
	if err := tree.CheckoutWatched(ctx, dir, site.path(filepath.Join(site.scratch, oldFilesMarker))); err != nil {
		return refuseSource(err)
	}
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return site.Slot.Give(path)
	})
}
