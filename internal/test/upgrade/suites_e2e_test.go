//go:build e2e

package upgrade_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2ESuitesOfAReleasedVersionGoOnSigning(t *testing.T) {
	t.Parallel()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	eachWith(t, "suites", func(t *testing.T, then released) {
		v := vendor{upgraded: layOutState(t, then, "config.toml"), today: today, outside: then.outside(t)}
		v.prepare(t, then, today)
		v.placeAnswers(t)
		v.startHSM(t, v.mapAddress(thenHSM), "hsm.state")
		v.start(t)
		v.shell(t, signAgain)
		v.wantContinued(t)
	})
}

func TestE2EBackupsOfAReleasedVersionReplaceMachineAndHSM(t *testing.T) {
	t.Parallel()
	today := t.TempDir()
	harness.BuildPrograms(t, today)
	eachWith(t, "suites", func(t *testing.T, then released) {
		v := vendor{upgraded: &upgraded{dir: installationDir(t), settings: "config.toml"}, today: today, outside: then.outside(t)}
		v.shell(t, restoreMachine, testkit.Must(filepath.Abs(filepath.Join(then.dir, "backup.age"))))
		testkit.Check(t, os.Symlink(today, v.path("bin")))
		v.mapAddress = v.relocate(t)
		v.placeAnswers(t)
		spare := postgrestest.Address(t)
		v.shell(t, restoreHSM, "https://"+spare, v.startHSM(t, spare, "spare.state"))
		v.start(t)
		v.wantContinued(t)
	})
}

// Scripts for [vendor.shell].
const (
	// $1 is the backup.
	restoreMachine = `unset REPROSIGN_CONFIG
reprosign restore "$1" --identity first.key --dir "$DIR" --trust trust/trust.json --evidence dist`

	// $1 and $2 are the address and the pin of the new device.
	restoreHSM = `for holder in first second; do
	reprosign share decrypt "$DIR/private/hsm/secrets.sealed" --identity $holder.key --out $holder.share
done
reprosign hsm restore --url "$1" --hsm-trust "$2" --share first.share --share second.share`

	// $1 is the new last day.
	extendKeys = `for key in stable text-2 text_approved rpm boot; do
	reprosign-signer key extend "$DIR/certificates/$key.asc" --until "$1" --config "$DIR/signer.toml"
done`

	signAgain = `mv image.iso.asc then.asc
mv image.iso.evidence.json then.json
reprosign sign image.json image.iso
cmp image.iso.asc then.asc
mv then.json image.iso.evidence.json`

	// $1 is how long a release may take.
	releaseNext = `cd text
reprosign approve --tag v2.0 --commit HEAD --suite text --reason release --key ../carol.pem --key ../dave.pem --out ../tag.json
reprosign sign ../tag.json --timeout "$1"
cd ..
git -C rpm tag -sm 2.0 v2.0
git -C boot tag -sm 2.0 v2.0
for name in text rpm boot; do
	reprosign submit $name@v2.0 --suite $name --no-environment --wait --timeout "$1" --out dist/$name-2.0
done
for file in dist/*-2.0/*.rpm dist/*-2.0/*.efi; do reprosign attach "$file"; done`

	// Firmware keeps the certificate of then. rpm needs the extended one.
	verifyWithOtherTools = `sbverify --cert trust/secure-boot/boot.pem dist/boot-2.0/*.efi
rpmkeys --dbpath "$PWD/keys" --import "$DIR/certificates/rpm.asc"
rpmkeys --dbpath "$PWD/keys" --define '_pkgverify_level all' -K attached/*.rpm dist/rpm-2.0/*.rpm`

	// $1 is the dashboard.
	verifyWithNewestTrust = `reprosign trust export --dir trust
export REPROSIGN_TRUST="$PWD/trust/trust.json"
reprosign log verify "$1"
reprosign evidence update dist/*/*.evidence.json text/*.evidence.json image.iso.evidence.json --dashboard "$1"
for release in dist/*; do reprosign verify --dir "$release"; done
reprosign verify attached/*.rpm dist/rpm-1.0/*.evidence.json
reprosign verify attached/*.efi dist/boot-1.0/*.evidence.json
reprosign verify image.iso --accept-approved
cd text
for tag in v1.0 v1.1 v1.2 v2.0; do reprosign verify --tag $tag --accept-approved; done`
)

// vendor is the installation in the directory suites of a released version.
type vendor struct {
	*upgraded

	today   string // directory of today's programs
	outside string // see [released.outside]
}

// shell runs a script in the directory outside. $DIR is the installation.
func (v vendor) shell(t *testing.T, script string, args ...string) (output string) {
	t.Helper()
	environ := []string{
		"PATH=" + v.today + ":" + os.Getenv("PATH"), "HOME=" + v.outside, "DIR=" + v.dir,
		"REPROSIGN_CONFIG=" + v.path(v.settings), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1",
	}
	return harness.Succeed(t, v.outside, environ, "sh", append([]string{"-euxc", script, "sh"}, args...)...)
}

// startHSM starts a device, and returns the pin of its certificate.
func (v vendor) startHSM(t *testing.T, address, state string) (pin string) {
	t.Helper()
	harness.StartUnit(t, v.dir, "softhsm", "reprosign-softhsm", "--state", filepath.Join(v.outside, state), "--listen", address)
	return v.runProgram(t, "reprosign", "hsm", "pin", "https://"+address)
}

// start starts the installation, and renews certificates and policy, which one day will have expired.
func (v vendor) start(t *testing.T) {
	t.Helper()
	v.shell(t, extendKeys, time.Now().AddDate(10, 0, 0).Format(time.DateOnly))
	harness.StartUnit(t, v.dir, "run", "reprosign", "run", v.dir)
	v.reprosign(t, "policy", "edit", "--yes", "--suite", "text", "--tag-key", "certificates/text_approved.asc", "--key", "private/admin/example.pem")
	v.awaitProcesses(t)
}

// wantContinued has each suite sign its next release, and verifies all that was ever signed.
func (v vendor) wantContinued(t *testing.T) {
	t.Helper()
	v.shell(t, releaseNext, testkit.Patience.String())
	v.shell(t, verifyWithOtherTools)
	v.shell(t, verifyWithNewestTrust, "http://"+v.mapAddress("127.0.0.1:8080"))
}
