//go:build e2e

package upgrade_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// nextSample makes version 1.1 of the sample package.
const nextSample = `dpkg-source --extract reprosign-sample_1.0.dsc next
sed -i '1s/(1.0)/(1.1)/' next/debian/changelog
dpkg-source --build next`

func TestE2EWhatInitOfAReleasedVersionInstalledGoesOn(t *testing.T) {
	t.Parallel()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	eachWith(t, "init", func(t *testing.T, then released) {
		u := layOutState(t, then, "config.toml")
		u.prepare(t, then, today)
		u.placeAnswers(t)
		if said := u.runProgram(t, "reprosign", "init", "--dir", u.dir); !strings.Contains(said, "Nothing to do") {
			t.Errorf("init again: %s", said)
		}
		run := harness.StartUnit(t, u.dir, "run", "reprosign", "run", u.dir)
		u.reprosign(t, "wait", "sample/reprosign-sample_1.0_all.deb", "--timeout=0")

		// One day the policy and the certificate of then will have expired.
		u.fetch(t, "http://"+u.mapAddress("127.0.0.1:8443")+"/api/v1/health/ready")
		fingerprint := u.runProgram(t, "reprosign-signer", "certify", "--config", "signer.toml",
			"--key", "stable", "--user-id", "Example <packages@example.org>", "--out", "certificates/next.asc")
		u.write(t, "signer.toml", fmt.Appendf(u.read(t, "signer.toml"),
			"[[certificate]]\nfile = %q\nkey = \"stable\"\n", u.path("certificates/next.asc")))
		run.Restart(t)
		u.submitPolicy(t, u.nextPolicy(t, "policy.json", fingerprint), "--previous", "policy.json", "--key", "private/admin/example.pem", "--yes")
		u.awaitProcesses(t)

		harness.Succeed(t, u.path("sample"), nil, "sh", "-ec", nextSample)
		u.reprosign(t, "submit", "sample/reprosign-sample_1.1.dsc", "--suite", "stable", "--wait", "--timeout", testkit.Patience.String())

		u.runProgram(t, "reprosign", "address", "127.0.0.24", "--dir", u.dir)
		run.Restart(t)
		u.reprosign(t, "wait", "sample/reprosign-sample_1.0_all.deb", "--timeout", testkit.Patience.String())
		dashboard := "http://" + strings.Replace(u.mapAddress("127.0.0.1:8080"), "127.0.0.1", "127.0.0.24", 1)
		u.fetch(t, dashboard+"/log")
		u.reprosign(t, "log", "verify", dashboard)
	})
}

// placeAnswers gives the ports that init chose the numbers that the settings have now.
func (u *upgraded) placeAnswers(t *testing.T) {
	t.Helper()
	u.write(t, "init.toml", regexp.MustCompile(`(?m)\b\d+$`).ReplaceAllFunc(u.read(t, "init.toml"), func(port []byte) []byte {
		return []byte(strings.TrimPrefix(u.mapAddress("127.0.0.1:"+string(port)), "127.0.0.1:"))
	}))
}

// awaitProcesses waits until all processes of reprosign run are ready.
func (u *upgraded) awaitProcesses(t *testing.T) {
	t.Helper()
	processes, err := setup.ReadProcesses(u.dir)
	testkit.Check(t, err)
	for _, p := range processes {
		if p.Health != "" {
			u.fetch(t, "http://"+p.Health+"/readyz")
		}
	}
}
