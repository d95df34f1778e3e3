//go:build e2e

package upgrade_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EEachSignerOfAReleasedVersionGoesOnAlone(t *testing.T) {
	t.Parallel()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	eachWith(t, "machines", func(t *testing.T, then released) {
		s := site{vendor{upgraded: layOutState(t, then, siteSettings), today: today, outside: then.outside(t)}}
		s.machine("coordinator").prepare(t, then, today)
		s.startAllButSigners(t)
		s.shell(t, submitAgain)
		c := servedClient(t, then, today, s.outside)
		s.wantDelivered(t, c, "signer1", "2.0")
		s.wantDelivered(t, c, "signer2", "2.1")
		s.shell(t, verifyReleases, "http://"+s.mapAddress("127.0.0.1:8080"))
	})
}

func TestE2EBackupsOfAReleasedVersionReplaceEveryMachine(t *testing.T) {
	t.Parallel()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	eachWith(t, "machines", func(t *testing.T, then released) {
		s := site{vendor{upgraded: &upgraded{dir: installationDir(t), settings: siteSettings}, today: today, outside: then.outside(t)}}
		s.shell(t, restoreMachines, testkit.Must(filepath.Abs(filepath.Join(then.dir, "backups"))))
		s.mapAddress = s.relocate(t)
		s.startAllButSigners(t)
		c := servedClient(t, then, today, s.outside)
		s.wantDelivered(t, c, "signer1", "2.0")
		s.wantDelivered(t, c, "signer2", "2.1")
		s.shell(t, verifyReleases, "http://"+s.mapAddress("127.0.0.1:8080"))
	})
}

const (
	siteSettings = "coordinator/config.toml"
	thenMirror   = "127.0.0.1:28482" // of the locked dependencies
)

// Scripts for [vendor.shell].
const (
	// $1 is the directory of the backups. The coordinator comes first, because it begins the next log.
	restoreMachines = `unset REPROSIGN_CONFIG
reprosign restore "$1/coordinator.age" --identity first.key --dir "$DIR/coordinator" --trust trust/trust.json --evidence www
for name in signer1 signer2; do
	reprosign restore "$1/$name.age" --identity first.key --dir "$DIR/$name" --trust "$DIR/coordinator/policy.json" --evidence www
done
for name in alpha beta; do
	reprosign restore "$1/$name.age" --identity first.key --dir "$DIR/$name"
done`

	// $1 is the new last day. The certificates of the indexes last until 2099.
	extendOnBothSigners = `unset REPROSIGN_CONFIG
for key in stable releases; do
	reprosign-signer key extend "$DIR/signer1/certificates/$key.asc" --until "$1" --config "$DIR/signer1/signer.toml"
done
reprosign invite signer --to third.pub --dir "$DIR/signer1" >signer2.age
reprosign join signer2.age --role signer --identity third.key --dir "$DIR/signer2"`

	// The tag must still lead to the release of then, whose id names the evidence. Its files are
	// not downloaded, because coordinator and rebuilders delete them after some time.
	submitAgain = `reprosign submit hello@v1.2 --suite releases --no-environment --wait --timeout 0 --evidence again
test -e "again/$(basename dist/1.2/*.evidence.json)"`

	// $1 is the version, and $2 is how long each step may take.
	deliver = `git -C hello tag -sm "$1" "v$1"
reprosign submit "hello@v$1" --suite releases --no-environment --wait --timeout "$2" --out "dist/$1"
reprosign publish www/apt "dist/$1"/*.deb --timeout "$2"
reprosign publish www/pacman "dist/$1"/*.zst --timeout "$2"`

	// $1 is the dashboard. Version 1.0 is withdrawn.
	verifyReleases = `reprosign trust export --dir trust
export REPROSIGN_TRUST="$PWD/trust/trust.json"
reprosign log verify "$1"
for release in dist/1.1 dist/1.2 dist/2.*; do
	reprosign evidence update "$release"/*.evidence.json --dashboard "$1"
	reprosign-verify --dir "$release" --trust trust/trust.json --operators 2
	(cd "$release" && sha256sum --check SHA256SUMS)
done`
)

// site is the installation in the directory machines of a released version. Each
// machine has a directory in it.
type site struct{ vendor }

// machine returns the part of the installation that one machine has.
func (s site) machine(name string) *upgraded { return &upgraded{dir: s.path(name)} }

// run starts the processes of a machine, which end with the test.
func (s site) run(t *testing.T, name string) {
	t.Helper()
	harness.StartUnit(t, s.dir, name, "reprosign", "run", s.path(name))
}

// startAllButSigners also renews certificates and policy, which one day will have expired.
func (s site) startAllButSigners(t *testing.T) {
	t.Helper()
	testkit.Check(t, os.Symlink(s.today, s.path("bin")))
	serve(t, s.mapAddress(thenMirror), filepath.Join(s.outside, "www"))
	s.startHSM(t, s.mapAddress(thenHSM), "hsm.state")
	s.shell(t, extendOnBothSigners, time.Now().AddDate(10, 0, 0).Format(time.DateOnly))
	s.run(t, "coordinator")
	s.reprosign(t, "policy", "edit", "--renew", "--key", "coordinator/private/admin/example.pem")
	s.run(t, "alpha")
	s.run(t, "beta")
}

// wantDelivered checks that a version is released, published and installed while only one signer runs.
func (s site) wantDelivered(t *testing.T, c client, signer, version string) {
	t.Helper()
	t.Run(signer, func(t *testing.T) { // the signer ends with it
		s.run(t, signer)
		s.machine(signer).awaitProcesses(t)
		s.shell(t, deliver, version, testkit.Patience.String())
		for _, m := range managers {
			c.wantUpgraded(t, m, version)
		}
	})
}
