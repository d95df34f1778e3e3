//go:build e2e

package repositories_test

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const strayList = "does not belong to its Release file"

// strayScenarios have a list that apt has kept from an earlier Release file.
var strayScenarios = []scenario{
	{name: "an update removes a stray list without an alarm", only: policy.IndexApt, run: func(c *checkFixture) {
		c.offer(c.hello)
		c.run(c.update)
		c.leaveList("repo", c.thief.source.name, c.unbuilt)
		printed := c.run(c.verifier("refresh"))
		harness.Expect(c.t, printed, strayList)
		c.wantNoTheft(printed)
		c.wantUnpacked(c.run(c.upgrade), c.hello)
	}},
	{name: "refuses a stray list of another source that accepts our key", only: policy.IndexApt, run: func(c *checkFixture) {
		setup := c.setup(c.sources()...)
		setup.globalKeys = true
		c.start(c.manager, setup)
		c.enableCheck()
		c.run(c.update)
		c.other.serveAs("pool/"+c.unbuilt.path, c.read(c.unbuilt.path))
		list, inRelease := c.leaveList("repo-other", c.other.source.name, c.unbuilt)
		const begin = "-----BEGIN PGP SIGNATURE-----\n"
		replaceInFile(c.t, inRelease, begin, begin+"Comment: "+list.String()+"\n")

		harness.Expect(c.t, c.wantNoChange(c.upgrade), strayList)
		c.wantUnpacked(c.run(c.upgrade), c.hello, c.libc)
	}},
}

// leaveList plants a stray list in apt's state: it lists f, but the stored InRelease file
// of the source does not name it. leaveList returns the digest of the list, and the path of
// that InRelease file.
func (c *checkFixture) leaveList(dir, suite string, f *packageFile) (list attest.Digest, inRelease string) {
	inRelease = testkit.Must(filepath.Glob(filepath.Join(c.root, "var/lib/apt/lists/*_"+dir+"_dists_"+suite+"_InRelease")))[0]
	content := []byte(paragraph(c.aptFields(f)))
	testkit.Check(c.t, os.WriteFile(strings.TrimSuffix(inRelease, "InRelease")+"main_binary-all_Packages", content, 0o644))
	return attest.SHA256(content), inRelease
}

func (c *checkFixture) wantNoTheft(printed string) {
	c.t.Helper()
	if strings.Contains(printed, "stolen") {
		c.t.Errorf("a false alarm:\n%s", printed)
	}
}
