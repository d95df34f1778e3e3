//go:build long

package e2e_test

import (
	"strings"
	"testing"
)

func TestLongFirstPackageIsInstalledWithLessThanTenCommandsAndVerifies(t *testing.T) {
	g := newGuide(t, "one")
	one := g.machines["one"]
	commands, printed := g.follow(t, "start/one-machine.md", func(m *machine, text string) {
		if strings.Contains(text, "apt install") {
			m.mounts = scratchSystem
		}
	})
	one.mounts = ""
	if commands >= 10 {
		t.Errorf("the page has %d commands", commands)
	}
	expect(t, printed, "ok: reprosign-sample 1.0 amd64 (stable): signed, verified", "Setting up reprosign-sample (1.0)")
	expect(t, one.run(t, "reprosign --config reprosign/config.toml status reprosign-sample=1.0"), "(stable): signed (insecure)")
	expect(t, one.run(t, "reprosign init --dir reprosign"), "Nothing to do: everything is installed")
	// What init wrote passes the programs' own checks.
	one.run(t, `reprosign policy check reprosign/policy.json
for p in coordinator signer dashboard rebuilder; do reprosign-$p --config reprosign/$p.toml --print-config; done`)

	// A user has the package and the policy, but no settings.
	one.run(t, `mkdir /srv/user && cp reprosign/policy.json /srv/user/trust.json && cp reprosign/policy.json $(find apt/pool -name '*.deb') /srv/user`)
	one.env = []string{"HOME=/srv/user", "file=reprosign-sample_1.0_all.deb", "dashboard=http://127.0.0.1:8080", "repository=file:///home/apt"}
	g.machines = map[string]*machine{"user": one}
	_, printed = g.follow(t, "start/verify.md", func(*machine, string) {})
	expect(t, printed,
		"ok: OpenPGP signature: over the file, by ", "verified, unwitnessed: reprosign-sample_1.0_all.deb", "1 of 1 packages reproduced; rule: all", "insecure policy")
}

func TestLongAnOperatorJoinsAsThePageSays(t *testing.T) {
	g := newGuide(t, "one", "gamma")
	g.machines["one"].run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir ./reprosign")
	// Before the last command the bus has accepted the new agent.
	_, printed := g.follow(t, "start/add-operators.md", func(*machine, string) {})
	expect(t, printed, "Policy 2 is in force.")
}
