package publisher

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/recipe"
	"github.com/reprosign/reprosign/internal/source/scaffold"
)

// reviewGit says what is likely to be wrong with a new release, and asks before its names are spent.
// packageWarnings is the number of warnings that the claimed packages have got. Whoever repeats a release has
// decided already, and so has the author of a build file, unless its packages have faults.
func (c *Client) reviewGit(ctx context.Context, s Source, t gitsource.Target, g *recipe.Git, packageWarnings int) error {
	source := scaffold.SourceOf(g.Checked)
	source.Version = g.Version
	findings := scaffold.Review(source, g.Summary(), t.ProjectDir())
	c.Progress.Report(findings)
	if len(s.Claim) == 0 { // Claimed packages have been examined themselves.
		for _, warning := range source.ReviewPackageName(g.Source) {
			c.Progress.Warnf("%s", warning)
		}
	}
	isDoubtful := packageWarnings > 0 || !source.HasBuildFile() && scaffold.Doubtful(findings)
	if s.Confirm == nil || s.Again || !isDoubtful {
		return nil
	}
	c.Progress.Idle()
	yes, err := s.Confirm(ctx, fmt.Sprintf("Signed files cannot be replaced. Release %s %s with %s?", g.Source, g.Version, g.Builds))
	if err == nil && !yes {
		err = failure.Advise(errors.New("not confirmed; nothing was requested"), "reprosign build --out DIRECTORY shows the files")
	}
	return err
}

// Report warns of findings. Advice that neighbours share is given once.
func (p Progress) Report(findings []scaffold.Finding) {
	for i, f := range findings {
		p.Warnf("%s", f.Text)
		if i+1 == len(findings) || findings[i+1].Advice != f.Advice {
			p.Hintf("%s", f.Advice)
		}
	}
}
