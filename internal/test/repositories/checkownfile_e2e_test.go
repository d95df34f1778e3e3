//go:build e2e

package repositories_test

import (
	"crypto/md5"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// ownFileScenarios have files that come from no repository.
var ownFileScenarios = []scenario{
	{name: "installs a file that the user names", run: func(c *checkFixture) {
		c.run(c.update)
		c.wantUnpacked(c.run(c.installFile+" "+words.Shell(c.in(c.unbuilt.path))), c.unbuilt)
	}},
	// apt tells its hooks only the beginning of its command line.
	{name: "installs a file at the end of a long command line", only: policy.IndexApt, run: func(c *checkFixture) {
		c.run(c.update)
		padding := strings.Repeat(" --no-install-suggests", 500)
		c.wantUnpacked(c.run(c.installFile+padding+" "+words.Shell(c.in(c.unbuilt.path))), c.unbuilt)
	}},
	{name: "installs the files of a .changes file", only: policy.IndexApt, run: func(c *checkFixture) {
		c.run(c.update)
		c.wantUnpacked(c.run(c.installFile+" "+words.Shell(c.writeChanges(c.unbuilt))), c.unbuilt)
	}},
	{name: "refuses an unbuilt package beside a file that the user names", only: policy.IndexApt, run: func(c *checkFixture) {
		c.offer(c.unbuilt)
		c.run(c.update)
		printed := c.wantNoChange(c.installFile + " hello " + words.Shell(c.in(c.newcomer.path)))
		harness.Expect(c.t, printed, refusalOf(truthful(c.unbuilt)), "refused 1 package")
	}},
	// apt reuses a file in its cache if only the size fits.
	{name: "refuses a cached file that no source lists", only: policy.IndexApt, run: func(c *checkFixture) {
		c.run(c.update)
		install := c.install + " libc"
		c.run(install + " " + c.downloadOnly)
		const mode, otherMode = "100644", "100600" // of a member of the archive
		replaceInFile(c.t, filepath.Join(c.root, "var/cache/apt/archives", c.libc.path), mode, otherMode)
		harness.Expect(c.t, c.wantNoChange(install), c.libc.String(), "is refused", "no index lists this file")
	}},
}

// writeChanges returns the path of a .changes file that names a copy of a package.
func (c *checkFixture) writeChanges(f *packageFile) string {
	upload := harness.Workspace{Dir: c.t.TempDir()}
	content := c.read(f.path)
	upload.Write(c.t, f.path, string(content))
	upload.Write(c.t, "upload.changes", paragraph([]field{
		{"Format", "1.8"},
		{"Source", f.name},
		{"Version", f.version()},
		{"Checksums-Sha256", fmt.Sprintf("\n %v %d %s", c.digest(f), len(content), f.path)},
		{"Files", fmt.Sprintf("\n %x %d misc optional %s", md5.Sum(content), len(content), f.path)},
	}))
	return filepath.Join(upload.Dir, "upload.changes")
}
