package evidence

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Chooser identifies the party that chose the commit from which a Git release is built.
type Chooser string

// The choosers. Their values appear in machine-readable output.
const (
	ChosenByTagKey    Chooser = "tag-key"   // a maintainer whose key the policy names had to sign the tag
	ChosenByPublisher Chooser = "publisher" // the policy names no keys for the source
)

// Git describes the origin of a release from a Git tag, for verdicts and web pages.
type Git struct {
	attest.GitSource

	ChosenBy Chooser  `json:"chosenBy,omitzero"` // empty if the policy or its suite is not known
	TagKeys  []string `json:"tagKeys,omitzero"`  // descriptions of the keys, one of which must have signed the tag
}

// GitOf describes the Git origin of the request r under p, the policy of its release. p may
// be nil if that policy is not known. GitOf returns nil if r is for another back-end.
func GitOf(p *policy.Policy, r attest.Request) *Git {
	source, ok := r.Recipe.Git()
	if !ok {
		return nil
	}
	g := &Git{GitSource: source}
	if p == nil {
		return g
	}
	suite, err := p.Suite(r.Suite)
	if err != nil {
		return g
	}
	g.ChosenBy = ChosenByPublisher
	for _, key := range suite.TagKeys(r.Source) {
		g.ChosenBy, g.TagKeys = ChosenByTagKey, append(g.TagKeys, key.String())
	}
	return g
}

// Git describes a release from a Git tag. It is nil for other releases.
func (r *Report) Git() *Git { return GitOf(&r.Policy.Policy, r.Request) }

// publisherChose is the caveat about a release whose tag needed no signature.
const publisherChose = "the publisher chose the commit: the policy names no keys for the tags of this source, so nothing shows that the project released it"

// describeChecks returns a sentence that separates the facts which the rebuilders verified
// from those which only the publisher asserts.
func (g *Git) describeChecks() string {
	built := "commit " + g.Commit
	if g.Subdirectory != "" {
		built = "the subdirectory " + g.Subdirectory + " of " + built
	}
	if g.Image != "" {
		built += " in the image " + g.Image
	}
	if g.ChosenBy != ChosenByTagKey {
		return fmt.Sprintf("the rebuilders built %s; the publisher says that it is tag %s of %s", built, g.Tag, g.Repository)
	}
	return fmt.Sprintf("the rebuilders built %s, and checked that its tag %s is signed by %s; the publisher says that it is from %s",
		built, g.Tag, strings.Join(g.TagKeys, " or "), g.Repository)
}
