//go:build long

package guides_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// witnessedServer is what the quick start leaves on the server, with the sample package in place of a
// project, and a local Git repository in place of GitHub.
const witnessedServer = `reprosign init --name log.example.org --user-id Example --hsm software --address 192.0.2.1 --repository apt --dir ./reprosign
git config --global url.file:///home/.insteadOf https://github.com/example/
git init -q --bare widget`

const witnessedRemote = "'git+https://github.com/example/widget#gh-pages:packages'"

// serveSamples is the web server from which the partners fetch sources.
const serveSamples = "python3 -u -m http.server --directory reprosign/sample --bind 192.0.2.1 8000"

// witnessedShell defines the functions of [inWitnessed].
const witnessedShell = `source_of() {
	rm -rf /srv/source && mkdir /srv/source
	tar -C /srv/source --strip-components=1 -xf reprosign/sample/reprosign-sample_1.0.tar.gz
	sed -i "s/(1.0)/($1)/" /srv/source/debian/changelog
	(cd reprosign/sample && dpkg-source -b /srv/source)
}
release() {
	test -e reprosign/sample/reprosign-sample_$1.dsc || source_of $1
	version=$1 && shift
	reprosign submit reprosign/sample/reprosign-sample_$version.dsc --suite stable --url-base http://192.0.2.1:8000 \
		--wait --timeout 3m --out dist/$version --evidence dist/$version "$@"
}
check() { reprosign-verify dist/$1/*.deb dist/$1/*.evidence.json --trust $2; }
`

// inWitnessed runs a script on the server. There, `release VERSION [FLAG…]` has a new version of the
// sample signed, and `check VERSION TRUST` verifies it as a customer would.
func inWitnessed(t *testing.T, server *harness.Machine, script string) string {
	t.Helper()
	printed := server.Run(t, witnessedShell+script)
	t.Logf("%s:\n%s", script, printed)
	return printed
}

func startWitnessedServer(t *testing.T, server *harness.Machine) {
	t.Helper()
	server.Start(t, "reprosign run ./reprosign")
	server.Start(t, serveSamples)
	server.Ready(t)
}

// stopWitness presses Ctrl-C in the process that m has started last. Its rebuilder keeps running.
func stopWitness(t *testing.T, m *harness.Machine) {
	t.Helper()
	last := len(m.Running) - 1
	testkit.Check(t, m.Running[last].Process.Signal(os.Interrupt))
	testkit.Check(t, m.Running[last].Wait())
	m.Running = m.Running[:last]
	m.Logs = m.Logs[:len(m.Logs)-1]
}

func wantNoMark(t *testing.T, who, printed string) {
	t.Helper()
	harness.Expect(t, printed, "verified")
	if mark := regexp.MustCompile("unwitnessed|insecure").FindString(printed); mark != "" {
		t.Errorf("%s reads %q:\n%s", who, mark, printed)
	}
}

func TestLongThreeWitnessesEndTheMarkAndOneOfThemMayBeAway(t *testing.T) {
	g := harness.NewGuide(t, "one", "gamma", "delta", "epsilon")
	server := g.Machines["one"]
	follow := func(section string) string {
		_, printed := g.Follow(t, partnersPage+section, func(*harness.Machine, string) {})
		t.Logf("%s:\n%s", section, printed)
		return printed
	}
	server.Run(t, witnessedServer)
	server.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	startWitnessedServer(t, server)
	server.Run(t, "reprosign trust export --dir trust --url https://example.github.io/widget/packages\ncp trust/trust.json alone.json")
	printed := follow("1-invite-the-partners")
	printed += follow("2-the-partners-join")
	printed += follow("3-add-the-partners")
	inWitnessed(t, server, "release 1.0\nreprosign publish --remote "+witnessedRemote+" --keep all dist/1.0/*.deb")
	server.Run(t, "reprosign trust export --dir trust\ncp trust/trust.json partners.json")
	printed += follow("add-witnesses")
	wantAbsent(t, printed, " is absent", "may refuse")

	t.Log("New trust files show no mark, and old ones still verify.")
	server.Run(t, "mkdir -m 700 ci\nbase64 -d secret.txt | tar -xz -C ci\ngit -C widget show gh-pages:packages/install/trust.json >customer.json")
	wantNoMark(t, "the server", inWitnessed(t, server, "release 1.1"))
	wantNoMark(t, "CI", inWitnessed(t, server, "release 1.2 --config ci/config.toml"))
	wantNoMark(t, "a customer", inWitnessed(t, server, "check 1.2 customer.json"))
	harness.Expect(t, inWitnessed(t, server, "check 1.2 partners.json"), "verified, unwitnessed")
	harness.Expect(t, inWitnessed(t, server, "check 1.2 alone.json"), "verified, unwitnessed")

	t.Log("The new trust file verifies an earlier release once its evidence is updated.")
	harness.Expect(t, inWitnessed(t, server, "! check 1.0 customer.json"), "reprosign evidence update")
	inWitnessed(t, server, "reprosign evidence update dist/1.0/*.evidence.json --dashboard http://127.0.0.1:8080 --trust customer.json")
	harness.Expect(t, inWitnessed(t, server, "check 1.0 customer.json"), "verified, unwitnessed")
	const checkPublished = `git clone -q -b gh-pages widget site
sum=$(sha256sum dist/1.0/*.deb | cut -c -64)
reprosign-verify dist/1.0/*.deb site/packages/reprosign/stable/*/$sum.json --trust customer.json`
	harness.Expect(t, server.Run(t, checkPublished), "policy 3 is pinned", "verified, unwitnessed")

	inWitnessed(t, server, "reprosign publish --remote "+witnessedRemote+" dist/1.2/*.deb")

	t.Log("One witness is away.")
	stopWitness(t, g.Machines["epsilon"])
	wantNoMark(t, "the server", inWitnessed(t, server, "release 1.3"))
	server.Interrupt(t)
	startWitnessedServer(t, server)
	wantNoMark(t, "the restarted server", inWitnessed(t, server, "release 1.4"))

	t.Log("Two witnesses are away.")
	stopWitness(t, g.Machines["delta"])
	wantWayOut(t, server)
	server.Interrupt(t)
	server.Start(t, "reprosign run ./reprosign") // It does not become ready.
	wantWayOut(t, server)

	t.Log("The admins take the way out.")
	server.Start(t, serveSamples)
	harness.Expect(t, server.Run(t, strings.Replace(removeTwoWitnesses, "ADMIN-KEY", firstAdmin, 1)), "if gamma is absent, nothing is signed")
	harness.Expect(t, g.Machines["gamma"].Run(t, "reprosign countersign policy-4.json --key gamma/private/admin/gamma.pem"), "if gamma is absent, nothing is signed")
	wantAbsent(t, server.Run(t, "reprosign policy edit policy-4.json"), "--remove-witness")
	harness.Expect(t, inWitnessed(t, server, "release 1.5"), "verified")
	harness.Expect(t, inWitnessed(t, server, "! check 1.5 customer.json"), "ask the admins for the new one")
}

const removeTwoWitnesses = "reprosign policy edit --remove-witness witness.delta.example --remove-witness witness.epsilon.example --key ADMIN-KEY"

// wantWayOut checks that doctor and the waiting commands name the two absent witnesses, and the command that removes them.
func wantWayOut(t *testing.T, server *harness.Machine) {
	t.Helper()
	for _, command := range []string{
		witnessedShell + "release 1.5 --timeout 8s",
		"reprosign wait reprosign-sample=1.5 --timeout 1s",
		"reprosign publish --remote " + witnessedRemote + " dist/1.4/*.deb --timeout 1s",
		"reprosign rollback reprosign-sample --remote " + witnessedRemote + " --reason test --timeout 1s",
		"reprosign doctor reprosign",
	} {
		awaitOutput(t, server, command, "`"+removeTwoWitnesses+"`")
	}
}
