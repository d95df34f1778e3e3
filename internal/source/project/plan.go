package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gomodules"
)

// Parameters of a recipe, beside those that [attest.Recipe.Git] reads.
const (
	ParamRules = "rules" // the version of the built-in build rules; see [Rules]
	ParamGo    = "go"    // the Go toolchain, such as go1.26.1, if [Project.Go] is set
	// ParamSubdirectory is the path of the project in the repository. It is absent for the top.
	ParamSubdirectory = "subdirectory"
)

// MaxInput is the size limit of each input of a build file, in bytes.
const MaxInput = 4 << 30

// Options are the publisher's choices for [NewPlan].
type Options struct {
	// Source and Version name the release. Source defaults to [Project.Name], or else to
	// the name of the project's subdirectory or repository. Version defaults to the tag's
	// version, without the build file's tag_suffix.
	Source, Version string
	// Architecture is the architecture of the machines that build; see [Architecture].
	Architecture string
	// Rules is the version of the built-in rules. Zero means [NewestRules].
	Rules Rules
	// Fetch downloads the inputs.
	Fetch fetch.Client
}

// Plan holds the content of a release request for a Git source. It is derived from the tree
// and its build file, [FileName], so that rebuilders can derive the same values and compare
// them.
type Plan struct {
	Source, Version, Architecture string
	// Recipe has no build environment until [Plan.SetEnvironment] adds one.
	Recipe attest.Recipe
	// Image is the container image that the tree names. Without one, the build requires Packages.
	Image    string
	Packages []string
	// Builds describes the outputs, such as "a source tarball, an sdist and a wheel".
	Builds string

	project *Project
}

// NewPlan plans the request for src. It fails if the project is invalid, or contradicts the
// release's name or version; such errors have the status [failure.Usage]. It downloads each
// input of the build file to check its digest and learn its size.
func NewPlan(ctx context.Context, src *gitsource.Source, o Options) (*Plan, error) {
	rules := cmp.Or(o.Rules, NewestRules)
	p, err := ReadIn(ctx, src, src.Subdirectory, rules)
	if err != nil {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		return nil, failure.New(failure.Usage, err)
	}
	plan := &Plan{
		Source:       cmp.Or(o.Source, p.Name(), src.Name),
		Version:      cmp.Or(o.Version, versionOf(src.Tag, p.tagSuffix)),
		Architecture: o.Architecture,
		Image:        p.Image, Packages: p.Packages(), Builds: p.describeBuilds(), project: p,
		Recipe: attest.Recipe{
			Backend:    attest.GitBackend,
			Parameters: map[string]string{"repository": src.Repository, "tag": src.Tag, "commit": src.Commit, ParamRules: rules.String()},
			Sources:    slices.Clone(src.Packs),
		},
	}
	if err := CheckTagVersion(src.Tag, plan.Version); err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	if err := p.CheckRelease(plan.Source, plan.Version); err != nil {
		return nil, failure.New(failure.Usage, adviseOnContradiction(err, src.Tag))
	}
	if p.Subdirectory != "" {
		plan.Recipe.Parameters[ParamSubdirectory] = p.Subdirectory
	}
	if p.Image != "" {
		plan.Recipe.Parameters["image"] = p.Image
	}
	if p.Go != nil {
		plan.Recipe.Parameters[ParamGo] = p.Go.Toolchain()
	}
	for _, in := range p.Inputs {
		source, err := in.measure(ctx, o.Fetch)
		if err != nil {
			return nil, fmt.Errorf("%s: input %s: %w", FileName, in.Name, err)
		}
		plan.add(source)
	}
	// failure.New returns nil if the recipe is valid.
	return plan, failure.New(failure.Usage, plan.Recipe.Check())
}

func adviseOnContradiction(err error, tag string) error {
	c, ok := errors.AsType[*packaging.Contradiction](err)
	switch {
	case !ok:
		return err
	case c.What == "version":
		defaultAdvice := fmt.Sprintf("the version in %s must match the tag %q: fix one of them, and tag again", c.File, tag)
		return failure.Advise(err, "%s", versionAdvice(c, defaultAdvice))
	}
	return failure.Advise(err, "leave out --source, or change the name in %s", c.File)
}

// measure downloads the input without storing it, verifies its digest, and returns it as a
// recipe source with its size.
func (in Input) measure(ctx context.Context, client fetch.Client) (attest.Source, error) {
	source := attest.Source{Name: in.Name, URLs: []string{in.URL}}
	err := client.Get(ctx, source.URLs, MaxInput, func(_ string, body io.Reader) (err error) {
		source.SHA256, source.Size, err = osfile.ReadDigest(body)
		return err
	})
	if err == nil && source.SHA256 != in.SHA256 {
		err = failure.Usagef("%s has the SHA-256 %s, expected %s", fetch.Redacted(in.URL), source.SHA256, in.SHA256)
	}
	return source, err
}

// Warnings returns a message for each likely mistake that does not stop the build: an empty build
// file, and a stale Go toolchain.
func (p *Plan) Warnings() []string {
	var warnings []string
	if p.project.isBlank {
		warnings = append(warnings, FileName+" is empty, so the release has only "+p.Builds+"; restore its content, or delete it if you want just that")
	}
	if stale := gomodules.ToolchainWarning(p.Recipe.Parameters[ParamGo]); stale != "" {
		warnings = append(warnings, stale)
	}
	return warnings
}

func (p *Plan) add(s attest.Source) {
	p.Recipe.Sources = append(p.Recipe.Sources, s)
	archive.SortSources(p.Recipe.Sources)
}

// SetEnvironment adds list, the build environment for p.Packages, to the recipe. It fails
// if a package is too old for the project. Call it at most once, and not for a plan with an
// image.
func (p *Plan) SetEnvironment(list buildenv.List) error {
	if err := p.project.CheckVersions(list); err != nil {
		return failure.New(failure.Usage, err)
	}
	data, err := list.Encode()
	if err != nil {
		return err
	}
	p.add(attest.Source{Name: buildenv.SourceName, SHA256: attest.SHA256(data), Size: int64(len(data))})
	return nil
}

// Architecture returns the default architecture of a request in suite s: one for which
// enough operators build to reach the threshold. It prefers machine, in the policy's
// spelling, and otherwise takes the first in the policy's list of rebuilders. If there is
// none, it returns machine.
//
// It skips "all", because even a source tarball or a pure Python wheel is built in an
// environment for one architecture. Such files are accepted under every architecture.
func Architecture(p *policy.Policy, s *policy.Suite, machine string) string {
	var listed []string
	for _, r := range p.Rebuilders {
		listed = append(listed, r.Architectures...)
	}
	// Rebuilders may use another name for the machine's architecture, such as x86_64.
	isOtherArchitecture := func(name string) bool { return packaging.Architecture(name) != packaging.Architecture(machine) }
	// Try the spellings of the machine's architecture first, and then all architectures.
	for _, name := range slices.Concat(slices.DeleteFunc(slices.Clone(listed), isOtherArchitecture), listed) {
		operators := map[string]bool{}
		for _, r := range p.Invited(s, name) {
			operators[r.Operator] = true
		}
		if len(operators) >= s.Threshold && packaging.Architecture(name) != packaging.Independent {
			return name
		}
	}
	return machine
}
