package submit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/recipe"
)

// gitTarget parses s.Name as a Git tag. It returns a usage error if s has Debian options,
// or if s.Rules is not a known version of the built-in build rules.
func (s Source) gitTarget() (*gitsource.Target, error) {
	if s.Debian != (recipe.DebianOptions{}) {
		return nil, failure.Usagef("--url-base, --build and --build-options are for a .dsc; a repository says in %s how it is built", project.FileName)
	}
	if err := cmp.Or(s.Rules, project.NewestRules).Check(); err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	t, err := gitsource.ParseTarget(s.Name)
	return &t, failure.New(failure.Usage, err)
}

// submitGit requests the release of tag, or returns an earlier release of the same commit
// that can be reused. It first checks the policy and the tag's signature, so that nothing
// is uploaded for a request that rebuilders would refuse for these reasons. The request may
// include a claim, the digests of the publisher's own build.
func (c *Client) submitGit(ctx context.Context, s Source, tag gitsource.Target) (Submitted, error) {
	suite, err := c.gitSuite(s.Statement.Suite)
	if err != nil {
		return Submitted{}, err
	}
	dir, err := os.MkdirTemp("", "reprosign-git-")
	if err != nil {
		return Submitted{}, fmt.Errorf("creating a directory for the packs: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	plan, requiredRules, err := c.planGit(ctx, s, suite, tag, dir)
	if err != nil {
		return Submitted{}, err
	}
	defer plan.Close()

	// Build the request from the plan, and check it against the policy. statement points
	// into request, so the steps below change both.
	request := Request{Statement: s.Statement, again: s.Again}
	statement := &request.Statement
	statement.Source = plan.Source
	statement.Version = plan.Version
	statement.Architecture = plan.Architecture
	statement.Recipe = plan.Recipe
	if err := c.admitGit(ctx, *statement, suite, plan, s); err != nil {
		return Submitted{}, err
	}

	// Add the claim. If the suite requires one and s has none, repeatClaim copies the
	// claim of an earlier request.
	if err := c.addInputsAndClaim(&request, s); err != nil {
		return Submitted{}, err
	}
	warnings, err := c.checkClaimed(ctx, *statement, s.Claim)
	if err != nil {
		return Submitted{}, err
	}
	if err := c.repeatClaim(ctx, s, statement); err != nil {
		return Submitted{}, err
	}
	// addDerivations may change the claim, so it must precede continueGit, which searches
	// for an earlier release.
	if err := c.addDerivations(&request); err != nil {
		return Submitted{}, err
	}

	// Without a container image, the build runs in packages pinned from the suite's
	// archives.
	withEnvironment := plan.Image == "" && !s.NoEnvironment
	switch existing, err := c.continueGit(ctx, &request, withEnvironment); {
	case err != nil:
		return Submitted{}, err
	case existing != nil:
		return *existing, nil
	}

	// No earlier release is reused. The remaining steps apply only to a new release.
	if err := checkNewRequest(plan, requiredRules); err != nil {
		return Submitted{}, err
	}
	if err := c.checkPrerelease(ctx, *statement, s, packageKinds(request, plan.Summary().Command, suite)); err != nil {
		return Submitted{}, err
	}
	if err := c.checkKeyring(ctx, *statement, plan.Checked.Project()); err != nil {
		return Submitted{}, err
	}
	if err := c.reviewGit(ctx, s, tag, plan, warnings); err != nil {
		return Submitted{}, err
	}
	if withEnvironment {
		if err := c.pinEnvironment(ctx, s, *statement, plan); err != nil {
			return Submitted{}, err
		}
	}
	// pinEnvironment adds to plan.Recipe, so copy it again.
	statement.Recipe = plan.Recipe
	request.Files = uploadsOf(plan.Files)
	defer c.Progress.Idle()
	c.Progress.Activityf("sending the request and its files")
	submitted, err := c.Submit(ctx, request)
	if refusal, ok := errors.AsType[*bus.Error](err); ok && refusal.Kind == bus.KindConflict { // this version has another commit
		err = failure.Newf(failure.Refused, "%s", refusal.Message)
	}
	return submitted, err
}

// gitSuite returns the policy's suite with the given name. If that suite does not exist or
// lacks the Git back-end, it returns an error with advice.
func (c *Client) gitSuite(name string) (*policy.Suite, error) {
	suite, err := c.Policy.Suite(name)
	switch {
	case err != nil:
		err = failure.Advise(failure.New(failure.Denied, err), "for a new suite, the admins run: reprosign suite add %s --git", name)
	case !slices.Contains(suite.Backends, attest.GitBackend):
		err = failure.Advise(failure.Newf(failure.Denied, "suite %s does not build with the back-end git", name),
			"for a new suite, the admins run: reprosign suite add NAME --git")
	default:
		return suite, nil
	}
	var gitSuites []string
	for _, s := range c.Policy.Suites {
		if slices.Contains(s.Backends, attest.GitBackend) {
			gitSuites = append(gitSuites, s.Name)
		}
	}
	if len(gitSuites) > 0 {
		err = failure.Advise(err, "name a suite that builds from Git: --suite %s", words.Or(gitSuites))
	}
	return nil, err
}

func (c *Client) gitOptions(s Source, suite *policy.Suite) recipe.GitOptions {
	q := s.Statement
	// Even architecture-independent files are built on a concrete architecture, which the
	// request must name.
	if q.Architecture == "" || packaging.Architecture(q.Architecture) == packaging.Independent {
		q.Architecture = project.Architecture(&c.Policy.Policy, suite, packaging.Architecture(runtime.GOARCH))
	}
	return recipe.GitOptions{
		Fetch: gitsource.Options{Commit: s.Commit, Progress: waitingWriter(c.Progress)},
		Plan:  project.Options{Source: q.Source, Version: q.Version, Architecture: q.Architecture, Rules: s.Rules, Fetch: fetch.Client{Waiting: c.Progress.Wait}},
	}
}

// waitingWriter is an [io.Writer] that sends each line as a [publisher.Waiting] event.
type waitingWriter publisher.Progress

// Write implements [io.Writer].
func (w waitingWriter) Write(text []byte) (int, error) {
	for line := range strings.Lines(string(text)) {
		publisher.Progress(w).Wait(strings.TrimSpace(line))
	}
	return len(text), nil
}

// admitGit reports to the user what will be built, and returns an error if the policy does
// not allow the request q. If the suite has tag keys for the source (the maintainers' keys,
// one of which must have signed the tag), it verifies the tag's signature. It also checks
// the size of the upload.
func (c *Client) admitGit(ctx context.Context, q attest.Request, suite *policy.Suite, plan *recipe.Git, s Source) error {
	source := plan.Checked
	c.Progress.Notef("repository %s, tag %s, commit %s", source.Repository, source.Tag, source.Commit)
	if source.Subdirectory != "" {
		c.Progress.Notef("the project is the subdirectory %s", source.Subdirectory)
	}
	for _, warning := range source.Warnings {
		c.Progress.Warnf("%s", warning)
	}
	if source.Dirty {
		c.Progress.Warnf("the checkout has changes that are not committed; they are not part of the release")
	}
	for _, warning := range plan.Warnings() {
		c.Progress.Warnf("%s", warning)
	}
	// Set a placeholder claim, so that Admit does not refuse q for lacking one. The real
	// claim is added later, and SubmitSource has checked whether the suite requires one.
	q.Claim = attest.Digest{1}
	if err := c.Policy.Admit(q); err != nil {
		err = failure.New(failure.Denied, err)
		if c.isLeftOutOf(suite.Name) {
			return failure.Advise(err, leftOutAdvice, suite.Name, c.Name)
		}
		return failure.Advise(err, "nothing was requested; only the admins can change the policy, with reprosign policy edit")
	}
	if keys := suite.TagKeys(q.Source); keys != nil {
		key, err := source.VerifyTag(keys)
		if err != nil {
			err = failure.Newf(failure.Denied, "suite %s requires a signed tag for %s: %w", suite.Name, q.Source, err)
			if errors.Is(err, openpgp.ErrNotValidThen) {
				// The advice omits SOURCE=, which could create a narrower tag rule. The
				// other keys would then no longer be valid for this source.
				return failure.Advise(err, "for a renewed key, export it, and have the admins run: reprosign policy edit --suite %s --tag-key FILE --key KEY; "+
					"otherwise sign the tag with a key that is valid", suite.Name)
			}
			// If a tag key is also a key with which the signer may sign approved tags, the
			// way to a valid tag is an approval.
			if slices.ContainsFunc(keys, func(k policy.TagKey) bool { return suite.MaySignApproved(k.Fingerprint()) == nil }) {
				return failure.Advise(err, "the tag must be signed by %s; to have a new tag approved, run: reprosign approve --tag NAME --commit COMMIT --suite %s",
					describeTagKeys(keys), suite.Name)
			}
			err = failure.Advise(err, "the admins add another key with: reprosign policy edit --suite %s --tag-key SOURCE=FILE --key KEY", suite.Name)
			// Without the commit, Git would move the tag to whatever is checked out.
			return failure.Advise(err, "check that the commit is yours; then sign the tag with %s and replace it: "+
				"git tag --sign --force --message %[2]s %[2]s %[3]s && git push --force origin tag %[2]s", describeTagKeys(keys), words.Shell(source.Tag), source.Commit)
		}
		c.Progress.Notef("the tag is signed by %v", key)
		chosen := project.Choices{Source: q.Source, Version: q.Version, Tag: source.Tag, Subdirectory: source.Subdirectory, OnHosts: s.NoEnvironment && plan.Image == ""}
		if err := c.checkChoices(ctx, suite, plan, chosen); err != nil {
			return failure.Newf(failure.Denied, "suite %s has tag keys for %s: %w", suite.Name, q.Source, err)
		}
	}
	if len(s.Claim) == 0 { // A user who claims files already knows what the tag builds.
		c.Progress.Notef("%s %s: rebuilders for %s build %s", q.Source, q.Version, q.Architecture, plan.Builds)
	}
	return checkUploadSize(source.Packs)
}

// checkChoices checks chosen against the restrictions for a source with tag keys. It
// reports the earlier tags that these restrictions hide from the build, in whole or in
// part.
func (c *Client) checkChoices(ctx context.Context, suite *policy.Suite, g *recipe.Git, chosen project.Choices) error {
	if err := project.CheckSignedRelease(chosen, c.Policy.SuiteArchives(suite)); err != nil {
		return err
	}
	hidden, blanked, err := project.RestrictSignedTree(ctx, g.Checked.Tree, chosen, suite.TagKeys(chosen.Source))
	if len(hidden) > 0 {
		c.Progress.Warnf("the build does not see %s, such as %s: an earlier tag must be a plain version or be signed by a tag key", words.Count(len(hidden), "earlier tag"), hidden[0])
	}
	if len(blanked) > 0 {
		c.Progress.Notef("the build does not see the tagger and message of %s, such as %s: they are shown only for tags signed by a tag key", words.Count(len(blanked), "earlier tag"), blanked[0])
	}
	return err
}

func describeTagKeys(keys []policy.TagKey) string {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = k.String()
	}
	return words.Or(names)
}

// pinEnvironment adds a build environment to g, with packages pinned from the suite's
// archives.
func (c *Client) pinEnvironment(ctx context.Context, s Source, q attest.Request, g *recipe.Git) error {
	conf, err := c.ArchiveConfig(q, s.Archives)
	if errors.Is(err, ErrNoArchives) {
		return failure.Advise(failure.New(failure.Denied, err),
			"the admins run: reprosign policy edit --suite %s --debian trixie; or name an image in %s, "+
				"or pass --no-environment to build with what the rebuilders have installed", q.Suite, project.FileName)
	}
	if err != nil {
		return err
	}
	defer c.Progress.Idle()
	c.Progress.Activityf("reading the package lists of the suite's archives")
	return g.AddEnvironment(ctx, conf)
}
