//go:build e2e

package repositories_test

import (
	"strings"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
)

// optionScenarios give apt options on its command line, which apt does not pass to all hooks.
var optionScenarios = []scenario{
	{name: "an update verifies through the proxy of its command line", only: policy.IndexApt, run: func(c *trial) {
		c.run(`eval "$(apt-config shell parts Dir::Etc::parts/d)"; echo 'Acquire::http::Proxy::127.0.0.1 "http://127.0.0.1:1";' >"$parts/proxy"`)
		const direct = "apt-get -o Acquire::http::Proxy::127.0.0.1=DIRECT "
		c.run(direct + "update")
		c.wantUnpacked(c.run(direct+"--yes upgrade"), c.hello)
	}},
	{name: "an update of other sources alone keeps the stored evidence", only: policy.IndexApt, run: func(c *trial) {
		c.run(c.update)
		c.download(c.fullUpgrade)
		printed := c.run("apt-get update -o Dir::Etc::sourceparts=- -o Dir::Etc::sourcelist=/dev/null -o APT::Get::List-Cleanup=0")
		if strings.Contains(printed, "error") {
			c.t.Errorf("the update complains:\n%s", printed)
		}
		c.wantOffline(c.upgrade, c.hello)
	}},
	{name: "stores evidence after a download that an option asks for", only: policy.IndexApt, run: func(c *trial) {
		c.decide(c.newcomer, evidencetest.Suite, c.Rebuilders...)
		c.listAmongMany(c.newcomer)
		c.run(c.update)
		install := c.install + " " + c.newcomer.name
		c.run(install + " -o APT::Get::Download-Only=true")
		c.wantOffline(install, c.newcomer)
	}},
}
