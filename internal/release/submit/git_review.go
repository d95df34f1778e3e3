package submit

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/recipe"
	"github.com/reprosign/reprosign/internal/source/scaffold"
)

// reviewGit warns about likely mistakes in a new release from Git. If the release is
// doubtful, it asks the user with s.Confirm, because signed file names cannot be reused. It
// returns an error if the user declines. It does not ask if s.Confirm is nil, or if the
// release is repeated with s.Again.
//
// A release is doubtful if packageWarnings is positive, or if the project has no build file
// and a finding is not harmless. packageWarnings counts the warnings about the packages in
// s.Claim, the files of the publisher's own build.
func (c *Client) reviewGit(ctx context.Context, s Source, t gitsource.Target, g *recipe.Git, packageWarnings int) error {
	source := scaffold.SourceOf(g.Checked)
	source.Version = g.Version
	findings := scaffold.Review(source, g.Summary(), t.ProjectDir())
	Report(c.Progress, findings)
	if len(s.Claim) == 0 { // The packages in a claim were checked directly.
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

// Report sends a warning and a hint for each finding. Consecutive findings with the same
// advice share one hint.
func Report(p publisher.Progress, findings []scaffold.Finding) {
	for i, f := range findings {
		p.Warnf("%s", f.Text)
		if i+1 == len(findings) || findings[i+1].Advice != f.Advice {
			p.Hintf("%s", f.Advice)
		}
	}
}
