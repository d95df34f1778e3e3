package export_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/keys/revoked"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// admins simulates an installation's admins, who export the trust files into the same
// directory as the policy changes.
type admins struct {
	t        *testing.T
	world    *evidencetest.World
	policies []*attest.Envelope
	dir      string
	warnings string // warnings of the last export
}

func newAdmins(t *testing.T, o evidencetest.Options) *admins {
	w := evidencetest.New(t, o)
	return &admins{t: t, world: w, policies: []*attest.Envelope{w.Envelope}, dir: filepath.Join(t.TempDir(), "trust")}
}

// signIndexWith appends the next policy, issued a day later, in which the certificates with
// the given fingerprints sign the index.
func (a *admins) signIndexWith(fingerprints ...string) {
	p := a.world.Policy
	p.Serial, p.Previous, p.Issued = p.Serial+1, a.world.Version.Digest, p.Issued.Add(24*time.Hour)
	p.Suites = slices.Clone(p.Suites)
	suite := &p.Suites[0]
	suite.Certificates = slices.DeleteFunc(slices.Clone(suite.Certificates), func(c policy.Certificate) bool { return c.Use == policy.UseIndex })
	for _, f := range fingerprints {
		suite.Certificates = append(suite.Certificates, policy.Certificate{Fingerprint: f, Use: policy.UseIndex, Index: evidencetest.IndexName})
	}
	a.world.Use(a.t, a.world.Seal(a.t, p))
	a.policies = append(a.policies, a.world.Envelope)
}

// tryExport runs export.Trust into a.dir with the first policy pinned, and records the
// warnings in a.warnings.
func (a *admins) tryExport(o export.Options, certificates ...[]byte) (*export.Exported, error) {
	a.warnings = ""
	o.Dir, o.Warn = a.dir, func(format string, args ...any) { a.warnings += fmt.Sprintf(format+"\n", args...) }
	for _, c := range certificates {
		o.Certificates = append(o.Certificates, write(a.t, c))
	}
	return export.Trust(a.t.Context(), evidence.Trust{Policy: a.policies[0]}, o)
}

func (a *admins) fetchPolicies(context.Context) ([]*attest.Envelope, error) { return a.policies, nil }

func (a *admins) export(certificates ...[]byte) *export.Exported {
	a.t.Helper()
	r, err := a.tryExport(export.Options{Coordinator: a.fetchPolicies}, certificates...)
	testkit.Check(a.t, err)
	return r
}

// files returns the contents of the files below a.dir, keyed by relative path.
func (a *admins) files() map[string]string {
	all := map[string]string{}
	testkit.Check(a.t, fs.WalkDir(os.DirFS(a.dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(a.dir, name))
		all[name] = string(data)
		return err
	}))
	return all
}

func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// rotatedAdmins returns admins who have rotated their index key from old to next, and have
// exported after each step.
func rotatedAdmins(t *testing.T, format policy.IndexFormat) (a *admins, old, next *openpgp.Certificate) {
	a = newAdmins(t, evidencetest.Options{Index: format})
	old, next = evidencetest.Certify(t, evidencetest.IndexName), evidencetest.Certify(t, "Next")
	a.export(a.world.Certificate.Armor(), old.Armor())
	a.signIndexWith(old.Fingerprint(), next.Fingerprint())
	a.export(next.Armor())
	if got := a.files()["stable.main.pgp"]; got != string(old.Binary())+string(next.Binary()) {
		t.Error("while two keys sign, the keyring does not have both")
	}
	a.signIndexWith(next.Fingerprint())
	a.export()
	return a, old, next
}

func TestARetiredKeyStaysAvailableAndIsNoLongerTrusted(t *testing.T) {
	t.Parallel()
	a, old, next := rotatedAdmins(t, policy.IndexPacman)
	const pacman = "pacman/log.example.org-stable.main-keyring/log.example.org-stable.main"
	files := a.files()
	for name, want := range map[string]string{
		"stable.pgp": string(a.world.Certificate.Binary()), "stable.main.pgp": string(next.Binary()), "retired/stable.main.pgp": string(old.Binary()),
		pacman + "-trusted": next.Fingerprint() + ":3:\n", pacman + "-revoked": old.Fingerprint() + "\n",
	} {
		if files[name] != want {
			t.Errorf("%s: got %q, want %q", name, files[name], want)
		}
	}
	for c, want := range map[*openpgp.Certificate]string{
		old:  "index main of suite stable: from 2027-01-15T08:00:00Z (policy 1) until 2027-01-17T08:00:00Z (policy 3)\n",
		next: "index main of suite stable: from 2027-01-16T08:00:00Z (policy 2), still in use\n",
	} {
		if got := files["keys/"+c.Fingerprint()+".txt"]; !strings.Contains(got, want) || !strings.HasSuffix(got, string(c.Armor())) {
			t.Errorf("want %q and the certificate in:\n%s", want, got)
		}
	}
	trust, err := verify.ReadTrust(filepath.Join(a.dir, "trust.json"))
	if err != nil || trust.Policy.Digest() != a.world.Version.Digest || len(trust.History) != 2 || a.warnings != "" {
		t.Errorf("trust.json has %d earlier policies: %v; warnings: %s", len(trust.History), err, a.warnings)
	}
}

func TestARetiredCertificateFromEvidenceMayLackItsRevocation(t *testing.T) {
	t.Parallel()
	a := newAdmins(t, evidencetest.Options{})
	data, err := a.world.Release(t, 1).Bundle(t).Encode()
	testkit.Check(t, err)
	p := a.world.Policy
	p.Serial, p.Previous, p.Suites = p.Serial+1, a.world.Version.Digest, slices.Clone(p.Suites)
	p.Suites[0].Certificates = slices.Clone(p.Suites[0].Certificates)
	p.Suites[0].Certificates[0].Fingerprint = evidencetest.Certify(t, "Next").Fingerprint()
	a.policies = append(a.policies, a.world.Seal(t, p))
	for _, given := range [][][]byte{nil, {a.world.Certificate.Armor()}} {
		_, err = a.tryExport(export.Options{Coordinator: a.fetchPolicies, Bundle: write(t, data)}, given...)
		testkit.Check(t, err)
		if strings.Contains(a.warnings, "may be revoked") != (given == nil) {
			t.Errorf("with %d certificates: %s", len(given), a.warnings)
		}
	}
}

func TestUsersGetNoLinesThatInstallAMissingCertificate(t *testing.T) {
	t.Parallel()
	a := newAdmins(t, evidencetest.Options{Index: policy.IndexApt})
	release := write(t, testkit.Must(a.world.Release(t, 1).Bundle(t).Encode()))
	exported := testkit.Must(a.tryExport(export.Options{Bundle: release}))
	if len(exported.Users.Repositories) > 0 {
		t.Errorf("without the certificate of the index, users get %v", exported.Users.Repositories)
	}
	if strings.Contains(a.files()["README"], "install -D") {
		t.Error("the README installs a file that was not written")
	}
	if !strings.Contains(a.warnings, "index main of suite stable: the lines") {
		t.Errorf("the warnings are: %s", a.warnings)
	}

	exported = a.export(evidencetest.Certify(t, evidencetest.IndexName).Armor())
	if n := len(exported.Users.Repositories); n != 1 {
		t.Errorf("with the certificate, users get the lines for %d repositories, want 1", n)
	}
}

func TestYearsOfExportsLeaveWhatOneExportWrites(t *testing.T) {
	t.Parallel()
	a, old, next := rotatedAdmins(t, policy.IndexPacman)
	overYears := a.files()
	a.dir = t.TempDir()
	a.export(next.Binary(), old.Binary(), a.world.Certificate.Binary())
	if diff := cmp.Diff(a.files(), overYears); diff != "" {
		t.Errorf("(-at once +over years):\n%s", diff)
	}
}

func TestADirectoryNeverGoesBackToAnOlderPolicy(t *testing.T) {
	t.Parallel()
	a, _, _ := rotatedAdmins(t, policy.IndexApt)
	before := a.files()
	away := export.Options{Coordinator: func(context.Context) ([]*attest.Envelope, error) { return nil, errors.New("away") }}
	_, err := a.tryExport(away)
	testkit.Check(t, err)
	if diff := cmp.Diff(before, a.files()); diff != "" || !strings.Contains(a.warnings, "there may be a newer policy") {
		t.Errorf("warnings: %s\n%s", a.warnings, diff)
	}
	away.RequireServer = true
	if _, err := a.tryExport(away); err == nil {
		t.Error("a required server is unavailable, and that is no error")
	}
}

func TestAPolicyThatTheAdminsDidNotSignIsNotExported(t *testing.T) {
	t.Parallel()
	a := newAdmins(t, evidencetest.Options{Index: policy.IndexApt})
	a.signIndexWith(evidencetest.Certify(t, "thief").Fingerprint())
	forged := *a.policies[1]
	forged.Signatures = forged.Signatures[:1]
	a.policies[1] = &forged
	if r := a.export(); r.Policy.Serial != 1 || !strings.Contains(a.warnings, "too few admins signed") {
		t.Errorf("policy %d is exported; warnings: %s", r.Policy.Serial, a.warnings)
	}
}

func TestSavedPoliciesSupplyTheHistoryAndNeverTheNewest(t *testing.T) {
	t.Parallel()
	a, _, _ := rotatedAdmins(t, policy.IndexApt)
	saved := t.TempDir()
	for i, e := range a.policies {
		data, err := e.Encode()
		testkit.Check(t, err)
		testkit.Check(t, os.WriteFile(filepath.Join(saved, fmt.Sprintf("policy-%d.json", i+1)), data, 0o600))
	}
	a.dir, a.policies = t.TempDir(), a.policies[1:]
	r, err := a.tryExport(export.Options{Installation: saved})
	testkit.Check(t, err)
	if r.Policy.Serial != 2 || a.files()["policies/1.json"] == "" || !strings.Contains(a.warnings, "policy-3.json holds policy 3, but policy 2 is exported") {
		t.Errorf("policy %d is exported; warnings: %s", r.Policy.Serial, a.warnings)
	}
}

func TestTheVersionGrowsWithEveryChangeAndNoOutdatedFileUndoesOne(t *testing.T) {
	t.Parallel()
	a := newAdmins(t, evidencetest.Options{Index: policy.IndexApt})
	index := evidencetest.Certify(t, evidencetest.IndexName)
	version := a.export(a.world.Certificate.Binary(), index.Binary()).Version
	grows := func(r *export.Exported) {
		t.Helper()
		run(t, "dpkg", "--compare-versions", r.Version, "gt", version)
		version = r.Version
	}
	published, err := openpgp.ParsePublished(index.Binary())
	testkit.Check(t, err)
	now := evidencetest.Expires.Time()
	extended, err := published.Extend(evidencetest.Ed25519("openpgp "+evidencetest.IndexName), now, now.AddDate(20, 0, 0))
	testkit.Check(t, err)
	grows(a.export(extended.Binary()))
	if r := a.export(index.Binary()); r.Version != version || a.files()["stable.main.pgp"] != string(extended.Binary()) {
		t.Errorf("the certificate from before the extension gives version %s, or replaced the extended one", r.Version)
	}
	a.signIndexWith(index.Fingerprint())
	grows(a.export())

	// Neither policy nor certificates change, but the content does.
	if _, err := a.tryExport(export.Options{Keyring: "example"}); err == nil {
		t.Error("the package is renamed without --force")
	}
	r, err := a.tryExport(export.Options{Keyring: "example", Force: true})
	testkit.Check(t, err)
	grows(r)
	a.export()
	if sources, _ := filepath.Glob(a.dir + "/debian/*.dsc"); len(sources) != 1 || filepath.Base(sources[0]) != "example-keyring_"+version+".dsc" {
		t.Errorf("sources: %q", sources)
	}
}

func TestARevocationReachesTheClientsAndStays(t *testing.T) {
	t.Parallel()
	a, _, next := rotatedAdmins(t, policy.IndexPacman)
	before := a.export().Version
	revocation, err := openpgp.Revoke(next, evidencetest.Ed25519("openpgp Next"), openpgp.Revocation{Created: evidencetest.Expires.Time(), Reason: openpgp.Compromised})
	testkit.Check(t, err)
	revoked, err := openpgp.ParsePublished(next.Binary())
	testkit.Check(t, err)
	revoked, err = revoked.Merge(revocation)
	testkit.Check(t, err)
	a.export(revoked.Armor())
	if after := a.export(next.Armor()).Version; run(t, "vercmp", after, before) != "1\n" {
		t.Errorf("version %s is not after %s", after, before)
	}
	const pacman = "pacman/log.example.org-stable.main-keyring/log.example.org-stable.main"
	files := a.files()
	if files["stable.main.pgp"] != string(revoked.Binary()) || files[pacman+"-trusted"] != "" || !strings.Contains(files[pacman+"-revoked"], next.Fingerprint()) {
		t.Error("the revocation is lost, or pacman still trusts the key")
	}
	if !strings.Contains(a.warnings, "is revoked, but policy 3 uses it") {
		t.Errorf("warnings: %s", a.warnings)
	}
}

// revocationOfIndexKey revokes c, which must be the certificate that [rotatedAdmins] leaves
// in use. It returns the revocation signature and the revoked certificate.
func revocationOfIndexKey(t *testing.T, c *openpgp.Certificate) ([]byte, *openpgp.Published) {
	t.Helper()
	signature := evidencetest.Revoke(t, c, evidencetest.Ed25519("openpgp Next"))
	return signature, testkit.Must(openpgp.ParsePublished(c.Binary())).WithRevocations(openpgp.Revocations{signature})
}

func TestAnExportHasARevocationThatIsJoinedToItsCertificate(t *testing.T) {
	t.Parallel()
	a, _, next := rotatedAdmins(t, policy.IndexApt)
	signature, want := revocationOfIndexKey(t, next)
	a.export(append(next.Armor(), signature...))
	if a.files()["stable.main.pgp"] != string(want.Binary()) {
		t.Error("the revocation is lost")
	}
}

func TestAnExportKeepsTheRevocationInAKeyringThatItOverwrites(t *testing.T) {
	t.Parallel()
	a, _, next := rotatedAdmins(t, policy.IndexApt)
	_, want := revocationOfIndexKey(t, next)
	testkit.Check(t, os.WriteFile(filepath.Join(a.dir, "stable.main.asc"), want.Armor(), 0o600))
	a.export(next.Armor())
	if a.files()["stable.main.pgp"] != string(want.Binary()) {
		t.Error("the revocation is lost")
	}
}

func TestAnExportHasTheRevocationsThatARestoreHasCarriedOver(t *testing.T) {
	t.Parallel()
	a, _, next := rotatedAdmins(t, policy.IndexApt)
	signature, want := revocationOfIndexKey(t, next)
	installation := t.TempDir()
	testkit.Check(t, revoked.Carry(installation, []revoked.Revocation{{Certificate: next, Signature: signature}}))
	_, err := a.tryExport(export.Options{Coordinator: a.fetchPolicies, Installation: installation}, next.Armor())
	testkit.Check(t, err)
	if a.files()["stable.main.pgp"] != string(want.Binary()) {
		t.Error("the revocation is lost")
	}
}

// withRevocations returns export options whose coordinator responds with revocations and
// err when it is queried for revocations.
func (a *admins) withRevocations(revocations [][]byte, err error) export.Options {
	return export.Options{
		Coordinator: a.fetchPolicies,
		Revocations: func(context.Context) ([][]byte, error) { return revocations, err },
	}
}

func TestAnOutdatedCertificateGetsItsRevocationFromTheCoordinator(t *testing.T) {
	t.Parallel()
	a, _, next := rotatedAdmins(t, policy.IndexApt)
	signature, want := revocationOfIndexKey(t, next)
	_, err := a.tryExport(a.withRevocations([][]byte{signature}, nil), next.Armor())
	testkit.Check(t, err)
	if a.files()["stable.main.pgp"] != string(want.Binary()) {
		t.Error("the export lacks the revocation")
	}
}

func TestACoordinatorCannotForgeARevocation(t *testing.T) {
	t.Parallel()
	a, _, next := rotatedAdmins(t, policy.IndexApt)
	before := a.files()
	forged, _ := revocationOfIndexKey(t, next)
	forged[len(forged)-2] ^= 1
	_, err := a.tryExport(a.withRevocations([][]byte{forged, nil, []byte("no packet")}, nil))
	testkit.Check(t, err)
	if diff := cmp.Diff(before, a.files()); diff != "" {
		t.Errorf("the export has changed:\n%s", diff)
	}
}

func TestAnExportWarnsIfTheCoordinatorDoesNotListRevocations(t *testing.T) {
	t.Parallel()
	a, _, next := rotatedAdmins(t, policy.IndexApt)
	refusing := a.withRevocations(nil, bus.Errorf(bus.KindInvalid, "unknown member"))
	_, err := a.tryExport(refusing)
	testkit.Check(t, err)
	if !strings.Contains(a.warnings, "pass its revoked certificate with --certificate") {
		t.Errorf("warnings: %s", a.warnings)
	}

	_, want := revocationOfIndexKey(t, next)
	_, err = a.tryExport(refusing, want.Armor())
	testkit.Check(t, err)
	if a.files()["stable.main.pgp"] != string(want.Binary()) {
		t.Error("after the advised step, the export lacks the revocation")
	}
}

func TestNoPackageIsWrittenThatLacksAKeyInUse(t *testing.T) {
	t.Parallel()
	a := newAdmins(t, evidencetest.Options{Index: policy.IndexApt})
	if r := a.export(a.world.Certificate.Binary()); r.Version != "" || !strings.Contains(a.warnings, "no keyring package is written") {
		t.Errorf("version %q; warnings: %s", r.Version, a.warnings)
	}
}

func TestGnuPGReadsTheWebKeyDirectoryAndTheFilesOfKeys(t *testing.T) {
	t.Parallel()
	a, old, next := rotatedAdmins(t, policy.IndexApt)
	home := t.TempDir()
	testkit.Check(t, os.WriteFile(filepath.Join(home, "gpg.conf"), []byte("disable-dirmngr\nno-autostart\n"), 0o600))
	client := filepath.Join(strings.TrimSpace(run(t, "gpgconf", "--list-dirs", "libexecdir")), "gpg-wks-client")
	hash := strings.Fields(run(t, client, "--print-wkd-hash", "Next@example.org"))[0]
	if _, ok := a.files()["openpgpkey/example.org/policy"]; !ok {
		t.Error("the file policy is missing")
	}
	gpg := []string{"--homedir", home, "--batch", "--faked-system-time", "20270201T000000"}
	run(t, "gpg", append(gpg, "--import", a.dir+"/openpgpkey/example.org/hu/"+hash, a.dir+"/keys/"+old.Fingerprint()+".txt")...)
	exported, err := exec.Command("gpg", append(gpg, "--export")...).Output()
	testkit.Check(t, err)
	got, err := openpgp.Fingerprints(exported)
	if want := []string{next.Fingerprint(), old.Fingerprint()}; err != nil || !slices.Equal(got, want) {
		t.Errorf("gpg has %q, want %q: %v", got, want, err)
	}
}
