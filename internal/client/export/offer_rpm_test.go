package export_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// revoke returns the certificate of holder, with a revocation that has the given date.
func (a *admins) revoke(holder string, date time.Time) *openpgp.Published {
	key := a.world.Certify(a.t, holder)
	theft := openpgp.Revocation{Created: date, Reason: openpgp.Compromised}
	revocation := testkit.Must(openpgp.Revoke(key, evidencetest.Ed25519("openpgp "+holder), theft))
	return testkit.Must(openpgp.ParsePublished(append(key.Binary(), revocation...)))
}

// revokedIndexKey returns the certificate of the first index, with a revocation.
func (a *admins) revokedIndexKey() []byte {
	return a.revoke(evidencetest.IndexName, a.world.Policy.Issued.Time()).Binary()
}

func TestTheKeyFileForRPMLacksARevokedKeyEvenWhileThePolicyNamesIt(t *testing.T) {
	t.Parallel()
	a, _ := newRPMProject(t, "widget")
	a.export(a.revokedIndexKey())
	for _, dir := range []string{"web/install", "keyring"} {
		wantKeys(t, filepath.Join(a.dir, dir, "RPM-GPG-KEY-widget"), a.world.Certificate)
	}
}

func TestTheLinesAfterATheftRemoveEveryCopyOfTheRepositorysKeysAndNothingElse(t *testing.T) {
	t.Parallel()
	m := rpmMachine{t, t.TempDir()}
	a, stolen := newRPMProject(t, "widget")
	m.addKeyFile(a)
	distribution := a.world.Certify(t, "Distribution")
	m.shell("rpm --import " + installedKeys + " " + write(t, distribution.Armor()))
	mustGo := map[string]bool{
		"/var/cache/dnf/widget-0123456789abcdef/pubring/key":       true,
		"/var/cache/libdnf5/widget-0123456789abcdef/pubring/key":   true,
		"/var/cache/zypp/raw/widget/repodata/repomd.xml":           true,
		"/var/cache/dnf/widget-extra-0123456789abcdef/pubring/key": false,
	}
	for file := range mustGo {
		writeAt(t, m.root+file, nil)
	}
	mustGo[installedKeys] = true

	next := a.world.Certify(t, "Next")
	a.signIndexWith(next.Fingerprint())
	m.shell(strings.Join(a.export(next.Armor(), a.revokedIndexKey()).Web.Offers[0].ForgetKeys, "\n"))
	if m.hasImported(stolen) {
		t.Error("rpm still trusts the stolen key")
	}
	if !m.hasImported(distribution) {
		t.Error("rpm has lost the distribution's key")
	}
	for file, want := range mustGo {
		_, err := os.Stat(m.root + file)
		if isGone := err != nil; isGone != want {
			t.Errorf("%s is gone: %v, want %v", file, isGone, want)
		}
	}
}

func TestTheExportAdvisesExtendingARetiredKeyThatStaysInTheKeyFileForRPM(t *testing.T) {
	t.Parallel()
	a, _ := newRPMProject(t, "widget")
	old, next := a.world.Certificate, a.world.Certify(t, "Next")
	o := export.Options{Installation: t.TempDir(), Now: time.Now()}
	file := filepath.Join(o.Installation, "certificates/stable.asc")
	writeAt(t, file, old.Armor())
	a.exportWeb(o)
	if a.warnings != "" {
		t.Errorf("while the key is in use, the export warns: %s", a.warnings)
	}

	a.changeSuite(func(s *policy.Suite) {
		s.Certificates = append(s.IndexCertificates(evidencetest.IndexName), policy.Certificate{Fingerprint: next.Fingerprint(), Use: policy.UseArtifacts})
	})
	a.export(next.Armor())
	a.exportWeb(o)
	if want := "`reprosign-signer key extend " + file + " --until "; !strings.Contains(a.warnings, want) {
		t.Errorf("the export warns %q, want %q", a.warnings, want)
	}
}

func TestARevokedOwnKeyLeavesTheKeyFileButStaysInTheLinesAfterATheft(t *testing.T) {
	t.Parallel()
	m := rpmMachine{t, t.TempDir()}
	a, ofIndex := newRPMProject(t, "widget")
	stolen, kept := a.world.Certify(t, "Stolen"), a.world.Certify(t, "Kept")
	ownKeys := filepath.Join(a.dir, "rpm-keys.asc")
	writeAt(t, ownKeys, append(stolen.Armor(), kept.Armor()...))
	a.export()
	m.addKeyFile(a)
	m.shell("rpm --import " + installedKeys)

	writeAt(t, ownKeys, append(a.revoke("Stolen", stolen.KeyCreated()).Armor(), kept.Armor()...))
	lines := a.export().Web.Offers[0].ForgetKeys
	wantKeys(t, filepath.Join(a.dir, "web/install/RPM-GPG-KEY-widget"), a.world.Certificate, ofIndex, kept)
	m.shell(strings.Join(lines, "\n"))
	if m.hasImported(stolen) {
		t.Error("rpm still trusts the stolen key")
	}
}

func TestAnOlderKeyringRPMBringsNoKeyBackThatHasLeftWithoutANewPolicy(t *testing.T) {
	t.Parallel()
	m := newRPMMachine(t)
	a, ofIndex := newRPMProject(t, "widget")
	ownKeys := filepath.Join(a.dir, "rpm-keys.asc")
	writeAt(t, ownKeys, a.world.Certify(t, "Own").Armor())
	a.export()
	withOwnKey := a.buildKeyringRPM("widget", "1.0", "022")
	testkit.Check(t, os.Remove(ownKeys))
	a.export()
	m.addKeyFile(a)
	m.install(withOwnKey)
	wantKeys(t, m.root+installedKeys, a.world.Certificate, ofIndex)

	// A stored revocation certificate has the date of its key.
	beforeTheft := a.buildKeyringRPM("widget", "1.1", "022")
	a.export(a.revoke(evidencetest.IndexName, ofIndex.KeyCreated()).Binary())
	m.addKeyFile(a)
	m.install(beforeTheft)
	wantKeys(t, m.root+installedKeys, a.world.Certificate)
}
