package submit

import (
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/project"
)

// WarnOfRenamedAssets warns about the files that GitHub would rename when they are uploaded
// as release assets, because a signed list of checksums would then not match the download.
// It skips rpm packages and derived values. It does nothing unless recipe builds from Git.
func WarnOfRenamedAssets(p publisher.Progress, recipe attest.Recipe, files attest.Artifacts) {
	if recipe.Backend != attest.GitBackend {
		return
	}
	warned := false
	for _, a := range files {
		// A derived value, such as an rpm header, is not a file to publish. The rebuilders'
		// lists of checksums leave out rpm packages.
		if attest.IsDerived(a.Name) || strings.HasSuffix(a.Name, ".rpm") {
			continue
		}
		name := artifactname.Short(a.Name)
		asset := strings.TrimSuffix(verify.AssetName(name), ".") // GitHub also drops a dot at the end
		if asset != name {
			p.Warnf("a release on GitHub renames %s to %s, so sha256sum --check would not find the download", name, asset)
			warned = true
		}
	}
	if warned {
		p.Hintf("if you publish there, have the command in %s rename such files: use letters, digits and . _ + -, "+
			"and spell the version as the tag does; users check a release that is already signed with reprosign verify", project.FileName)
	}
}

// warnOfRenamedAssets calls [WarnOfRenamedAssets] once for each verified release
// in results.
func (c *Client) warnOfRenamedAssets(results []WaitResult) {
	seen := map[attest.Digest]bool{}
	for _, r := range results {
		if r.Report == nil || seen[r.Report.Release] {
			continue
		}
		seen[r.Report.Release] = true
		var files attest.Artifacts
		for _, a := range r.Report.Decision.Artifacts {
			files = append(files, attest.Artifact{Name: a.Name})
		}
		WarnOfRenamedAssets(c.Progress, r.Report.Request.Recipe, files)
	}
}
