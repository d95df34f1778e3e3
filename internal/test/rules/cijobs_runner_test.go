package rules_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/scaffold/yamlnode"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// runStep runs a script in dir as a runner with current Ubuntu does, and returns what it prints.
// Programs in dir/bin replace the machine's programs.
func runStep(t *testing.T, dir, script string, env ...string) string {
	t.Helper()
	bash := exec.CommandContext(t.Context(), "bash", "-eo", "pipefail", "-c", script)
	bash.Dir = dir
	path := dir + "/bin:" + testkit.Path("internal/test/testkit/testdata/ubuntu") + ":" + os.Getenv("PATH")
	bash.Env = append([]string{"PATH=" + path, "RUNNER_TEMP=" + dir}, env...)
	said, err := bash.CombinedOutput()
	if err != nil {
		t.Fatalf("%s\n%v: %s", script, err, said)
	}
	return string(said)
}

func TestThePublishersSecretIsUnpackedHoweverItWasPasted(t *testing.T) {
	secret := runStep(t, t.TempDir(), "printf settings >config.toml; tar -cz config.toml | base64 -w0")
	unpacking := regexp.MustCompile(`\b.*base64 -d.*`)
	for _, file := range []string{
		"docs/guides/ci.md", "deploy/ci/github-apt.yml", "deploy/ci/gitlab-apt.yml", "deploy/ci/github-release.yml", "deploy/ci/gitlab-release.yml",
	} {
		t.Run(file, func(t *testing.T) {
			script := string(unpacking.Find(testkit.Must(os.ReadFile(testkit.Path(file)))))
			if strings.Contains(file, "gitlab") { // GitLab's variable names a file
				script = "printenv PUBLISHER_SECRET >variable; PUBLISHER_SECRET=variable\n" + script
			}
			for _, pasted := range []string{secret, secret + "\r\n", secret + " ", "\ufeff" + secret + "\u00a0", secret[:70] + "\r\n\t" + secret[70:]} {
				got := runStep(t, t.TempDir(), "mkdir ci\n"+script+"\ncat ci/config.toml", "dir=ci", "work=.", "PUBLISHER_SECRET="+pasted)
				if got != "settings" {
					t.Errorf("%q: got %q", pasted, got)
				}
			}
		})
	}
}

// runRebuilderJob runs the steps of the rebuilder's job for GitHub in dir, and returns what they print.
// Each call of apt-get and of the rebuilder adds its proxy to the file dir/proxies.
func runRebuilderJob(t *testing.T, dir string, env ...string) string {
	t.Helper()
	digest := runStep(t, dir, `mkdir bin
printf '#!/bin/sh\necho "$HTTPS_PROXY $no_proxy" >>proxies\n' | tee bin/apt-get >bin/reprosign-rebuilder
echo '#!/bin/sh' >bin/curl
chmod +x bin/*
tar -cz ./bin | tee reprosign.tar.gz | sha256sum | head -c 64`)
	secret := runStep(t, t.TempDir(), "touch rebuilder.toml; tar -cz rebuilder.toml | base64 -w0")
	env = append(env, "INSTALL_SHA256="+digest, "STATE=state", "REBUILDER_SECRET="+secret)
	text := testkit.Must(os.ReadFile(testkit.Path("deploy/ci/github-rebuilder.yml")))
	var said strings.Builder
	for _, step := range testkit.Must(yamlnode.Parse(string(text))).Get("jobs").Get("rebuild").Get("steps").Items() {
		said.WriteString(runStep(t, dir, step.Text("run"), env...))
	}
	return said.String()
}

func TestTheRebuilderJobForGitHubPassesTheProxyThroughSudo(t *testing.T) {
	const proxy = `http://user:password$'";@proxy.example.net`
	dir := t.TempDir()
	said := runRebuilderJob(t, dir, "HTTPS_PROXY="+proxy, "no_proxy=a, b")
	if got, want := runStep(t, dir, "uniq proxies"), proxy+" a, b\n"; got != want {
		t.Errorf("apt-get and the rebuilder got %q, want %q", got, want)
	}
	if strings.Contains(said, "password") {
		t.Errorf("the proxy's password is in a log:\n%s", said)
	}
}

func TestTheRebuilderJobForGitHubWorksAfterAKilledRun(t *testing.T) {
	dir := t.TempDir()
	runStep(t, dir, "mkdir -p state/secret; touch state/secret/rebuilder.toml")
	runRebuilderJob(t, dir)
	if left := runStep(t, dir, "find state -name rebuilder.toml"); left != "" {
		t.Errorf("the job has left its secret behind: %s", left)
	}
}
