//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// builtInCI is the vendor's usual build of three versions. From 1.2 on, the source makes a second package.
const builtInCI = `build() {
	mkdir -p hello-$1/debian/source
	cd hello-$1
	echo '3.0 (native)' >debian/source/format
	printf 'hello (%s) trixie; urgency=medium\n\n  * New.\n\n -- A <a@example.org>  Thu, 01 Jan 2026 12:00:00 +0000\n' $1 >debian/changelog
	printf 'Source: hello\nSection: misc\nPriority: optional\nMaintainer: A <a@example.org>\nRules-Requires-Root: no\n' >debian/control
	printf '#!/usr/bin/make -f\nbuild build-arch build-indep binary-arch:\nclean:\n\trm -rf debian/tmp debian/files\nbinary binary-indep:\n' >debian/rules
	for p in $2; do
		printf '\nPackage: %s\nArchitecture: all\nDescription: greets\n' $p >>debian/control
		printf '\tinstall -d -m 755 debian/tmp/DEBIAN\n\tdpkg-gencontrol -p%s\n\tdpkg-deb --root-owner-group --build debian/tmp ..\n' $p >>debian/rules
	done
	chmod +x debian/rules
	dpkg-buildpackage -us -uc
	cd ..
}
build 1.0 hello; build 1.1 hello; build 1.2 'hello hello-doc'
`

// plantedInCI adds a file to a package after the build, as a compromised build machine would.
const plantedInCI = `dpkg-deb --raw-extract hello_1.2_all.deb unpacked && echo backdoor >unpacked/planted
mkdir planted && cp hello-doc_1.2_all.deb planted && dpkg-deb --root-owner-group --build unpacked planted
`

func TestLongAVendorReachesConfirmedBuildsAndAddsAPartnerAsThePageSays(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "ci", "gamma", "delta")
	ci := g.Machines["ci"]
	ci.Run(t, theOldKey+builtInCI+"build 1.3 hello\n"+plantedInCI)
	follow := func(step string) string {
		_, printed := g.Follow(t, "start/adopt.md#"+step, func(m *harness.Machine, text string) {
			if strings.Contains(text, "export REPROSIGN_CONFIG=$PWD/ci") { // the bus loads a policy a moment after it is in force
				m.Run(t, `timeout 120 sh -c 'until reprosign --config ci/config.toml list; do sleep 0.2; done'`)
			}
		})
		return printed
	}
	printed := follow("1-check-that-your-build-reproduces")
	printed += follow("2-move-the-key-out-of-ci")
	printed += follow("3-sign-only-what-a-rebuild-confirms")
	harness.Expect(t, printed, "both builds made the same 1 file", "same: hello_1.0_all.deb", "policy 2 is accepted", "hello 1.1 amd64 (stable): signed, verified", "ok: ./apt",
		"note: insecure policy: signs the publisher's build, confirmed by 1 rebuilder; missing: a second operator, a second admin, independent witnesses")
	ci.Run(t, "gpgv --keyring /srv/users.pgp apt/dists/trixie/InRelease")
	harness.Expect(t, ci.Run(t, "cat apt/dists/trixie/main/binary-amd64/Packages"), "Version: 1.0\n", "Version: 1.1\n")

	const submit = "reprosign submit hello_1.2.dsc --suite stable --wait "
	harness.Expect(t, ci.Run(t, "! "+submit), "suite stable signs only confirmed builds", "--claim built")
	harness.Expect(t, ci.Run(t, "! "+submit+"--claim hello_1.2_all.deb"), "which lacks hello-doc_1.2_all.deb", "all files of your own build")
	harness.Expect(t, ci.Run(t, "! "+submit+"--claim planted"), "differs from the claim in hello_1.2_all.deb")
	harness.Expect(t, ci.Run(t, "! reprosign publish ./apt planted/hello_1.2_all.deb"), "hello_1.2_all.deb")
	ci.Run(t, "reprosign build hello_1.2.dsc --no-environment --out built")
	harness.Expect(t, ci.Run(t, submit+"--claim built"), "hello 1.2 amd64 (stable): signed, verified")

	harness.Expect(t, addPartners(t, g), "policy 5 is accepted")
	harness.Expect(t, follow("4-add-a-partner"),
		"hello 1.1 amd64 (stable): signed, verified", "hello 1.0 amd64 (stable): signed, verified", "ok: ./apt")
	printed = ci.Run(t, "reprosign submit hello_1.3.dsc --suite stable --claim hello_1.3_all.deb --wait")
	harness.Expect(t, printed, "hello 1.3 amd64 (stable): signed, verified")
	if strings.Contains(printed, "insecure") {
		t.Errorf("a new release is still marked as insecure:\n%s", printed)
	}
}

func TestLongANewAdminCountersignsThePolicyThatAdmitsThem(t *testing.T) {
	t.Parallel()
	p := startOneMachine(t)
	p.Run(t, `reprosign invite >invitation.json
reprosign join invitation.json --name gamma --admin --dir ./gamma
reprosign policy edit --add gamma/request.txt --admin-threshold 2 --out next.json --key alice.pem`)
	printed := p.Run(t, "unset REPROSIGN_CONFIG\nreprosign countersign next.json --key gamma/private/admin/gamma.pem")
	harness.Expect(t, printed, "which is normal until a policy adds it")
	harness.Expect(t, p.Run(t, "reprosign policy edit next.json"), "policy 2 is accepted")
}
