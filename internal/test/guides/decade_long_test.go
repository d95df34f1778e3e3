//go:build long

package guides_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/harness"
)

const (
	decadeDashboard = "http://192.0.2.1:8080"
	decadeWeb       = "http://192.0.2.4:8000" // serves /home/www
	decadeTrust     = "/home/www/trust/trust.json"
)

// decadeFixture is an installation that a test runs through many simulated years. It has a
// second rebuilder, a witness, a web server for its repositories, and two users' machines.
type decadeFixture struct {
	*harness.Guide

	one, gamma, witness, web *harness.Machine
	user, sleeper            *harness.Machine // sleeper is off between the first day and the last

	now                  time.Time
	year, version        int
	gammaDir, witnessDir string
	keys, retiring       []string // names of certificates
}

func newDecadeFixture(t *testing.T) *decadeFixture {
	t.Helper()
	g := harness.NewGuide(t, "one", "gamma", "witness", "web", "user", "sleeper")
	d := &decadeFixture{
		Guide: g, one: g.Machines["one"], gamma: g.Machines["gamma"], witness: g.Machines["witness"], web: g.Machines["web"],
		user: g.Machines["user"], sleeper: g.Machines["sleeper"],
		now: time.Date(2031, time.March, 1, 12, 0, 0, 0, time.UTC), keys: []string{"stable", "stable.apt", "stable.core"},
	}
	clock := withClock(t, g)
	library := "mount -t overlay none -o lowerdir=" + clock + "/lib:/usr/local/lib /usr/local/lib\n"
	for _, m := range g.Machines {
		m.Mounts = library + "mount -t overlay none -o lowerdir=" + clock + "/etc:/etc /etc"
	}

	for _, m := range []*harness.Machine{d.user, d.sleeper} {
		m.Mounts = harness.Overlay(t, "/usr") + harness.Overlay(t, "/var") + harness.NoPackages + library + harness.Overlay(t, "/etc", clock+"/etc")
		// The clients date their copies as the server does. These dates must not move with the clock.
		m.Env = []string{"NO_FAKE_STAT=1", "FAKE_UTIME=0"}
	}
	setClock(t, g, d.now)
	return d
}

func certificateOf(key string) string { return "/srv/one/certificates/" + key + ".asc" }

// download returns the command that stores the evidence for a file as NAME.json.
func download(name, file string) string {
	return fmt.Sprintf(`curl -fsS --compressed -o %s.json "%s/api/v1/artifacts/$(cat %s | sha256sum | cut -c -64)/evidence"`+"\n", name, decadeDashboard, file)
}

// install sets up the installation and its clients, and publishes the first release.
// pacman's packages are exempt, because rebuilding them requires Arch Linux's archives.
func (d *decadeFixture) install(t *testing.T) {
	t.Helper()
	d.one.Run(t, `mkdir /home/www /home/built
reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --hsm software --repository apt --rule all --dir /srv/one --address 192.0.2.1 --public-dashboard
cp /srv/one/invitation.json /home`)
	d.one.Env = []string{"REPROSIGN_CONFIG=/srv/one/config.toml"}
	d.one.Start(t, "reprosign run /srv/one")
	d.joinGamma(t, "/srv/gamma")
	d.joinWitness(t, "first.example.net", 8090)
	d.one.Ready(t)
	d.one.Run(t, "reprosign index add core --repository pacman --rule report --key /srv/one/private/admin/example.pem")
	d.edit(t, "--add /home/gamma.txt --add "+d.witnessDir+"/request.txt")
	d.gamma.Start(t, "reprosign run "+d.gammaDir)
	d.startWeb(t)
	d.build(t, "unchanged")
	d.release(t)
	d.one.Run(t, "cp /home/built/hello_*.deb /home/hello_2_all.deb\n"+download("/home/first", "/home/hello_2_all.deb"))
	d.one.Run(t, "reprosign publish /home/www/apt --index apt /home/built/unchanged_*.deb")
	setUpClients(t, d.user)
	setUpClients(t, d.sleeper)
	d.upgrade(t, d.user)
}

func (d *decadeFixture) startWeb(t *testing.T) {
	t.Helper()
	d.web.Start(t, "python3 -u -m http.server --bind 192.0.2.4 --directory /home/www 8000")
	d.web.Ready(t)
}

func (d *decadeFixture) joinGamma(t *testing.T, dir string) {
	t.Helper()
	d.gammaDir = dir
	d.gamma.Run(t, fmt.Sprintf("reprosign join /home/invitation.json --name gamma --dir %s\ncp %[1]s/request.txt /home/gamma.txt", dir))
}

func (d *decadeFixture) joinWitness(t *testing.T, name string, port int) {
	t.Helper()
	d.witnessDir = "/home/" + name
	d.witness.Run(t, fmt.Sprintf("reprosign join /home/invitation.json --witness --name %s --listen 192.0.2.3:%d --dir %s", name, port, d.witnessDir))
	d.witness.Start(t, "reprosign run "+d.witnessDir)
	d.witness.Ready(t)
}

func (d *decadeFixture) edit(t *testing.T, flags string) {
	t.Helper()
	d.one.Run(t, "reprosign policy edit --key /srv/one/private/admin/example.pem "+flags)
}

// nextYear advances the clock by 360 days, to shortly before the policy expires.
func (d *decadeFixture) nextYear(t *testing.T) {
	t.Helper()
	d.year++
	d.restartAt(t, d.now.AddDate(0, 0, 360), true)
}

// restartAt sets the clock to now and restarts all processes, because they read the clock's
// offset only at startup. If ready is true, it waits until the installation has started.
func (d *decadeFixture) restartAt(t *testing.T, now time.Time, ready bool) {
	t.Helper()
	for _, m := range []*harness.Machine{d.gamma, d.one, d.witness, d.web} {
		m.Interrupt(t)
	}
	d.now = now
	setClock(t, d.Guide, now)
	d.witness.Start(t, "reprosign run "+d.witnessDir)
	d.one.Start(t, "reprosign run /srv/one")
	d.gamma.Start(t, "reprosign run "+d.gammaDir)
	d.startWeb(t)
	if ready {
		d.one.Ready(t)
	}
}

func (d *decadeFixture) export(t *testing.T) {
	t.Helper()
	d.one.Run(t, "reprosign trust export --dir /home/www/trust")
}

// submit submits the source package name from /home/www/dir, waits until it is signed, and
// copies the built package to /home/built.
func (d *decadeFixture) submit(t *testing.T, dir, name string) {
	t.Helper()
	d.one.Run(t, fmt.Sprintf(`reprosign submit /home/www/%[1]s/%[2]s_*.dsc --url-base %[3]s/%[1]s --suite stable --wait --timeout 3m
rm -f /home/built/%[2]s_*
built=/srv/one/state/rebuilder/spool/*/out/$(basename /home/www/%[1]s/%[2]s_*.dsc .dsc)_all.deb
cp $(ls $built | head -n 1) /home/built`, dir, name, decadeWeb))
}

// build makes the next version of a package from the sample of init.
func (d *decadeFixture) build(t *testing.T, name string) {
	t.Helper()
	d.version++
	d.one.Run(t, fmt.Sprintf(`rm -rf /home/www/source && mkdir -p /home/www/source/tree && cd /home/www/source
tar -xf /srv/one/sample/*.tar.gz -C tree --strip-components=1
echo %[2]d >tree/%[1]s
sed -i 's/reprosign-sample/%[1]s/g; s/(1.0)/(%[2]d)/' tree/debian/changelog tree/debian/control tree/debian/rules
dpkg-source -b tree`, name, d.version))
	d.submit(t, "source", name)
}

// release publishes the next version of hello, and the keyring packages, for apt and for pacman.
func (d *decadeFixture) release(t *testing.T) {
	t.Helper()
	d.export(t)
	d.submit(t, "trust/debian", "log.example.org-keyring")
	d.build(t, "hello")
	d.one.Run(t, fmt.Sprintf(`reprosign publish /home/www/apt --index apt /home/built/hello_*.deb /home/built/*-keyring_*.deb
rm -rf /srv/pack && mkdir -m 777 /srv/pack && cd /srv/pack
cp /home/www/trust/pacman/*.core-keyring/* .
runuser -u nobody -- env PKGEXT=.pkg.tar.zst makepkg --nodeps
printf 'pkgname = hello\npkgbase = hello\npkgver = %[1]d-1\narch = any\nsize = 1\n' >.PKGINFO
mkdir -p usr/share && echo %[1]d >usr/share/hello
bsdtar --zstd -cf hello-%[1]d-1-any.pkg.tar.zst .PKGINFO usr
reprosign index exempt *.pkg.tar.zst --until "$(date -I -d '30 days')" --reason 'not rebuilt' --key /srv/one/private/admin/example.pem
reprosign publish /home/www/pacman --index core *.pkg.tar.zst`, d.version))
}
