//go:build long

package guides_test

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	vendorHost       = "example.github.io"
	vendorURL        = "https://" + vendorHost + "/widget/packages"
	vendorRepository = "www/widget/packages" // the directory that vendorURL serves
)

// firstDay is the simulated date on which a new installation starts.
var firstDay = time.Date(2031, time.March, 1, 12, 0, 0, 0, time.UTC)

// A clockedVendor is the vendor of the quick start, running under a simulated clock. Its
// server also acts as the maintainer's computer and as CI.
type clockedVendor struct {
	*harness.Guide

	server, web *harness.Machine
	clock       string // the directory from [withClock]
	now         time.Time
	releases    int               // the minor version of the newest release
	keys        map[string]string // the name of the current key, by the name of the first key for the same use
}

// The names of the quick start's keys.
const (
	packageKey  = "stable"
	aptIndexKey = "stable.apt"
	rpmIndexKey = "stable.rpm"
)

// newClockedVendor returns a vendor who has a web server and a Git checkout, but no installation yet.
func newClockedVendor(t *testing.T, now time.Time) *clockedVendor {
	t.Helper()
	g := harness.NewGuide(t, "one", "web")
	s := &clockedVendor{
		Guide: g, server: g.Machines["one"], web: g.Machines["web"], clock: withClock(t, g), now: now,
		keys: map[string]string{packageKey: packageKey, aptIndexKey: aptIndexKey, rpmIndexKey: rpmIndexKey},
	}
	setClock(t, g, now)
	s.server.Mounts = fmt.Sprintf(`mount -t overlay none -o lowerdir=%[1]s/lib:/usr/local/lib /usr/local/lib
mount -t overlay none -o lowerdir=%[1]s/etc:/etc /etc`, s.clock)
	s.server.Run(t, certifyHost(vendorHost)+" -days 7300")
	s.server.Run(t, publishDistribution)
	web := newServerOn(t, s.web, "127.0.0.1:443", s.serve)
	web.Config.ErrorLog = log.New(io.Discard, "", 0) // dnf-automatic connects only to see whether it is online.
	startTLS(web, s.home())
	return s
}

// home returns the path under which the test can access a file in the vendor's home
// directory.
func (s *clockedVendor) home(name ...string) string {
	return filepath.Join(s.Dir, "home", filepath.Join(name...))
}

// serve serves the directory www. It omits Last-Modified, because some files carry the real
// time instead of the simulated time.
func (s *clockedVendor) serve(w http.ResponseWriter, r *http.Request) {
	file, err := os.OpenInRoot(s.home("www"), strings.TrimPrefix(r.URL.Path, "/"))
	if err != nil {
		http.NotFound(w, r)
		return
	}
	defer file.Close()
	http.ServeContent(w, r, r.URL.Path, time.Time{}, file)
}

// widgetProject creates a checkout whose tags build a deb and an rpm within a second.
const widgetProject = `git config --global user.name Maintainer
git config --global user.email maintainer@example.org
git config --global user.signingKey /home/.ssh/id_ed25519
git config --global gpg.format ssh
git init -q -b main widget
cat >widget/.reprosign.yaml <<'END'
name: widget
packages: [rpm]
command: |
  mkdir -p -m 755 out root root/DEBIAN
  printf '%s\n' 'Package: widget' "Version: $REPROSIGN_VERSION" 'Architecture: all' \
    'Maintainer: Example <packages@example.org>' 'Description: makes widgets' >root/DEBIAN/control
  find root -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
  dpkg-deb --root-owner-group -Zgzip --build root "out/widget_${REPROSIGN_VERSION}_all.deb"
  printf '%s\n' 'Name: widget' "Version: $REPROSIGN_VERSION" 'Release: 1' 'Summary: Makes widgets' \
    'License: Apache-2.0' 'BuildArch: noarch' %description %files >widget.spec
  rpmbuild -bb widget.spec --define "_topdir $PWD/rpm" --define "_tmppath $PWD/rpm/tmp" \
    --define '_buildhost reproducible' --define 'use_source_date_epoch_as_buildtime 1'
  mv rpm/RPMS/noarch/*.rpm out
  sh keyring/build out
  sh keyring/build --rpm out
outputs: [out/*]
END`

// followQuickStart sets up a new installation, and releases the first version.
func (s *clockedVendor) followQuickStart(t *testing.T) {
	t.Helper()
	s.server.Run(t, "mkdir .ssh\nssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519\ncp .ssh/id_ed25519.pub me.pub")
	s.Follow(t, quickStartPage+"1-set-up-the-server", func(*harness.Machine, string) {})
	s.server.Run(t, widgetProject)
	s.release(t, "--keep=all")
}

// advanceDays moves the simulated clock forward. It restarts the installation, because its
// programs read the clock's offset only at startup.
func (s *clockedVendor) advanceDays(t *testing.T, days int) {
	t.Helper()
	s.server.Interrupt(t)
	s.now = s.now.AddDate(0, 0, days)
	setClock(t, s.Guide, s.now)
	s.start(t)
}

func (s *clockedVendor) start(t *testing.T) {
	t.Helper()
	s.server.Start(t, "reprosign run ./reprosign")
	s.server.Ready(t)
}

// run runs the vendor's commands, and logs their output.
func (s *clockedVendor) run(t *testing.T, commands string) string {
	t.Helper()
	printed := s.server.Run(t, commands)
	t.Logf("%s:\n%s\n%s", s.now.Format(time.DateOnly), commands, printed)
	return printed
}

// version returns the version of the newest release.
func (s *clockedVendor) version() string { return fmt.Sprintf("1.%d.0", s.releases) }

// release exports the keys, releases the next tag with them, and uploads the installation page.
func (s *clockedVendor) release(t *testing.T, publishFlags ...string) {
	t.Helper()
	for _, warning := range warningWithAdvice.FindAllString(s.server.Run(t, "reprosign trust export --dir trust"), -1) {
		s.followAdvice(t, warning)
	}
	s.releases++
	s.run(t, strings.NewReplacer("TAG", "v"+s.version(), "REPOSITORY", vendorRepository, "FLAGS", strings.Join(publishFlags, " ")).Replace(`reprosign trust export --dir trust
rm -rf widget/keyring built dist
cp -r trust/keyring widget
git -C widget add .
git -C widget commit -q --allow-empty -m TAG
git -C widget tag --sign -m TAG TAG
reprosign build widget@TAG --once --no-environment --out built
reprosign submit widget@TAG --suite stable --no-environment --claim built --wait --timeout 5m --out dist
reprosign publish REPOSITORY dist/*.deb dist/*.rpm --suite stable FLAGS
cp -r trust/web/. REPOSITORY`))
}

// page returns the installation page that the web server currently serves.
func (s *clockedVendor) page(t *testing.T) installationPage {
	t.Helper()
	text, err := os.ReadFile(s.home(vendorRepository, "install/index.html"))
	testkit.Check(t, err)
	return installationPage(text)
}

var (
	warningWithAdvice = regexp.MustCompile(`(?m)^warning: .*\n(  .*\n)*`)
	advisedCommand    = regexp.MustCompile("`(reprosign[^`]*)`")
	addedCertificate  = regexp.MustCompile(`certificates/((stable[.\w]*)-[-\d]+)\.asc`)
)

// followDoctor runs reprosign doctor and follows the advice of each warning.
func (s *clockedVendor) followDoctor(t *testing.T) {
	t.Helper()
	s.server.BackUp(t, "reprosign") // Otherwise doctor warns of the age of the last backup.
	for _, warning := range warningWithAdvice.FindAllString(s.server.Run(t, "reprosign doctor || true"), -1) {
		s.followAdvice(t, warning)
	}
}

// followAdvice runs the commands that a warning names. It fills in the admin's
// key, and as FILE the certificate that an earlier command has created.
func (s *clockedVendor) followAdvice(t *testing.T, warning string) {
	t.Helper()
	t.Log(warning)
	var file string
	for _, match := range advisedCommand.FindAllStringSubmatch(warning, -1) {
		command := strings.NewReplacer(" --key KEY", "", "FILE", file).Replace(match[1])
		if strings.HasPrefix(command, "reprosign policy edit") {
			command += " --key " + firstAdmin
		}
		if strings.Contains(warning, "in the directory of the signer's certificates") {
			command = "cd reprosign/certificates\n" + command
		}
		printed := s.run(t, command)
		if added := addedCertificate.FindStringSubmatch(printed); added != nil && strings.Contains(command, "add-key") {
			name, use := added[1], added[2]
			s.keys[use] = name
			file = s.certificate(use)
		}
	}
}

// addKey creates a successor to the current key for use, and returns the certificate files
// of both keys.
func (s *clockedVendor) addKey(t *testing.T, use string) (old, next string) {
	t.Helper()
	name := fmt.Sprintf("%s-%d", use, s.releases)
	command := "reprosign signer add-key " + name + " --user-id 'Example <packages@example.org>'"
	if use != aptIndexKey {
		command += " --key-type rsa4096"
	}
	s.run(t, command)
	old, next = s.certificate(use), "reprosign/certificates/"+name+".asc"
	s.keys[use] = name
	return old, next
}

// certificate returns the certificate file of the current key for use.
func (s *clockedVendor) certificate(use string) string {
	return "reprosign/certificates/" + s.keys[use] + ".asc"
}

// beginRotation adds a new key for each of uses to the policy, and returns the old keys' certificate files.
func (s *clockedVendor) beginRotation(t *testing.T, uses ...string) (retiring []string) {
	t.Helper()
	for _, use := range uses {
		old, next := s.addKey(t, use)
		s.run(t, strings.NewReplacer("OLD", old, "NEW", next, "ADMIN", firstAdmin).Replace(`rm -rf rotation
reprosign-signer key rotate OLD NEW
reprosign-signer key merge OLD rotation/old.asc
reprosign-signer key merge NEW rotation/new.asc
reprosign policy edit --add-certificate rotation/new.asc --beside rotation/old.asc --key ADMIN --yes`))
		retiring = append(retiring, old)
	}
	return retiring
}

// endRotation removes the certificates that [clockedVendor.beginRotation] returned from the
// policy.
func (s *clockedVendor) endRotation(t *testing.T, retiring []string) {
	t.Helper()
	for _, old := range retiring {
		s.run(t, "reprosign policy edit --remove-certificate "+old+" --key "+firstAdmin+" --yes")
	}
	s.run(t, "reprosign publish "+vendorRepository)
}
