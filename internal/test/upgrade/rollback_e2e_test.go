//go:build e2e

package upgrade_test

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2ERepositoriesOfAReleasedVersionRollBackAndGoOn(t *testing.T) {
	t.Parallel()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	eachWith(t, "rollback", func(t *testing.T, then released) {
		s := startRolledBack(t, then, today)
		c := servedClient(t, then, today, s.outside)

		// The recorded rollback is finished, so repeating it changes nothing.
		s.rollBack(t, "hello=1.2")
		c.wantOffered(t, "1.1", "1.3")

		// The record begins with 1.3, so the command cannot know whether the name alone means that version.
		harness.Expect(t, s.shell(t, "! reprosign rollback hello --dir www/apt 2>&1"), "`reprosign rollback hello=1.3-1 --dir www/apt`")

		// This rollback must pass over the withdrawn version 1.2. From then on, the name alone means 1.3.
		printed := s.rollBack(t, "hello=1.3-1")
		harness.Expect(t, printed[managers[0].name], "still lists the bad version")
		c.wantDowngraded(t, printed, "1.1")
		for _, repeated := range s.rollBack(t, "hello") {
			harness.Expect(t, repeated, "nothing to roll back")
		}

		// Version 1.0 left both indexes before the upgrade.
		s.rollBack(t, "hello=1.1")
		c.wantOffered(t, "1.0")

		// The apt repository still keeps two versions, although nobody passes --keep again.
		s.shell(t, deliver, "2.0", testkit.Patience.String())
		c.wantOffered(t, "1.0", "2.0")
		s.reprosign(t, "log", "verify", "http://"+s.mapAddress("127.0.0.1:8080"))
	})
}

// startRolledBack starts today's programs on the installation in the directory rollback, whose
// signer uses a key program. It renews the policy, which one day will have expired.
func startRolledBack(t *testing.T, then released, today string) site {
	t.Helper()
	s := site{vendor{upgraded: layOutState(t, then, siteSettings), today: today, outside: then.outside(t)}}
	testkit.Check(t, os.Symlink(today, s.path("bin")))
	s.machine("coordinator").prepare(t, then, today)
	s.run(t, "coordinator")
	s.reprosign(t, "policy", "edit", "--renew", "--key", "coordinator/private/admin/example.pem")
	s.run(t, "alpha")
	s.machine("coordinator").awaitProcesses(t)
	return s
}

// rollBack takes a package back in both repositories, and returns what the command printed for each package manager.
func (s site) rollBack(t *testing.T, what string) map[string]string {
	t.Helper()
	const script = `reprosign rollback "$1" --dir "www/$2" --timeout "$3" --reason broken --key "$DIR/coordinator/private/admin/example.pem" 2>&1`
	printed := map[string]string{}
	for _, m := range managers {
		printed[m.name] = s.shell(t, script, what, m.name, testkit.Patience.String())
		t.Log(printed[m.name])
	}
	return printed
}

// wantDowngraded runs the commands that a rollback has printed for users, and checks the installed version.
func (c client) wantDowngraded(t *testing.T, printed map[string]string, version string) {
	t.Helper()
	for _, m := range managers {
		advice := regexp.MustCompile("users downgrade with `(.+)`").FindStringSubmatch(printed[m.name])
		if advice == nil {
			t.Fatalf("no command for the users of %s", m.name)
		}
		c.wantVerified(t, m, "yes | ("+advice[1]+")")
		c.wantInstalled(t, m, version)
	}
}

// wantOffered checks that apt lists these versions of hello for both architectures, and that both
// package managers verify and install the last of them, which must be the highest.
func (c client) wantOffered(t *testing.T, versions ...string) {
	t.Helper()
	for _, architecture := range []string{"amd64", "arm64"} {
		if got := c.listedVersions(t, architecture); !slices.Equal(got, versions) {
			t.Errorf("apt lists the versions %q for %s, want %q", got, architecture, versions)
		}
	}
	highest := versions[len(versions)-1]
	install := map[string]string{
		"apt":    "apt-get update; apt-get --yes --allow-downgrades install hello=" + highest + "-1",
		"pacman": "pacman --noconfirm -Syy hello",
	}
	for _, m := range managers {
		c.wantVerified(t, m, install[m.name])
		c.wantInstalled(t, m, highest)
	}
}

// listedVersions returns the sorted versions of hello in apt's list for an architecture.
func (c client) listedVersions(t *testing.T, architecture string) (versions []string) {
	t.Helper()
	list := contentOf(t, c.outside, "www/apt/dists/releases/main/binary-"+architecture+"/Packages")
	for _, match := range regexp.MustCompile(`/hello_(.+)-1_`).FindAllSubmatch(list, -1) {
		versions = append(versions, string(match[1]))
	}
	slices.Sort(versions)
	return versions
}
