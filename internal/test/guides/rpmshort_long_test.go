//go:build long

package guides_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

const (
	oldRPM         = "rpm before 4.17.1, such as on RHEL 8 and 9"
	signerSettings = "reprosign/signer.toml"
)

var switchLine = regexp.MustCompile("`(short_rpm_signatures_from = \"[^\"]+\")`")

func TestLongAnExistingInstallationSwitchesToShortSignaturesAsDoctorAdvises(t *testing.T) {
	t.Parallel()
	one := installationWithHostPrograms(t)
	restartAfter := func(script string) {
		t.Helper()
		defer harness.LockPorts(t)()
		one.Interrupt(t)
		one.Run(t, script)
		one.Start(t, "reprosign run ./reprosign")
		one.Ready(t)
	}
	// doctor's exit status says whether it has warnings, and this installation has some of another kind.
	doctor := func() string { return one.Run(t, "reprosign doctor ./reprosign || true") }
	release := func(version string) string {
		t.Helper()
		return one.Run(t, "v="+version+`
git -C hello commit --quiet --allow-empty --message $v
git -C hello tag --sign v$v --message $v
reprosign submit hello@v$v --suite rpms --wait --out dist-$v
reprosign publish /srv/rpms dist-$v/*.rpm --keep all`)
	}
	wantNot := func(printed, text string) {
		t.Helper()
		if strings.Contains(printed, text) {
			t.Errorf("%q is in:\n%s", text, printed)
		}
	}

	// Earlier versions of init did not write the setting.
	restartAfter("grep short_rpm_signatures_from " + signerSettings + "\nsed -i /short_rpm_signatures_from/d " + signerSettings)
	one.Run(t, helloInC)
	for _, section := range []string{"add-a-suite", "add-the-index", "export-the-keys", "write-the-build-file"} {
		one.Run(t, harness.Block(t, rpmGuide+section, "one"))
	}
	wantNot(doctor(), oldRPM)

	release("1.2")
	restartAfter("") // Each process caches its findings for some seconds.
	advice := doctor()
	harness.Expect(t, advice, oldRPM, "first upgrade all signers, coordinators, dashboards, publishers and monitors", "release a new version")
	harness.Expect(t, release("1.3"), oldRPM, "cannot install hello-1.3-1", "`short_rpm_signatures_from = ")

	restartAfter("sed -i '1i " + switchLine.FindStringSubmatch(advice)[1] + "' " + signerSettings)
	wantNot(doctor(), oldRPM)
	early := release("1.4")
	harness.Expect(t, early, oldRPM, "get short signatures", "release a new version")
	wantNot(early, "short_rpm_signatures_from")

	// This stands for the hour that passes.
	restartAfter(`sed -i '1s/".*"/"2000-01-01T00:00:00Z"/' ` + signerSettings)
	wantNot(release("1.5"), oldRPM)
	one.Run(t, "test -e dist-1.5/*.rpm-evidence.json")
	one.Run(t, "reprosign attach --dir dist-1.5\nreprosign verify --dir dist-1.5")
}
