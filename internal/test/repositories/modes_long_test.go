//go:build long

package repositories_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Each tool publishes with strict umasks, in a closed copy, and for a group. After each run, another
// user must be able to read what is served, and nothing else.
func TestLongAWebServerCanReadWhatEachWriterPublishes(t *testing.T) {
	testkit.Require(t, testkit.Root)
	programs := t.TempDir()
	harness.BuildCommand(t, programs)
	testkit.Check(t, os.Chmod(filepath.Dir(programs), 0o755))
	// Not t.Parallel, which runs as many tests as there are cores. These mostly wait.
	var all sync.WaitGroup
	for _, tool := range repoTools {
		all.Go(func() {
			t.Run(tool.name, func(t *testing.T) {
				m := modes{newRepoFixture(t, tool, programs)}
				m.must(os.Chmod(filepath.Dir(m.in("")), 0o755))
				if tool.name == "reprepro" {
					m.signTheFilesOfAnotherTool()
					return
				}
				m.publishWithEachUmask()
				m.repairACopy()
				m.keepAClosedTop()
				m.shareWithAGroup()
			})
		})
	}
	all.Wait()
}

// modes is a repository whose operator has a strict umask.
type modes struct{ *repoFixture }

// Ids that no user or group of the machine needs to have.
const webServer, team = 61000, 61001

func (m modes) shell(script string, args ...string) string {
	m.t.Helper()
	return m.Run(m.t, 0, append([]string{"sh", "-ec", script, "sh"}, args...)...)
}

// withUmask returns a command that runs another command with a umask.
func withUmask(umask string, command ...string) []string {
	return append([]string{"sh", "-c", "umask " + umask + `; exec "$@"`, "sh"}, command...)
}

// asUser returns a command that runs another command as a user with one further group.
func asUser(user, group int, command ...string) []string {
	return append([]string{"setpriv", fmt.Sprint("--reuid=", user), fmt.Sprint("--regid=", user), fmt.Sprint("--groups=", group)}, command...)
}

// publish publishes an edit with a umask. The files that the operator or aptly has written for it are closed too.
func (m modes) publish(umask string, e edit) string {
	m.t.Helper()
	command := m.tool.command(m.repoFixture, e)
	if e.add != nil {
		m.shell(`find . -name "*$1" -type f -exec chmod go= {} +`, e.add.path)
	}
	return m.Run(m.t, 0, withUmask(umask, command...)...)
}

func (m modes) add(umask, name string) string {
	m.t.Helper()
	f := m.packed(name, 1)
	m.rebuild(f)
	return m.publish(umask, edit{add: f})
}

// wantClosed wants the web server to be able to read all that it is asked for, except these paths.
// Clients get the content of hidden directories only through links.
func (m modes) wantClosed(want ...string) {
	m.t.Helper()
	find := asUser(webServer, webServer, "find", "-L", "www", "-type", "d", "-name", ".*", "-prune", "-o",
		"(", "!", "-readable", "-o", "-type", "d", "!", "-executable", ")", "-prune", "-print")
	got := strings.Fields(m.Run(m.t, 0, find...))
	slices.Sort(got)
	if !slices.Equal(got, want) {
		m.t.Fatalf("the web server cannot read %q, want %q", got, want)
	}
}

// ownsTop reports whether the writer creates the top directory, and not the operator.
func (m modes) ownsTop() bool { return m.tool.name != "repo-add" }

func (m modes) publishWithEachUmask() {
	if m.ownsTop() {
		m.shell("rmdir www")
	}
	for _, umask := range []string{"077", "027"} {
		m.add(umask, "a"+umask)
		m.wantClosed()
		m.publish(umask, edit{})
		m.wantClosed()
	}
	if strings.HasPrefix(m.tool.name, "publish") {
		m.shell("mv www lost")
		m.Run(m.t, 0, withUmask("077", "./sign", "www", "lost", "--restore", "--yes")...)
		m.wantClosed()
	}
}

// repairACopy closes all files as a copy does, with links and without, and publishes no change.
func (m modes) repairACopy() {
	secrets := []string{"www/dists/secret", "www/pool/secret", "www/reprosign/stable/secret", "www/secret"}
	if m.tool.format == policy.IndexPacman {
		secrets = []string{"www/next-2-1-any.pkg.tar.zst", "www/reprosign/stable/secret", "www/secret"}
	}
	m.shell(`umask 077; touch "$@"`, secrets...)
	for _, copying := range []string{"umask 027; cp -R", "umask 077; cp -RL"} {
		m.shell(copying + " www copy; rm -r www; mv copy www")
		if !m.ownsTop() {
			m.shell("chmod 755 www")
		}
		m.publish("027", edit{})
		m.wantClosed(secrets...)
	}
	m.shell(`rm "$@"`, secrets...)
	if got := m.install(); len(got) != 2 {
		m.t.Errorf("a client installs %v, want two packages", got)
	}
}

func (m modes) keepAClosedTop() {
	m.shell("chmod 700 www")
	m.publish("027", edit{})
	m.wantClosed("www")

	m.shell(`chgrp -R "$1" www; chmod 750 www; chmod -R o= www`, fmt.Sprint(webServer))
	m.add("077", "closed")
	m.wantClosed()
	if mode := m.shell("stat -c %a www"); mode != "750\n" {
		m.t.Errorf("the top directory has got the mode %s", mode)
	}
}

// shareWithAGroup prepares the repository as the reference says, and lets two users take turns. The first
// of them finds the lock and the unfinished work of a third user.
func (m modes) shareWithAGroup() {
	m.shell(`chgrp -R "$1" www; chmod -R g+w www; find www -type d -exec chmod g+s {} +; chmod 2775 www`, fmt.Sprint(team))
	m.shell(`sed -i 's|^exec .*/aptly-sign|exec reprosign hook aptly|; s|^exec .*/repo-sign|exec reprosign hook pacman|' sign`) // the checkout may be closed
	seed := m.Seeds[bus.Identity{Role: bus.RolePublisher, Name: m.Publisher.Name()}]
	interrupted := m.packed("interrupted", 1)
	m.rebuild(interrupted)
	m.runInterrupted(edit{add: interrupted}, syscall.SIGKILL)
	for turn := range 3 {
		user := team + 1 + turn%2
		home := m.in(fmt.Sprint(user))
		m.shell(`mkdir -p "$1"; cp publisher.pem "$1/key"; cp "$2" "$1/seed"; chown -R "$3" "$1"`, home, seed, fmt.Sprint(user))
		f := m.packed(fmt.Sprint("turn", turn), 1)
		m.rebuild(f)
		command := m.tool.command(m.repoFixture, edit{add: f})
		if m.tool.name == "aptly" { // the user could link this package, but could not repair the link
			m.shell(`chmod -R a+rX aptly; find aptly -name "*$1" -exec chgrp "$2" {} + -exec chmod 660 {} +`, f.path, fmt.Sprint(team))
		}
		command = append([]string{"env", "HOME=" + home, "REPROSIGN_KEY=" + home + "/key", "REPROSIGN_NATS_SEED=" + home + "/seed"}, command...)
		if said := m.Run(m.t, 0, asUser(user, team, withUmask("077", command...)...)...); strings.Contains(said, "web server") {
			m.t.Errorf("a run of user %d warns:\n%s", user, said)
		}
		m.wantClosed()
	}
}

// signTheFilesOfAnotherTool checks the two writers that add only signatures and evidence to an index.
func (m modes) signTheFilesOfAnotherTool() {
	wantOwnFilesOpen := func() {
		m.t.Helper()
		m.shell(`chmod a+rx www/dists www/dists/stable; chmod -R a+rX www/pool www/dists/stable/main`)
		m.wantClosed()
	}
	for _, umask := range []string{"077", "027"} {
		harness.Expect(m.t, m.add(umask, "a"+umask), "run reprepro with umask 022")
		wantOwnFilesOpen()
	}
	if said := m.add("022", "usual"); strings.Contains(said, "umask") {
		m.t.Errorf("the hook warns of the usual umask:\n%s", said)
	}
	for _, before := range []string{"rm www/dists/stable/InRelease* www/dists/stable/Release.gpg", "chmod -R go= www/reprosign www/dists/stable/InRelease*"} {
		m.shell(before)
		m.Run(m.t, 0, withUmask("077", "reprosign", "index", "sign", "www/dists/stable/Release")...)
		m.wantClosed()
	}
	m.shell("chmod 600 www/dists/stable/Release")
	harness.Expect(m.t, m.Run(m.t, 0, "reprosign", "index", "sign", "www/dists/stable/Release"), "run chmod a+rX on the index")
	m.shell("chmod a+rX www/dists/stable/Release")
	m.wantClosed()
}
