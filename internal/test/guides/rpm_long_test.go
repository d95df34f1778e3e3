//go:build long

package guides_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// withHostPrograms saves the time to install a build environment. Without the keys of Debian's
// archives the policy has none, and only then may a signed tag be built in this way.
const withHostPrograms = `mount -t tmpfs none /usr/share/keyrings
reprosign() {
	case $1 in build | submit) set -- "$@" --no-environment ;; esac
	command reprosign "$@"
}`

func installationWithHostPrograms(t *testing.T) *harness.Machine {
	t.Helper()
	one := harness.NewConnectedGuide(t, "one").Machines["one"]
	one.Mounts = withHostPrograms
	defer harness.LockPorts(t)()
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir ./reprosign")
	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml", "XDG_CACHE_HOME=/home/.cache", "XDG_CONFIG_HOME=/home/.config"}
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
	return one
}

func TestLongRPMAndDnfAcceptOnlyThePackageThatTheGuideSigns(t *testing.T) {
	t.Parallel()
	one := installationWithHostPrograms(t)
	one.Run(t, `ssh-keygen -q -t ed25519 -N '' -f maintainer
git init -q hello
cd hello
git config user.name Maintainer
git config user.email maintainer@example.org
git config user.signingKey /home/maintainer
git config gpg.format ssh
printf '#include <stdio.h>\nint main(void) { puts("Hello from rpm"); }\n' >hello.c`)

	_, printed := one.Guide.Follow(t, "guides/rpm.md", func(*harness.Machine, string) {})
	const file = "hello-1.2-1.x86_64.rpm"
	harness.Expect(t, printed, file+": digests signatures OK", "hello-1.2-1.src.rpm: digests signatures OK", "Hello from rpm")

	t.Run("with the extended certificate", func(t *testing.T) {
		harness.Expect(t, one.Run(t, `reprosign-signer key extend reprosign/certificates/rpms.asc --until $(date -d '+6 years' +%F)
rpmkeys --dbpath /home/extended --import reprosign/certificates/rpms.asc
rpmkeys --dbpath /home/extended -Kv dist/`+file), "RSA/SHA512 Signature")
	})

	const zypper = `zypper --root "$(mktemp -d -p /home)" --reposd-dir /home --non-interactive --gpg-auto-import-keys install hello`
	// Each package gets an index that lists it, so only the signature can stop dnf and zypper.
	const served = "/srv/rpms/" + file
	for name, c := range map[string]struct{ change, dnfSays string }{
		"changed header":  {"LC_ALL=C sed -i 's/Prints a greeting/Prints a farewell/'", "GPG check FAILED"},
		"changed payload": {"echo more >>", "GPG check FAILED"},
		"unsigned":        {"rpmsign --delsign", "is not signed"},
	} {
		t.Run(name, func(t *testing.T) {
			one.Run(t, "cp dist/"+file+" /srv/rpms\n"+c.change+" "+served+"\ncreaterepo_c /srv/rpms")
			harness.Expect(t, one.Run(t, "! rpmkeys --dbpath /home/keys --define '_pkgverify_level all' -K "+served), "NOT OK")
			harness.Expect(t, one.Run(t, `! dnf --installroot "$(mktemp -d -p /home)" --releasever 1 --setopt reposdir=/home --assumeyes install hello`), c.dnfSays)
			harness.Expect(t, one.Run(t, "! "+zypper), "(Example): Signature verification failed")
			if name != "unsigned" {
				harness.Expect(t, one.Run(t, "! reprosign verify "+served+" dist/*.evidence.json --trust reprosign/policy.json"), "not verified")
			}
		})
	}
}
