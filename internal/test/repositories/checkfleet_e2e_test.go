//go:build e2e

package repositories_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var grepCommand = regexp.MustCompile(`grep [^\r\n]*`)

// fleetScenarios have what an administrator needs who does not watch each machine.
var fleetScenarios = []scenario{
	{name: "the status has the last refused transaction", run: func(c *checkFixture) {
		c.wantRefusal(c.offer(c.unbuilt), noEvidence)
		harness.Expect(c.t, c.run(c.verifier("status")), "last refused transaction", c.unbuilt.version(), noEvidence)

		var status struct {
			LastRefusal struct {
				Packages []struct {
					SHA256 string `json:"sha256"`
				} `json:"packages"`
			} `json:"lastRefusal"`
		}
		printed := c.run(c.verifier("status", "--output", "json"))
		testkit.Check(c.t, json.Unmarshal([]byte(printed), &status))
		refused := status.LastRefusal.Packages
		if len(refused) != 1 {
			c.t.Fatalf("the status is:\n%s", printed)
		}
		if refused[0].SHA256 != c.digest(c.unbuilt).String() {
			c.t.Errorf("the status names the file %s", refused[0].SHA256)
		}
	}},
	{name: "the status fails if apt does not run a hook", only: policy.IndexApt, run: func(c *checkFixture) {
		for _, line := range []string{
			"#clear DPkg::Pre-Install-Pkgs;",
			"#clear DPkg::Tools;",
			"#clear APT::Update;",
			`Binary::apt::DPkg::Pre-Install-Pkgs::reprosign-verify "true";`,
		} {
			c.configureApt(line)
			printed := c.wantNoChange(c.verifier("status"))
			harness.Expect(c.t, printed, "apt does not run the check")
			harness.Expect(c.t, c.wantNoChange(c.enableScript()), "apt does not run the check")
			harness.Expect(c.t, c.attempt(grepCommand.FindString(printed)), "99local:1:")
		}
		c.configureApt("")
		c.run(c.verifier("status"))
	}},
	{name: "each line during an update names the program", only: policy.IndexApt, run: func(c *checkFixture) {
		testkit.Check(c.t, os.Remove(c.served(noticesPath)))
		c.listByHand(truthful(c.unbuilt))
		printed := c.run("apt-get -qq update") // apt itself then prints nothing
		c.wantAlarm(printed)
		for line := range strings.Lines(printed) {
			if !strings.HasPrefix(line, "reprosign-verify: ") {
				c.t.Errorf("the update printed %q", line)
			}
		}
	}},
	{name: "a roll-back removes every file of the index", only: policy.IndexApt, run: func(c *checkFixture) {
		c.run(c.update)
		lists := filepath.Join(c.root, "var/lib/apt/lists")
		before := filesBelow(c.t, lists)
		release := testkit.Must(filepath.Glob(filepath.Join(lists, "*_repo_dists_*_InRelease")))[0]
		c.listByHand(truthful(c.unbuilt))
		c.run(c.interruptedUpdate)
		// An update with another language or architecture stores files that the next command does not ask for.
		for _, name := range []string{"main_i18n_Translation-de", "main_binary-arm64_Packages"} {
			testkit.Check(c.t, os.WriteFile(strings.TrimSuffix(release, "InRelease")+name, nil, 0o644))
		}
		c.wantAlarm(c.attempt(c.verifier("refresh")))
		if diff := cmp.Diff(before, filesBelow(c.t, lists)); diff != "" {
			c.t.Errorf("apt's lists (-before +after):\n%s", diff)
		}
	}},
}

func TestE2EStatusSaysSoIfItMayNotReadAptsConfiguration(t *testing.T) {
	t.Parallel()
	h := newHistory(t, policy.IndexApt)
	c := h.newCheckFixture(t, debianApt(debianSystem(t, debian12), "apt-get"))
	c.run(`cp --remove-destination "$(readlink /usr/bin/reprosign-verify)" /usr/bin`) // other users cannot enter the test's directory
	c.enableCheck()
	const asNobody = "setpriv --reuid=nobody reprosign-verify status"
	c.configureApt("")
	c.run(asNobody)
	for _, file := range []string{"/etc/apt/apt.conf.d/99local", "/etc/apt/sources.list.d/0.list"} {
		c.run("chmod 600 " + file)
		harness.Expect(t, c.wantNoChange(asNobody), "may not read "+file, "as root")
		c.run("reprosign-verify status")
	}
}
