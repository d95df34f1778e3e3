//go:build e2e

package repositories_test

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// optionScenarios give apt options on its command line, which apt does not pass to all hooks.
var optionScenarios = []scenario{
	{name: "an update verifies through the proxy of its command line", only: policy.IndexApt, run: func(c *checkFixture) {
		c.configureApt(`Acquire::http::Proxy::127.0.0.1 "http://127.0.0.1:1";`)
		const direct = "apt-get -o Acquire::http::Proxy::127.0.0.1=DIRECT "
		c.run(direct + "update")
		c.wantUnpacked(c.run(direct+"--yes upgrade"), c.hello)
	}},
	{name: "an update verifies through a proxy that only its program has", only: policy.IndexApt, run: func(c *checkFixture) {
		c.configureApt(`Acquire::http::Proxy::127.0.0.1 "http://127.0.0.1:1"; Binary::apt::Acquire::http::Proxy::127.0.0.1 "DIRECT";`)
		c.run("apt update")
		c.wantUnpacked(c.run("apt --yes upgrade"), c.hello)
	}},
	{name: "an update verifies sources that it names by a relative path", only: policy.IndexApt, run: func(c *checkFixture) {
		c.listByHand(truthful(c.unbuilt))
		c.wantAlarm(c.run(`eval "$(apt-config shell etc Dir::Etc/d)"; cd "$etc"; mv sources.list.d moved; apt-get update -o Dir::Etc::sourceparts=./moved`))
	}},
	{name: "an update of a large index ends with the setting Download-Only", only: policy.IndexApt, run: func(c *checkFixture) {
		// With such a pin, the check has apt plan the upgrade, and that apt must not run the hooks.
		c.run(`eval "$(apt-config shell pins Dir::Etc::preferences/f)"; printf "Package: none\nPin: version 1\nPin-Priority: 1001\n" >"$pins"`)
		for _, value := range []string{"false", "true"} {
			c.listAmongMany(c.hello)
			c.configureApt(`APT::Get::Download-Only "` + value + `";`)
			printed := c.run(c.update + "; " + c.upgrade)
			if strings.Contains(printed, "waiting for another") {
				c.t.Errorf("the check waited for itself:\n%s", printed)
			}
		}
	}},
	{name: "an update of other sources alone keeps the stored evidence", only: policy.IndexApt, run: func(c *checkFixture) {
		c.run(c.update)
		c.download(c.fullUpgrade)
		printed := c.run("apt-get update -o Dir::Etc::sourceparts=- -o Dir::Etc::sourcelist=/dev/null -o APT::Get::List-Cleanup=0")
		if strings.Contains(printed, "error") {
			c.t.Errorf("the update complains:\n%s", printed)
		}
		c.wantOffline(c.upgrade, c.hello)
	}},
	{name: "stores evidence after a download that an option asks for", only: policy.IndexApt, run: func(c *checkFixture) {
		c.decide(c.newcomer, evidencetest.Suite, c.Rebuilders...)
		c.listAmongMany(c.newcomer)
		c.run(c.update)
		install := c.install + " " + c.newcomer.name
		c.run(install + " -o APT::Get::Download-Only=true")
		c.wantOffline(install, c.newcomer)
	}},
}

// configureApt replaces the settings in a file that apt reads last.
func (c *checkFixture) configureApt(settings string) {
	testkit.Check(c.t, os.WriteFile(filepath.Join(c.root, "etc/apt/apt.conf.d/99local"), []byte(settings+"\n"), 0o644))
}
