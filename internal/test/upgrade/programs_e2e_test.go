//go:build e2e

package upgrade_test

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Scripts for the machine that has only the released programs.
const (
	// releaseInJob has the commands of deploy/ci/github-release.yml, without build environments.
	releaseInJob = `mkdir /srv/ci
base64 -d secret.txt | tar -xz -C /srv/ci
export REPROSIGN_CONFIG=/srv/ci/config.toml GITHUB_OUTPUT=/srv/output
cd widget
git commit -q --allow-empty -m Next
git tag --sign -m Next v1.4.0
reprosign build .@v1.4.0 --once --no-environment --out /srv/built
reprosign submit .@v1.4.0 --commit "$(git rev-parse HEAD)" --suite stable --no-environment --claim /srv/built --claim-public=true \
	--wait --timeout "$timeout" --out ../dist/1.4.0 --output github
cd ../dist/1.4.0
reprosign attach --dir .
reprosign verify --dir . --suite stable --version v1.4.0
reprosign publish --remote "$remote" *.deb *.rpm --suite stable --prune 7d --timeout "$timeout"`

	// leavePending has a publication fail after its index is signed.
	leavePending = `export REPROSIGN_CONFIG=/srv/ci/config.toml
inventory=served/reprosign/stable/.inventory.json
mv $inventory inventory.json && mkdir $inventory
if reprosign publish served --index apt --field Description=Widgets; then exit 1; fi
rmdir $inventory && mv inventory.json $inventory
test -d served/dists/.stable/pending`

	verifyAsCustomer = `for file in dist/1.[34].0/*.deb dist/1.[34].0/*.rpm; do reprosign-verify --trust trust/trust.json "$file"; done`
)

// Only the server is upgraded. The partners' rebuilders, the project's job, a customer's verifier
// and a monitor keep the released programs.
func TestE2EProgramsOfAReleasedVersionWorkWithANewServer(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "partners")
	server, others := g.Machines["one"], g.Machines["partners"]
	environ := []string{"timeout=" + testkit.Patience.String(), "remote=git+https://github.com/example/widget#gh-pages:packages"}
	server.Env = slices.Clone(environ)
	others.Env = slices.Clone(environ)
	// The programs are copied, because a machine cannot see a checkout below /home.
	testkit.Check(t, os.CopyFS(g.Dir+"/released", os.DirFS(buildSupported(t))))
	others.Mounts = "mount --bind " + g.Dir + "/released " + g.Dir + "/bin"
	harness.QuickStartOf("35ac18e54").StartRenewed(t, server)

	server.Run(t, "version=1.3.0\n"+signWidget)
	server.Run(t, `reprosign publish --remote "$remote" dist/1.3.0/*.deb dist/1.3.0/*.rpm --timeout "$timeout"`)
	others.Run(t, releaseInJob)

	server.Run(t, "git -C widget archive --prefix served/ gh-pages:packages | tar -x")
	harness.WantWidgetVersions(t, server, "served", "1.0.0 1.1.0 1.3.0 1.4.0")
	for _, version := range []string{"1.3.0", "1.4.0"} {
		testkit.Eventually(t, "the votes of both partners on "+version, func() bool {
			var s shownRelease
			testkit.Check(t, json.Unmarshal([]byte(server.Run(t, "reprosign status -o json widget="+version)), &s))
			return len(s.Votes) > 2 && !slices.ContainsFunc(s.votes(), func(view string) bool { return view != "agrees" })
		})
	}

	// The released job has reported no upload.
	if findings := server.Run(t, "reprosign doctor 2>&1 || true"); strings.Contains(findings, "reprosign publish") {
		t.Errorf("doctor advises a publication:\n%s", findings)
	}
	others.Run(t, leavePending)
	server.Run(t, "reprosign publish served && grep 'Description: Widgets' served/dists/stable/InRelease")

	server.Run(t, "reprosign trust export --dir trust")
	others.Run(t, verifyAsCustomer)

	// The dashboard listens only on the server.
	server.Mounts = others.Mounts
	server.Run(t, "env -u REPROSIGN_CONFIG reprosign log monitor --once --state /srv/monitor --trust trust/trust.json http://127.0.0.1:8080")
}
