//go:build e2e

package upgrade_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The guides' tests run the workflow that the recorded project has copied.
func TestE2ETheQuickStartOfAReleasedVersionReleasesAndRollsBack(t *testing.T) {
	t.Parallel()
	eachWith(t, "quickstart", func(t *testing.T, then released) {
		q := startQuickStart(t, then)

		harness.Expect(t, q.Run(t, "reprosign list --state signed"), "1.0.0", "1.1.0")
		harness.Expect(t, q.Run(t, "reprosign list --state withdrawn"), "1.2.0")

		// The recorded rollback is finished, so repeating it changes nothing.
		harness.Expect(t, q.rollBack(t, "widget"), "nothing to roll back")
		harness.WantWidgetVersions(t, q.Machine, "repo", "1.0.0 1.1.0")

		q.release(t, "1.3.0")
		bundle := testkit.Must(evidence.Parse([]byte(q.Run(t, "cat dist/1.3.0/*.evidence.json"))))
		if !slices.ContainsFunc(bundle.Signatures, func(s evidence.Signature) bool { return evidence.IsShort(s.Signature) }) {
			t.Error("the rpm has no short signature")
		}
		harness.WantWidgetVersions(t, q.Machine, "repo", "1.0.0 1.1.0 1.3.0")

		// This rollback must pass over the withdrawn version 1.2.0.
		harness.Expect(t, q.rollBack(t, "widget"), "`gh release delete --repo github.com/example/widget -- v1.3.0`")
		harness.Expect(t, q.Run(t, "! reprosign verify --dir dist/1.3.0"), "withdrawn, according to the server")
		harness.WantWidgetVersions(t, q.Machine, "repo", "1.0.0 1.1.0")
		q.Run(t, verifyQuickStart)

		q.wantDashboardClosedUntilOpened(t)
	})
}

// Scripts for the server of the quick start.
const (
	signWidget = `git -C widget commit -q --allow-empty -m Next
git -C widget tag --sign -m Next "v$version"
reprosign build "widget@v$version" --once --no-environment --out built
reprosign submit "widget@v$version" --suite stable --no-environment --claim built --wait --timeout "$timeout" --out "dist/$version"
reprosign attach --dir "dist/$version"`

	releaseWidget = signWidget + `
reprosign publish repo "dist/$version"/*.deb "dist/$version"/*.rpm --timeout "$timeout"`

	// The indexes must verify with the extended keys. Versions 1.2.0 and 1.3.0 are withdrawn.
	// Where partners have joined after 1.0.0, its evidence needs the proof that it was decided before.
	verifyQuickStart = `reprosign trust export --dir trust
export REPROSIGN_TRUST=trust/trust.json
gpgv --keyring "$PWD/trust/stable.apt.pgp" repo/dists/stable/InRelease
gpgv --keyring "$PWD/trust/stable.rpm.pgp" repo/repodata/repomd.xml.asc repo/repodata/repomd.xml
rpmkeys --dbpath /srv/rpm --import trust/stable.asc
rpmkeys --dbpath /srv/rpm --define '_pkgverify_level all' -K dist/*/*.rpm
reprosign log verify http://127.0.0.1:8080
for evidence in dist/1.0.0/*evidence.json; do reprosign evidence update $evidence --dashboard http://127.0.0.1:8080; done
for version in 1.0.0 1.1.0; do reprosign verify --dir dist/$version; done`
)

// quickStart is the server of the installation in the directory quickstart. Its directory repo has
// the content of the project's branch gh-pages.
type quickStart struct{ *harness.Machine }

// startQuickStart starts today's programs on the recording then.
func startQuickStart(t *testing.T, then released) quickStart {
	t.Helper()
	server := harness.NewGuide(t, "one").Machines["one"]
	commit := filepath.Base(filepath.Dir(then.dir))
	harness.QuickStartOf(commit).StartRenewed(t, server)
	server.Run(t, "git -C widget archive --prefix repo/ gh-pages:packages | tar -x")
	server.Env = append(server.Env, "timeout="+testkit.Patience.String())
	return quickStart{server}
}

// wantDashboardClosedUntilOpened checks that the upgrade has closed the dashboard, and that
// the advised command opens it.
func (q quickStart) wantDashboardClosedUntilOpened(t *testing.T) {
	t.Helper()
	const fromOutside = "curl -fsS --noproxy '*' http://192.0.2.1:8080/checkpoint"
	harness.Expect(t, q.Run(t, "! "+fromOutside), "Failed to connect")
	q.Run(t, "! grep -r :8080 trust/web reprosign/invitations")
	harness.Expect(t, q.Run(t, "reprosign status widget=1.1.0"), "http://127.0.0.1:8080/releases/")

	q.Run(t, "reprosign address --public-dashboard")
	q.Interrupt(t)
	q.Start(t, "reprosign run reprosign")
	q.Ready(t)
	q.Run(t, fromOutside)
	harness.Expect(t, q.Run(t, "reprosign status widget=1.1.0"), "http://192.0.2.1:8080/releases/")
}

// release has a new tag signed, and publishes its packages in both indexes.
func (q quickStart) release(t *testing.T, version string) {
	t.Helper()
	q.Run(t, "version="+version+"\n"+releaseWidget)
}

// rollBack takes a release back in both indexes, and returns what the command printed.
func (q quickStart) rollBack(t *testing.T, release string) string {
	t.Helper()
	return q.Run(t, "reprosign rollback "+release+` --dir repo --reason broken --timeout "$timeout"`)
}
