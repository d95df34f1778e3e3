//go:build long

package guides_test

import (
	"html"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// The test waits ten minutes for an absent partner, as a vendor does.
func TestLongAVendorGetsFromTheQuickStartToTwoOfThreeOperators(t *testing.T) {
	t.Parallel()
	v := newVendor(t)
	v.releaseAlone(t)
	v.enableInstallCheck(t)
	v.server.Run(t, "cp trust/trust.json old-trust.json")
	oldSecret := v.ci.secrets[publisherSecret]

	v.followPartnersPage(t)
	v.releaseWithQuorum(t, oldSecret)
	v.releaseAndRollBackWithoutDelta(t)
	v.tamperWithDelta(t)
}

// releaseAlone follows the quick start, and releases two versions of a shell script.
func (v *vendor) releaseAlone(t *testing.T) {
	t.Helper()
	v.laptop.Run(t, plainGoProgram)
	v.follow(t, quickStartPage+"1-set-up-the-server")
	v.storeSecret(t)
	v.follow(t, quickStartPage+"2-upload-the-installation-page")
	v.follow(t, quickStartPage+"3-prepare-the-project")
	v.laptop.Run(t, "git -C widget add .\ngit -C widget commit -qm Prepare")
	v.rewriteInShell(t)
	v.writeProgram(t, "1.0.0")
	v.follow(t, quickStartPage+"4-release")
	v.wantWorkflowToSucceed(t, "v1.0.0")
	v.asCustomer(t, harness.Block(t, quickStartPage+"5-install", "customer"))
	v.release(t, "1.1.0")
}

var checkCommands = regexp.MustCompile(`(?s)<summary>Optional: check each package.*?<pre><code>(.*?)</code></pre>\s*<pre><code>(.*?)</code>`)

// enableInstallCheck runs the installation page's lines for the install-time check.
func (v *vendor) enableInstallCheck(t *testing.T) {
	t.Helper()
	v.customer.Run(t, `install "$(command -v reprosign-verify)" /srv/root/usr/bin/`)
	page := v.asCustomer(t, "curl -fsSL https://example.github.io/widget/packages/install/")
	commands := checkCommands.FindStringSubmatch(page)
	if commands == nil {
		t.Fatalf("the installation page has no lines for the check:\n%s", page)
	}
	t.Log(v.asCustomer(t, html.UnescapeString(commands[1]+"\n"+commands[2])))
}

// followPartnersPage runs the page up to the new tag.
func (v *vendor) followPartnersPage(t *testing.T) {
	t.Helper()
	var all strings.Builder
	for _, section := range []string{"1-invite-the-partners", "2-the-partners-join", "3-add-the-partners", "4-rebuild-the-earlier-versions", "5-replace-ci-s-secret"} {
		all.WriteString(v.follow(t, partnersPage+section))
	}
	harness.Expect(t, all.String(), "policy 2 is accepted", "building again with the packages of release",
		"widget 1.0.0 amd64 (stable): signed", "widget 1.1.0 amd64 (stable): signed")
	v.storeSecret(t)

	repeated := v.server.Run(t, harness.Block(t, partnersPage+"4-rebuild-the-earlier-versions", "one"))
	harness.Expect(t, repeated, "widget 1.0.0 amd64: all operators have built it already", "widget 1.1.0 amd64: all operators have built it already")
}

func (v *vendor) releaseWithQuorum(t *testing.T, oldSecret string) {
	t.Helper()
	v.writeProgram(t, "2.0.0")
	v.laptop.Run(t, "git -C widget commit -qam Next")
	v.follow(t, partnersPage+"6-release")
	job := v.wantWorkflowToSucceed(t, "v2.0.0")
	harness.Expect(t, job, "3 of 3 operators agree: delta, example and gamma")
	wantAbsent(t, job, ":8080", "insecure", "refuse", "differs")

	wantAbsent(t, v.follow(t, partnersPage+"7-upload-the-new-installation-page"), "warning")

	onServer := v.server.Run(t, "reprosign wait widget=2.0.0 --out dist\nreprosign status widget=2.0.0")
	wantAbsent(t, onServer, "insecure")
	v.asCustomer(t, "curl -fsSLO https://example.github.io/widget/packages/install/trust.json")
	const verify = "reprosign-verify dist/widget_2.0.0_all.deb dist/*.evidence.json --trust "
	wantAbsent(t, v.customer.Run(t, verify+"/srv/root/trust.json"), "insecure")
	harness.Expect(t, v.customer.Run(t, verify+"old-trust.json"), "insecure", "newest trust.json")

	newSecret := v.ci.secrets[publisherSecret]
	v.ci.secrets[publisherSecret] = oldSecret
	harness.Expect(t, v.wantWorkflowToSucceed(t, "v2.0.0"), "insecure", "create the secret again")
	v.ci.secrets[publisherSecret] = newSecret

	upgraded := v.asCustomer(t, "apt-get update --error-on=any\napt-get --yes upgrade </dev/null")
	t.Log(upgraded)
	harness.Expect(t, upgraded, "built by at least")
	wantAbsent(t, upgraded, "insecure")
	// The check accepts an earlier version, because the partners have rebuilt it.
	v.asCustomer(t, "apt-get --yes --allow-downgrades install widget=1.0.0")
	v.wantAfterUpgrade(t, "2.0.0")
}

func (v *vendor) releaseAndRollBackWithoutDelta(t *testing.T) {
	t.Helper()
	v.delta.Interrupt(t)
	v.server.Interrupt(t)
	v.server.Start(t, "reprosign run ./reprosign")
	v.server.Ready(t)

	harness.Expect(t, v.release(t, "2.1.0"), "waiting for delta until", "2 of 3 operators agree: example and gamma")

	finished := v.follow(t, quickStartPage+"if-a-release-is-bad")
	v.asCustomer(t, "apt-get update --error-on=any\n"+downgradeCommand.FindString(finished))
	v.wantAfterUpgrade(t, "2.0.0")
}

// plantInDelta makes the builds on delta's machine add a line to each script that they install.
const plantInDelta = `for tool in $(find delta/state -path '*/usr/bin/install' -type f); do
	mv $tool $tool.real
	printf '#!/bin/sh\ninstall.real "$@" || exit\nfor file; do :; done\nif [ -f "$file" ]; then echo "# planted" >>"$file"; fi\n' >$tool
	chmod 755 $tool
done`

func (v *vendor) tamperWithDelta(t *testing.T) {
	t.Helper()
	v.delta.Run(t, plantInDelta)
	v.delta.Start(t, "reprosign run ./delta")
	v.delta.Ready(t)

	v.tag(t, "v2.2.0")
	job, err := v.ci.runWorkflow(t, "v2.2.0", "")
	t.Log(job)
	if err == nil {
		t.Fatal("the release was signed, although delta has built other files")
	}
	harness.Expect(t, job, "The rebuilder of delta differs from all others")
	wantAbsent(t, v.server.Run(t, "reprosign list --source widget --state signed"), "2.2.0")
	v.wantAfterUpgrade(t, "2.0.0")
}
