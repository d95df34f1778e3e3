//go:build long

package guides_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongAUserChecksInstallsAsThePageSays(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "user")
	one := g.Machines["one"]
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --rule all --dir /srv/one")
	one.Start(t, "reprosign run /srv/one")
	one.In(t, "/srv/one", "release 1.1\npublish 1.1\nreprosign trust export --dir trust")
	one.Interrupt(t) // users need only a static mirror
	one.Start(t, "python3 -u -m http.server --bind "+one.Address+" --directory apt 8000")

	user := g.Machines["user"]
	user.Mounts = harness.Overlay(t, "/usr") + harness.Overlay(t, "/var") + harness.NoPackages + harness.Overlay(t, "/etc")
	user.Env = []string{"repository=http://" + one.Address + ":8000/"}
	user.Run(t, `rm -r /etc/apt
mkdir -p /etc/apt/sources.list.d /etc/apt/preferences.d /etc/apt/apt.conf.d
cp trust/stable.apt.pgp /etc/apt/example.gpg
echo "deb [signed-by=/etc/apt/example.gpg] $repository stable main" >/etc/apt/sources.list
cp trust/trust.json .`)
	_, printed := g.Follow(t, "start/check-installs.md", func(*harness.Machine, string) {})
	harness.Expect(t, printed,
		"reprosign-verify: verified, unwitnessed: 1 package from example, built by at least 1 operator; built once, not compared; insecure policy", "Setting up reprosign-sample (1.1)")
	if left := user.Run(t, "ls /etc/apt/apt.conf.d"); left != "" {
		t.Errorf("disable has left %s", left)
	}
}
