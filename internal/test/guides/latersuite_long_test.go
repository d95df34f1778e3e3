//go:build long

package guides_test

import (
	"regexp"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// unsignedWidget pushes an unsigned tag of a project that builds a deb, and then commits more.
const unsignedWidget = `git init -q --bare widget.git
git clone -q widget.git widget
cd widget
git config user.name Maintainer
git config user.email maintainer@example.org
git config user.signingKey /home/maintainer
git config gpg.format ssh
printf 'Package: widget\nVersion: 1.0\nArchitecture: all\nMaintainer: M <m@example.org>\nDescription: widget\n' >control
cat >.reprosign.yaml <<'END'
name: widget
command: install -Dm644 control root/DEBIAN/control && dpkg-deb --root-owner-group -b root widget_1.0_all.deb
outputs: ['*.deb']
END
git add .
git commit -qm Begin
git tag v1.0
git push -q origin v1.0
git rm -q control
git commit -qm 'Break the build'`

func TestLongTheAdviceLeadsFromALaterGitSuiteToARepository(t *testing.T) {
	t.Parallel()
	one := installationWithHostPrograms(t)
	// advised runs a command that must fail, and returns the advised command that begins with prefix.
	advised := func(command, prefix string) string {
		t.Helper()
		said := one.Run(t, "if "+command+"; then exit 1; fi")
		advice := regexp.MustCompile(prefix + ".*").FindString(said)
		if advice == "" {
			t.Fatalf("%s does not advise %s:\n%s", command, prefix, said)
		}
		return advice
	}
	added := one.Run(t, `ssh-keygen -q -t ed25519 -N '' -f maintainer
reprosign invite publisher >invitation.json
reprosign join invitation.json --role publisher --name ci --dir ci
reprosign policy edit --add ci/publisher-request.txt --key `+firstAdmin+`
reprosign index add first --repository apt --rule all
reprosign suite add releases --git --tag-key widget=maintainer.pub`)
	one.Run(t, unsignedWidget)

	const ci = "reprosign --config ci/config.toml "
	const submit = ci + "submit git+file:///home/widget.git@v1.0 --suite releases --no-environment --wait --out dist"
	allowSuite := advised(submit, "reprosign suite add")
	one.Run(t, allowSuite)
	harness.Expect(t, one.Run(t, allowSuite), "Nothing to do")
	one.Run(t, "cd widget && "+advised(submit, "git tag --sign"))
	one.Run(t, submit)

	const publish = ci + "publish ./apt dist/*.deb --suite "
	allowIndex := advised(publish+"stable --index first", "reprosign index add")
	one.Run(t, allowIndex)
	harness.Expect(t, added, allowSuite, allowIndex)

	addIndex := advised(publish+"releases", "reprosign index add")
	harness.Expect(t, advised(publish+"stable --index first", "reprosign index add"), addIndex)
	harness.Expect(t, one.Run(t, ci+"explain dist/*.deb"), "does not count for index", addIndex)
	one.Run(t, addIndex)
	one.Run(t, publish+"releases")
	harness.Expect(t, one.Run(t, ci+"explain dist/*.deb"), "with --suite releases --index apt")
}
