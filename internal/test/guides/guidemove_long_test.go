//go:build long

package guides_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// theOldKey makes the key that users trust, and their copy of its certificate.
const theOldKey = `mkdir -m 700 .gnupg && echo disable-dirmngr >.gnupg/gpg.conf
gpg --batch --passphrase '' --quick-generate-key 'Example <packages@example.org>' ed25519 sign 2y
gpg --export >/srv/users.pgp
`

// twoDebs builds hello from its source, and driver without one.
const twoDebs = `mkdir -p hello-1.0/debian/source driver/DEBIAN
cd hello-1.0
echo '3.0 (native)' >debian/source/format
printf 'hello (1.0) trixie; urgency=medium\n\n  * First.\n\n -- A <a@example.org>  Thu, 01 Jan 2026 12:00:00 +0000\n' >debian/changelog
printf 'Source: hello\nSection: misc\nPriority: optional\nMaintainer: A <a@example.org>\nRules-Requires-Root: no\n\nPackage: hello\nArchitecture: all\nDescription: greets\n' >debian/control
cat >debian/rules <<'END'
#!/usr/bin/make -f
build build-arch build-indep binary-arch:
binary binary-indep:
	install -d -m 755 debian/tmp/DEBIAN
	dpkg-gencontrol
	dpkg-deb --root-owner-group --build debian/tmp ..
clean:
	rm -rf debian/tmp debian/files
END
chmod +x debian/rules
dpkg-buildpackage -us -uc
cd ..
printf 'Package: driver\nVersion: 1.0\nArchitecture: all\nSection: misc\nPriority: optional\nMaintainer: A <a@example.org>\nDescription: drives\n' >driver/DEBIAN/control
dpkg-deb --root-owner-group --build driver driver_1.0_all.deb
sed -i s/1.0/2.0/ driver/DEBIAN/control
dpkg-deb --root-owner-group --build driver driver_2.0_all.deb
`

const oldReprepro = twoDebs + `mkdir -p /srv/apt/conf
printf 'Codename: trixie\nComponents: main\nArchitectures: %s source\nSignWith: packages@example.org\n' "$(dpkg --print-architecture)" >/srv/apt/conf/distributions
reprepro -b /srv/apt includedsc trixie hello_1.0.dsc
reprepro -b /srv/apt includedeb trixie hello_1.0_all.deb driver_1.0_all.deb
`

// oldAptly has the line of the page in its settings already.
const oldAptly = twoDebs + `cat >.aptly.conf <<END
{"architectures": ["$(dpkg --print-architecture)", "source"], "gpgProvider": "gpg2",
"FileSystemPublishEndpoints": {"served": {"rootDir": "/srv/apt"}, "staging": {"rootDir": "/srv/apt-staging"}}}
END
aptly repo create ours
aptly repo add ours hello_1.0.dsc hello_1.0_all.deb driver_1.0_all.deb
aptly publish repo -batch -distribution=trixie ours filesystem:served:
`

// aptClient is a user who has only the old certificate, and downloads both packages.
const aptClient = `mkdir -p /srv/client/lists/partial /srv/client/archives/partial && cd /srv/client && rm -f ./*.deb && touch status
echo 'deb [signed-by=/srv/users.pgp] http://repo.example.org/apt trixie main' >sources.list
cat >apt.conf <<END
Dir::Etc "$PWD"; Dir::State "$PWD"; Dir::State::status "$PWD/status"; Dir::Cache "$PWD"; APT::Sandbox::User "root";
END
export APT_CONFIG=$PWD/apt.conf
apt-get update --error-on=any
apt-get download hello=1.0 driver=1.0
`

// oldPacman builds with makepkg, on a system whose packages are those in /srv/distribution.
const oldPacman = `mkdir -p /srv/pacman /srv/system/var/lib/pacman /srv/build/hello /srv/build/driver /srv/build/driver2
printf '[options]\nArchitecture = x86_64\nSigLevel = Never\n' >/srv/system/pacman.conf
printf '#!/bin/sh\nexec /usr/bin/pacman --config /srv/system/pacman.conf --root /srv/system "$@"\n' >/srv/system/pacman && chmod +x /srv/system/pacman
/srv/system/pacman -U --noconfirm --dbonly --noscriptlet /srv/distribution/*.pkg.tar.zst >/dev/null
(cat /etc/makepkg.conf; echo 'OPTIONS=(!strip docs !zipman)') >/srv/build/makepkg.conf
chown -R nobody /srv/build
build() {
	cd /srv/build/$1
	printf 'pkgname=%s\npkgver=%s\npkgrel=1\npkgdesc=some\narch=(any)\nlicense=(custom)\npackage() {\n  mkdir -p "$pkgdir/usr/share"\n  echo text >"$pkgdir/usr/share/$pkgname"\n}\n' $2 $3 >PKGBUILD
	makepkg="runuser -u nobody -- env PACMAN=/srv/system/pacman PKGEXT=.pkg.tar.zst SOURCENDDATE_EPOCH=1700000000 makepkg --config /srv/build/makepkg.conf"
	$makepkg --nodeps --clean
	$makepkg --printsrcinfo >.SRCINFO
	gpg --detach-sign --output /srv/pacman/$2-$3-1-any.pkg.tar.zst.sig ./*.pkg.tar.zst
	cp ./*.pkg.tar.zst /srv/pacman
}
build hello hello 1.0; build driver driver 1.0; build driver2 driver 2.0
cd /srv/pacman
repo-add --sign custom.db.tar.gz ./*-1.0-1-any.pkg.tar.zst
`

// pacmanClient is a user who has only the old certificate, requires all signatures, and installs both packages.
const pacmanClient = `rm -rf /srv/client && mkdir -p /srv/client/var/lib/pacman /srv/client/cache && cd /srv/client
mkdir -m 700 gnupg && echo disable-dirmngr >gnupg/gpg.conf
gpg --homedir gnupg --no-autostart --import /srv/users.pgp
gpg --homedir gnupg --no-autostart --with-colons --list-keys | awk -F: '$1 == "fpr" {print $10 ":6:"}' | gpg --homedir gnupg --import-ownertrust
printf '[options]\nArchitecture = x86_64\n[custom]\nSigLevel = Required\nServer = http://repo.example.org/pacman\n' >pacman.conf
pacman --config pacman.conf --root . --gpgdir gnupg --cachedir "$PWD/cache" --logfile log --noconfirm -Sy hello=1.0 driver=1.0
test -f usr/share/hello
`

// withDistribution gives a machine an archive to build with, and returns the editor with which
// its admin adds it to the policy.
func withDistribution(t *testing.T, m *harness.Machine) (editor string) {
	t.Helper()
	srv := filepath.Join(m.Guide.Dir, m.Name)
	r := pacmantest.New(t, filepath.Join(srv, "distribution"))
	put := func(path, text string) {
		t.Helper()
		testkit.Check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		testkit.Check(t, os.WriteFile(path, []byte(text), 0o755))
	}
	put(filepath.Join(r.Dir, "README"), "The packages of this machine, packed for pacman.\n")
	r.System()
	put(filepath.Join(srv, "usr/share/pacman/keyrings/archlinux.gpg"), string(r.Keyring))
	put(filepath.Join(srv, "editor"), fmt.Sprintf(`#!/bin/sh
sed -i 's/^\( *\)mode: enforce$/&\n\1archives: [core]/' "$1"
echo 'archives: [{name: core, format: pacman, release: core, urls: ["http://repo.example.org/distribution"], keys: ["%s"]}]' >>"$1"
`, r.Archive.Keys[0]))
	return "/srv/editor"
}

// installHooks gives a machine the scripts of the package, a home of its own, and the name of its web server.
func installHooks(t *testing.T, m *harness.Machine) {
	t.Helper()
	hooks := testkit.Path("deploy/hooks")
	m.Run(t, fmt.Sprintf(`install -D -m 755 -t /srv/usr/lib/reprosign %s/* && mkdir /srv/home
echo "$(ip -br -4 addr show eth0 | grep -o '192[0-9.]*') repo.example.org" | cat /etc/hosts - >/srv/hosts`, hooks))
	m.Mounts = "mount -t overlay none -o lowerdir=/srv/usr:/usr /usr\nmount --bind /srv/hosts /etc/hosts"
	m.Env = append(m.Env, "HOME=/srv/home")
}

func TestLongARepositoryMovesToTheRuleAllAsThePageSays(t *testing.T) {
	all := harness.NewGuide(t, "reprepro", "aptly", "pacman")
	const inRelease, byAptly = "/srv/apt/dists/trixie/InRelease", "aptly publish update -skip-signing trixie filesystem:staging: && /usr/lib/reprosign/aptly-sign /srv/apt-staging /srv/apt trixie"
	for tool, c := range map[string]struct {
		format, old, client string
		index               string
		uncovered           string // adds a package that nobody has rebuilt
	}{
		"reprepro": {"apt", oldReprepro, aptClient, inRelease, "reprepro -b /srv/apt --keepunreferencedfiles includedeb trixie driver_2.0_all.deb"},
		"aptly":    {"apt", oldAptly, aptClient, inRelease, "aptly repo add ours driver_2.0_all.deb && " + byAptly},
		"pacman": {
			"pacman", oldPacman, pacmanClient, "/srv/pacman/custom.db.tar.gz",
			"/usr/lib/reprosign/repo-sign repo-add /srv/pacman/custom.db.tar.gz /srv/pacman/driver-2.0-1-any.pkg.tar.zst",
		},
	} {
		t.Run(tool, func(t *testing.T) {
			t.Parallel()
			m := all.Machines[tool]
			g := &harness.Guide{Dir: all.Dir, Machines: map[string]*harness.Machine{"all": m, c.format: m, tool: m}, Others: []string{"apt", "reprepro", "aptly", "pacman", "suites"}}
			m.Guide = g
			if tool == "pacman" {
				m.Env = append(m.Env, "EDITOR="+withDistribution(t, m))
			}
			installHooks(t, m)
			t.Cleanup(func() { m.Run(t, "gpgconf --kill all") })
			m.Run(t, theOldKey+c.old)
			m.Start(t, "python3 -u -m http.server --directory /srv 80")
			m.Ready(t)
			m.Run(t, c.client)

			_, printed := g.Follow(t, "guides/move-a-repository.md", func(m *harness.Machine, text string) {
				if strings.HasPrefix(text, "reprepro -b /srv/apt export") {
					m.Run(t, `sed -i 's|^SignWith:.*|SignWith: ! /usr/lib/reprosign/reprepro-sign|' /srv/apt/conf/distributions`)
				}
				if strings.HasPrefix(text, "export ") {
					// From here on only the HSM can sign.
					m.Run(t, "gpgconf --kill all && rm -r .gnupg/private-keys-v1.d")
				}
				if strings.HasPrefix(text, "reprosign index rule new") {
					m.Run(t, c.client)
				}
			})
			verdict := m.Run(t, fmt.Sprintf("reprosign verify %s %[1]s.evidence.json", c.index))
			if !strings.Contains(verdict, "1 of 2 packages built by a rebuilder; rule: all") || strings.Contains(verdict, "one key for files and indexes") != (tool == "pacman") {
				t.Errorf("the published index: %s\n%s", verdict, printed)
			}
			if out, err := m.Command(c.uncovered).CombinedOutput(); err == nil || !strings.Contains(string(out), "driver") {
				t.Errorf("a package that nobody has rebuilt: %v\n%s", err, out)
			}
			m.Run(t, c.client)
		})
	}
}

// buildFor defines a function that submits version 1.0 of the sample to a suite. The package names the
// distribution that it is built for.
const buildFor = `build() {
	rm -rf /srv/source && mkdir -p /srv/source/sample && cd /srv/source
	tar -C sample --strip-components=1 -xf /srv/reprosign/sample/reprosign-sample_1.0.tar.gz
	sed -i "s/^Description:.*/Description: built for $1/" sample/debian/control
	dpkg-source -b sample
	reprosign submit reprosign-sample_1.0.dsc --suite $2 --wait --timeout 2m --out /srv/built/$1
}
`

// installFrom installs the sample from $distribution, with the key that users had before, and describes it.
const installFrom = harness.ScratchSystem + `
` + harness.NoPackages + `echo "deb [signed-by=/srv/users.pgp] file:/srv/apt $distribution main" >/etc/apt/sources.list
apt-get update --error-on=any
apt-get install -y --reinstall reprosign-sample=1.0
dpkg-query --status reprosign-sample
`

func TestLongOneVersionIsBuiltForTwoDistributionsWithTwoSuites(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "apt")
	m := g.Machines["apt"]
	t.Cleanup(func() { m.Run(t, "gpgconf --kill all") })
	m.Run(t, theOldKey)
	const page = "guides/move-a-repository.md"
	create, run, _ := strings.Cut(harness.Block(t, page, "apt"), "\nreprosign run")
	m.Run(t, create)
	m.Start(t, "reprosign run"+run)
	m.Ready(t)
	m.Env = append(m.Env, "REPROSIGN_CONFIG=/srv/reprosign/config.toml")
	m.Run(t, buildFor+"build trixie stable")

	refusal, err := m.Command(buildFor + "build forky stable").CombinedOutput()
	if err == nil {
		t.Fatalf("one suite has accepted both builds:\n%s", refusal)
	}
	harness.Expect(t, string(refusal), "give each distribution its own suite, with reprosign suite add")

	m.Run(t, harness.Block(t, page, "suites"))
	m.Run(t, buildFor+`build forky forky
reprosign index rule all --suite forky --index apt --key /srv/reprosign/private/admin/example.pem
reprosign publish /srv/apt /srv/built/trixie/*.deb --suite stable
reprosign publish /srv/apt /srv/built/forky/*.deb --suite forky`)
	for _, distribution := range []string{"trixie", "forky"} {
		installed := m.Run(t, "rm -rf /srv/changes /srv/dpkg\ndistribution="+distribution+"\n"+installFrom)
		harness.Expect(t, installed, "Description: built for "+distribution)
	}
}

// addedLater makes a second repository, with keys that the running signer did not have at its start.
const addedLater = `key=reprosign/private/admin/example.pem
reprosign suite add testing --key $key
reprosign index add extra --suite testing --repository apt --rule all --key $key
reprosign index add extra --suite testing --repository apt --rule all --key $key
reprosign submit reprosign/sample/reprosign-sample_1.0.dsc --suite testing --wait
cp reprosign/state/rebuilder/spool/*/out/*.deb .
reprosign publish /srv/stable ./*.deb --suite stable
reprosign publish /srv/testing ./*.deb --suite testing
mkdir -p /srv/client/lists/partial && cd /srv/client && touch status
cat >sources.list <<END
deb [signed-by=$HOME/reprosign/certificates/stable.apt.asc] file:/srv/stable stable main
deb [signed-by=$HOME/reprosign/certificates/testing.extra.asc] file:/srv/testing testing main
END
echo "Dir::Etc \"$PWD\"; Dir::State \"$PWD\"; Dir::State::status \"$PWD/status\"; Dir::Cache \"$PWD\"; APT::Sandbox::User root;" >apt.conf
APT_CONFIG=apt.conf apt-get update --error-on=any
APT_CONFIG=apt.conf apt-get download reprosign-sample/testing
`

// pacmanAsPrinted adds an index for pacman, and has a client do what the command prints.
const pacmanAsPrinted = `reprosign index add core --suite stable --repository pacman --rule report --key reprosign/private/admin/example.pem >/srv/said
mkdir -p /srv/package/usr/share /srv/arch/var/lib/pacman && cd /srv/package && touch usr/share/hello
printf 'pkgname = hello\npkgbase = hello\npkgver = 1-1\npkgdesc = greets\nbuilddate = 1\nsize = 1\narch = any\n' >.PKGINFO
bsdtar --zstd -cf ../hello-1-1-any.pkg.tar.zst .PKGINFO usr
reprosign publish /srv/core ../hello-1-1-any.pkg.tar.zst
cd /srv/arch && cp ~/reprosign/certificates/stable.core.asc .
mkdir -m 700 gnupg && echo disable-dirmngr >gnupg/gpg.conf
trap 'gpgconf --homedir gnupg --kill all' EXIT
(printf '[options]\nGPGDir = /srv/arch/gnupg\n'; sed -n '/^  \[core\]/,$s/^  //p' /srv/said | sed 's|https://repo.example.org/|file:///srv/core|') >pacman.conf
pacman-key --config pacman.conf --init
sed -n 's/^  # as root, once: //p' /srv/said | sed 's/pacman-key/& --config pacman.conf/g' | sh -e
pacman --config pacman.conf --root . --cachedir "$PWD" --logfile log --noconfirm -Sy hello
test -f usr/share/hello
`

// relationsLater has a package decided while its index compares no relations, and then again.
const relationsLater = `key=reprosign/private/admin/example.pem
reprosign verify /srv/stable/dists/stable/InRelease | grep 'relations of 0 compared'
reprosign verify /srv/testing/dists/testing/InRelease | grep 'relations of 1 compared'
reprosign policy edit --relations off --suite stable --key $key
reprosign submit reprosign/sample/reprosign-sample_1.0.dsc --suite stable --wait
reprosign policy edit --relations on --key $key
reprosign index check /srv/stable/dists/stable/Release | grep '1 of 1 package covered (relations of 1 not compared),'
reprosign submit reprosign/sample/reprosign-sample_1.0.dsc --suite stable --wait
reprosign index check /srv/stable/dists/stable/Release | grep '1 of 1 package covered,'
`

func TestLongSuitesAndIndexesAreAddedWhileTheSignerRuns(t *testing.T) {
	m := harness.NewGuide(t, "one").Machines["one"]
	printed := m.Run(t, "reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --hsm software --dir reprosign --repository apt --rule report")
	m.Start(t, "reprosign run reprosign")
	m.Ready(t)
	m.Env = append(m.Env, "REPROSIGN_CONFIG=/home/reprosign/config.toml")
	printed += m.Run(t, addedLater) + m.Run(t, pacmanAsPrinted) + m.Run(t, relationsLater)
	harness.Expect(t, printed,
		"Clients need the certificate reprosign/certificates/stable.apt.asc, ",
		"  deb [signed-by=/etc/apt/keyrings/testing.extra.asc] https://repo.example.org/ testing main\n",
		"policy 2 is in policy-2.json; ",
		"Nothing to do: policy 3 has index extra of suite testing.",
	)
	if strings.Contains(printed, "the signer has not loaded") || strings.Contains(printed, "the signer is not running") {
		t.Errorf("the signer did not take up a certificate:\n%s", printed)
	}
}
