//go:build long

package guides_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// relationPackages are packages for rpmbuild. Each has its name and version, lines for the spec file, and perhaps a path.
var relationPackages = []struct{ name, version, lines, path string }{
	{"lib", "1.0", "Provides: api = 1", ""},
	{"lib", "2.0~rc1", "Provides: api = 2", ""},
	{"lib", "2.0", "Provides: api = 2", ""},
	{"lib", "2.0^git1", "Provides: api = 2", ""},
	{"dated", "9", "", ""},
	{"dated", "1", "Epoch: 3", ""},
	{"tool", "1", "", "/usr/bin/tool"},
	{"settings", "1", "", "/etc/tool.conf"},
	{"extra", "1", "", ""},
	{"hint", "1", "", ""},
	{"enhancer", "1", "Enhances: lib", ""},
	{"plugin", "1", "Supplements: (tool and settings)", ""},
	{"needs-less", "1", "Requires: lib < 2.0", ""},
	{"needs-at-most", "1", "Requires: lib <= 2.0-1", ""},
	{"needs-equal", "1", "Requires: api = 1", ""},
	{"needs-more", "1", "Requires: dated > 2:5", ""},
	{"needs-at-least", "1", "Requires: lib >= 3", ""},
	{"needs-paths", "1", "Requires: /usr/bin/tool\nRequires(pre): /etc/tool.conf", ""},
	{"needs-rich", "1", "Requires: ((lib >= 1 with lib < 2.0~) and (extra or missing))\nRequires(posttrans): hint", ""},
	{"weak", "1", "Recommends: extra\nSuggests: hint\nRecommends: missing", ""},
	{"rival", "1", "Conflicts: lib > 1.0", ""},
	{"successor", "1", "Obsoletes: extra < 2\nVendor: Q & A <\"quoted\">", ""},
}

const relationSpec = `Name: %s
Version: %s
Release: 1
Summary: Has <markup> & "quotes"
License: Apache-2.0
BuildArch: noarch
%s
%%description
]]> </package>
%%install
install -D -m 644 /dev/null %%{buildroot}%s
%%files
%[4]s
`

// packedByNfpm has each kind of relation that nfpm writes.
const packedByNfpm = `name: packed
version: 1.2.0-rc1
epoch: "2"
arch: amd64
description: "two\nlines"
depends: ["lib >= 1.0", "/usr/bin/tool", "(settings or missing)"]
recommends: [hint]
suggests: [dated]
provides: ["virtual = 4"]
replaces: [weak]
conflicts: ["rival"]
contents: [{src: nfpm.yaml, dst: /opt/packed/nfpm.yaml}, {dst: /var/log/packed.log, type: ghost}, {dst: /opt/packed/empty, type: dir}]
`

// installations are what a customer asks for on a machine without packages. A comma separates two commands.
var installations = []string{
	"lib", "dated", "needs-less", "needs-at-most", "needs-equal", "needs-more", "needs-at-least", "needs-paths", "needs-rich",
	"weak", "rival lib", "extra, successor", "weak, virtual", "packed rival", "/usr/bin/tool",
}

func TestLongClientsInstallTheSameFromOurIndexAsFromCreaterepos(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "customer")
	served := harness.Workspace{Dir: t.TempDir()}
	packages := buildRelationPackages(t, served)
	harness.Succeed(t, served.Dir, nil, "createrepo_c", "theirs")
	writeUnsignedRepository(t, filepath.Join(served.Dir, "ours"), packages)
	for _, c := range newRPMCustomers(t, g.Machines["customer"], served.Dir) {
		t.Run(c.String(), func(t *testing.T) { // Each command mounts all systems, so they take turns.
			ours := c.run(t, c.tryInstallations("ours"))
			if theirs := c.run(t, c.tryInstallations("theirs")); ours != theirs {
				t.Errorf("from our index:\n%s\nfrom the index of createrepo_c:\n%s", ours, theirs)
			}
			harness.Expect(t, ours, "needs-less: lib-2.0~rc1 needs-less-1 \n", "needs-at-least: \n", "extra, successor: successor-1 \n", "packed-1.2.0~rc1 plugin-1")
		})
	}
}

// tryInstallations returns a script that prints the packages that each installation leaves on the machine.
func (c *rpmCustomer) tryInstallations(index string) string {
	script := fmt.Sprintf(`mkdir -p /etc/yum.repos.d /etc/zypp/repos.d
printf '[%s]\nname=test\nbaseurl=https://%s/%[1]s\ngpgcheck=0\n' | tee /etc/yum.repos.d/test.repo >/etc/zypp/repos.d/test.repo
`, index, rpmHost)
	for _, installation := range installations {
		script += "rpm -qa | xargs --no-run-if-empty rpm -e --nodeps >/dev/null 2>&1\n"
		script += "rm -rf /var/cache/zypp/solv/@System\n" // zypper cannot update this cache from an empty database.
		for names := range strings.SplitSeq(installation, ",") {
			script += c.install + " " + names + " >/dev/null 2>&1 || true\n"
		}
		script += fmt.Sprintf("printf '%s: '\nrpm -qa --qf '%%{name}-%%{version}\\n' | sort | tr '\\n' ' '\necho\n", installation)
	}
	return script
}

// buildRelationPackages builds all packages into the directory theirs.
func buildRelationPackages(t *testing.T, w harness.Workspace) []string {
	t.Helper()
	for _, p := range relationPackages {
		path := p.path
		if path == "" {
			path = "/usr/share/" + p.name
		}
		w.Write(t, "package.spec", fmt.Sprintf(relationSpec, p.name, p.version, p.lines, path))
		harness.Succeed(t, w.Dir, []string{"HOME=" + w.Dir}, "rpmbuild", "-bb", "--define", "_rpmdir theirs", "--define", "__os_install_post %{nil}", "package.spec")
	}
	find := exec.CommandContext(t.Context(), "go", "tool", "-modfile=tools/dist.mod", "-n", "nfpm")
	find.Dir = testkit.Path()
	nfpm := strings.TrimSpace(string(testkit.Must(find.Output())))
	w.Write(t, "nfpm.yaml", packedByNfpm)
	harness.Succeed(t, w.Dir, nil, nfpm, "package", "--packager", "rpm", "--target", "theirs/noarch")
	return testkit.Must(filepath.Glob(filepath.Join(w.Dir, "theirs/noarch/*.rpm")))
}

func writeUnsignedRepository(t *testing.T, dir string, packages []string) {
	t.Helper()
	r := testkit.Must(repodir.Open(dir, policy.IndexRPM, repodir.Repodata))
	r.SetField(testkit.Must(repodir.ParseKeep("all")))
	for _, file := range packages {
		testkit.Check(t, r.Add(file))
	}
	testkit.Must(r.Write(time.Now(), 0))
	testkit.Check(t, r.Publish(), r.Close())
}
