//go:build e2e

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestE2EFirstPackageIsInstalledWithLessThanTenCommandsAndVerifies(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one")
	one := g.Machines["one"]
	commands, printed := g.Follow(t, "start/one-machine.md", func(m *harness.Machine, text string) {
		if strings.Contains(text, "apt install") {
			m.Mounts = harness.ScratchSystem
		}
	})
	one.Mounts = ""
	if commands >= 10 {
		t.Errorf("the page has %d commands", commands)
	}
	harness.Expect(t, printed, "ok: reprosign-sample 1.0 amd64 (stable): signed, verified", "Setting up reprosign-sample (1.0)")
	harness.Expect(t, one.Run(t, "reprosign --config reprosign/config.toml status reprosign-sample=1.0"), "(stable): signed (insecure)")
	harness.Expect(t, one.Run(t, "reprosign --config reprosign/config.toml explain reprosign-sample"), "built once, not compared: reprosign-sample_1.0_all.deb")
	harness.Expect(t, one.Run(t, "reprosign init --dir reprosign"), "Nothing to do: everything is installed")
	// What init wrote passes the programs' own checks.
	one.Run(t, `reprosign policy check reprosign/policy.json
for p in coordinator signer dashboard rebuilder; do reprosign-$p --config reprosign/$p.toml --print-config; done`)

	// A user has the package and the policy, but no settings.
	one.Run(t, `mkdir /srv/user && cp reprosign/policy.json /srv/user/trust.json && cp reprosign/policy.json $(find apt/pool -name '*.deb') /srv/user`)
	one.Env = []string{"HOME=/srv/user", "file=reprosign-sample_1.0_all.deb", "dashboard=http://127.0.0.1:8080", "repository=file:///home/apt"}
	g.Machines = map[string]*harness.Machine{"user": one}
	_, printed = g.Follow(t, "start/verify.md", func(*harness.Machine, string) {})
	harness.Expect(t, printed,
		"ok: OpenPGP signature: over the file, by ", "verified, unwitnessed: reprosign-sample_1.0_all.deb", "(stable); built once, not compared",
		"1 of 1 packages built by a rebuilder; rule: all", "insecure policy")

	checkWithdrawnFileFailsUntilLifted(t, one)
}

// checkWithdrawnFileFailsUntilLifted continues after start/verify.md, whose evidence.json is still there.
func checkWithdrawnFileFailsUntilLifted(t *testing.T, one *harness.Machine) {
	t.Helper()
	const (
		asAdmin = "reprosign --config /home/reprosign/config.toml "
		signing = ` --reason backdoor --key /home/reprosign/private/admin/example.pem`
	)
	checks := []string{
		`reprosign verify "$file" saved.json --trust trust.json --dashboard "$dashboard"`,
		asAdmin + `verify "$file" saved.json`,
		`cp "$file" /home/apt && reprosign-verify "/home/apt/$file" saved.json --trust trust.json`,
	}
	lines := harness.Block(t, "start/verify.md", "user")
	run := func(script string) string { return one.Run(t, "cd /srv/user; set +e\n"+script+"\necho status $?") }

	harness.Expect(t, run("cp evidence.json saved.json && "+asAdmin+`withdraw "$file" --as admin`+signing+" && "+asAdmin+"publish /home/apt --remove \"$file\""), "status 0")
	harness.Expect(t, run(lines), "error: 410", "status 22")
	for _, check := range checks {
		harness.Expect(t, run(check), "was withdrawn by admin", "backdoor", "status 6")
	}

	harness.Expect(t, run(asAdmin+`withdraw lift "$file"`+signing+" && "+asAdmin+"publish /home/apt"), "status 0")
	for _, check := range append(checks, lines) {
		harness.Expect(t, run(check), "verified, unwitnessed", "status 0")
	}
}
