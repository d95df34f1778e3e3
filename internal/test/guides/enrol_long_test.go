//go:build long

package guides_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// exportForUsers exports the trust files into the directory trust, and returns what is printed for users.
func exportForUsers(t *testing.T, server *harness.Machine, dir string) (lines, checksum string) {
	t.Helper()
	hints := server.In(t, dir, "reprosign trust export --dir trust 2>&1 >/dev/null")
	_, lines, found := strings.Cut(hints, "\n\n")
	if !found {
		t.Fatalf("there are no lines for users:\n%s", hints)
	}
	harness.Expect(t, server.Run(t, "sed 's/^ *//' trust/README"), lines)
	checksum = regexp.MustCompile(`the trust file has policy \d+ with the checksum [0-9a-f]{64}`).FindString(hints)
	if checksum == "" {
		t.Fatalf("there is no checksum:\n%s", hints)
	}
	return lines, checksum
}

// mirrorFor serves a directory, and gives a user its URL and a system of their own.
func mirrorFor(t *testing.T, user, server *harness.Machine, dir string) {
	t.Helper()
	server.Interrupt(t) // users need only a static mirror
	server.Start(t, "python3 -u -m http.server --bind "+server.Address+" --directory "+dir+" 8000")
	server.Ready(t)
	user.Mounts = harness.Overlay(t, "/usr") + harness.Overlay(t, "/var") + harness.NoPackages + harness.Overlay(t, "/etc")
	user.Env = []string{"repository=http://" + server.Address + ":8000/"}
}

func TestLongTheExportedLinesEnableTheCheckForApt(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "user")
	one := g.Machines["one"]
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --rule all --dir /srv/one")
	one.Start(t, "reprosign run /srv/one")
	one.In(t, "/srv/one", "release 1.1\npublish 1.1")
	lines, checksum := exportForUsers(t, one, "/srv/one")

	user := g.Machines["user"]
	mirrorFor(t, user, one, "apt")
	user.Run(t, "rm -r /etc/apt\nmkdir -p /etc/apt/sources.list.d /etc/apt/preferences.d /etc/apt/apt.conf.d")
	harness.Expect(t, user.Run(t, "cd trust\n"+lines), checksum)
	harness.Expect(t, user.Run(t, "apt-get install -y reprosign-sample"),
		"1 package from log-example-org-stable-apt, built by at least 1 operator", "Setting up reprosign-sample (1.1)")
}

func TestLongTheExportedLinesEnableTheCheckForPacman(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "user")
	one := g.Machines["one"]
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository pacman --suite stable --rule all --dir /srv/one")
	one.Start(t, "reprosign run /srv/one")
	one.In(t, "/srv/one", "reprosign publish www")
	lines, checksum := exportForUsers(t, one, "/srv/one")

	user := g.Machines["user"]
	mirrorFor(t, user, one, "www")
	user.Run(t, `rm -rf /etc/pacman.d /var/lib/pacman
mkdir -p /etc/pacman.d/gnupg /var/lib/pacman
echo disable-dirmngr >/etc/pacman.d/gnupg/gpg.conf
printf '[options]\nArchitecture = auto\n' >/etc/pacman.conf
pacman-key --init`)
	for range 2 { // the second time adds no second section
		harness.Expect(t, user.Run(t, "cd trust\n"+lines), checksum)
	}
	if listed := user.Run(t, "pacman-conf --repo-list"); listed != "stable\n" {
		t.Errorf("pacman has the repositories %q, want stable", listed)
	}
	harness.Expect(t, user.Run(t, "reprosign-verify status"), "log-example-org-stable-")
}
