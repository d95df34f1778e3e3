package rollback

import (
	"context"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/query"
)

// forgeAddress captures the host and the project in the address of a Git repository. The
// publisher chooses that address, so only plain characters match.
var forgeAddress = regexp.MustCompile(`^(?:https://|ssh://(?:git@)?|git@)(\w[\w.-]*)(?::\d+/|[:/])(\w[\w.-]*(?:/[\w.-]+?)+?)(?:\.git)?$`)

// hintForges prints how to delete the files that the jobs of the bad releases have uploaded
// to a forge. A withdrawal does not reach these copies.
func (r *rollback) hintForges(ctx context.Context) {
	var hints []string
	for _, x := range r.indexes {
		// A hint is no reason to interrupt a rollback, so errors are ignored.
		attempts, _ := x.facts.attemptsAt(ctx, r.badReleases()...)
		for _, status := range attempts {
			if release, err := query.DescribeFully(ctx, r.conn, status); err == nil && release.Git != nil {
				hints = appendNew(hints, forgeHint(release.Git.GitSource))
			}
		}
	}
	for _, hint := range hints {
		r.Hint("%s", words.Plain(hint))
	}
}

// forgeHint returns the advice for a release from source. The commands undo the uploads of
// the jobs in deploy/ci, and keep the tag.
func forgeHint(source attest.GitSource) string {
	var host, project string
	if match := forgeAddress.FindStringSubmatch(source.Repository); match != nil {
		host, project = match[1], match[2]
	}
	switch {
	case strings.Contains(host, "github"):
		return fmt.Sprintf("to delete the GitHub release of %s with its files, run `%s`",
			source.Tag, words.Shell("gh", "release", "delete", "--repo", host+"/"+project, "--", source.Tag))
	case strings.Contains(host, "gitlab"):
		packages := "projects/" + url.PathEscape(project) + "/packages"
		// GitLab's filter for names also matches similar names, so jq selects the package.
		list := words.Shell("glab", "api", "--hostname", host, "--paginate", packages+"?package_type=generic")
		choose := words.Shell("jq", "--arg", "name", path.Base(project), "--arg", "tag", source.Tag, ".[] | select(.name == $name and .version == $tag) | .id")
		remove := words.Shell("xargs", "-I", "{}", "glab", "api", "--hostname", host, "--method", "DELETE", packages+"/{}")
		return fmt.Sprintf("to delete the files of %s from GitLab's package registry, run `%s | %s | %s`", source.Tag, list, choose, remove)
	}
	return fmt.Sprintf("if a forge offers the files of %s for download, delete them there", source.Tag)
}
