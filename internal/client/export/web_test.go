package export_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const repositoryURL = "https://pkg.example.org/apt"

// changeSuite makes the next policy.
func (a *admins) changeSuite(change func(*policy.Suite)) {
	p := a.world.Policy
	p.Serial++
	p.Previous = a.world.Version.Digest
	p.Suites = slices.Clone(p.Suites)
	p.Suites[0].Indexes = slices.Clone(p.Suites[0].Indexes)
	change(&p.Suites[0])
	a.world.Use(a.t, a.world.Seal(a.t, p))
	a.policies = append(a.policies, a.world.Envelope)
}

// releaseTagsOf makes the suite a Git suite with a tag key for each source.
func (a *admins) releaseTagsOf(sources ...string) {
	key := policy.TagKey{SSH: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIG0mtnungURzdb7FBFBrfuXZ/WSsukVp4FpRJa2sQJFZ"}
	a.changeSuite(func(s *policy.Suite) {
		s.Backends = []string{attest.GitBackend}
		s.Tags = nil
		for _, source := range sources {
			s.Tags = append(s.Tags, policy.TagRule{Source: source, Keys: []policy.TagKey{key}})
		}
	})
}

// newProject returns admins who release the tags of a source for apt, and have exported without a URL.
func newProject(t *testing.T, source string) *admins {
	a := newAdmins(t, evidencetest.Options{Index: policy.IndexApt})
	a.releaseTagsOf(source)
	a.export(a.world.Certificate.Armor(), evidencetest.Certify(t, evidencetest.IndexName).Armor())
	return a
}

func (a *admins) exportWeb(o export.Options) *export.Web {
	a.t.Helper()
	o.Coordinator = a.fetchPolicies
	r, err := a.tryExport(o)
	testkit.Check(a.t, err)
	return r.Web
}

func (a *admins) wantInFile(name, want string) {
	a.t.Helper()
	if got := a.files()[name]; !strings.Contains(got, want) {
		a.t.Errorf("%s lacks %q:\n%s", name, want, got)
	}
}

func TestLaterExportsKeepTheAddressesAndTheNames(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	a.exportWeb(export.Options{URLs: []string{repositoryURL + "/"}, WebURL: "https://example.org"})
	a.releaseTagsOf("gadget", "widget")
	want := []string{
		"curl -fsSLO --fail-early 'https://example.org/install/widget.{pref,sources}' && grep -q Pin-Priority widget.pref && " +
			"install -D -m644 -t /etc/apt/preferences.d widget.pref && install -m644 widget.sources /etc/apt/sources.list.d/ && " +
			"{ apt-get indextargets >/dev/null || rm -v /etc/apt/sources.list.d/widget.sources; }",
		"apt update && apt install widget widget-keyring",
		"apt update && apt install gadget widget-keyring",
	}
	if diff := cmp.Diff(want, a.export().Web.Offers[0].Install); diff != "" {
		t.Errorf("the lines differ (-want +got):\n%s", diff)
	}
	a.wantInFile("web/install/widget.sources", "\nURIs: "+repositoryURL+"\n")
	a.wantInFile("web/index.html", "url=https://example.org/install/index.html")
	a.wantInFile("web/install/index.html", "--apt "+repositoryURL+" --trust trust.json")
}

func TestDnfAndZypperGetBothKeysFromAFileAndCheckBothSignatures(t *testing.T) {
	t.Parallel()
	a := newAdmins(t, evidencetest.Options{Index: policy.IndexRPM})
	a.releaseTagsOf("widget")
	ofIndex := evidencetest.Certify(t, evidencetest.IndexName)
	a.export(a.world.Certificate.Armor(), ofIndex.Armor())
	offer := a.exportWeb(export.Options{URLs: []string{repositoryURL}}).Offers[0]
	for _, lines := range [][]string{offer.Install, offer.Zypper} {
		if len(lines) != 3 {
			t.Fatalf("a customer needs these lines: %q", lines)
		}
		a.wantInFile("web/install/index.html", lines[2])
	}
	for _, line := range []string{"baseurl=" + repositoryURL, "gpgkey=file:///etc/pki/rpm-gpg/RPM-GPG-KEY-widget", "gpgcheck=1", "repo_gpgcheck=1", "pkg_gpgcheck=1", "skip_if_unavailable=1"} {
		a.wantInFile("web/install/widget.repo", "\n"+line+"\n")
	}
	wantKeys(t, filepath.Join(a.dir, "web/install/RPM-GPG-KEY-widget"), ofIndex, a.world.Certificate)
}

func TestEveryExportKeepsTheKeysOfOldRPMsAndPublishesNothingElseFromTheirFile(t *testing.T) {
	t.Parallel()
	a := newAdmins(t, evidencetest.Options{Index: policy.IndexRPM})
	a.releaseTagsOf("widget")
	a.export(a.world.Certificate.Armor(), evidencetest.Certify(t, evidencetest.IndexName).Armor())
	old, file := evidencetest.Certify(t, "old"), filepath.Join(a.dir, "rpm-keys.asc")
	testkit.Check(t, os.WriteFile(file, old.Armor(), 0o600))
	a.exportWeb(export.Options{URLs: []string{repositoryURL}})
	a.export()
	a.wantInFile("web/install/RPM-GPG-KEY-widget", string(old.Armor()))
	a.wantInFile("web/install/index.html", old.Fingerprint())
	secret := bytes.ReplaceAll(old.Armor(), []byte("PUBLIC"), []byte("PRIVATE"))
	for _, content := range [][]byte{old.Binary(), append(old.Armor(), secret...), append(old.Armor(), "a passphrase"...)} {
		testkit.Check(t, os.WriteFile(file, content, 0o600))
		if _, err := a.tryExport(export.Options{}); err == nil {
			t.Errorf("the export publishes %q", content)
		}
	}
}

func TestTheKeysOfOldRPMsCannotBringARevokedKeyBack(t *testing.T) {
	t.Parallel()
	a := newAdmins(t, evidencetest.Options{Index: policy.IndexRPM})
	key := evidencetest.Certify(t, evidencetest.IndexName)
	a.export(a.world.Certificate.Armor(), a.revokedIndexKey())
	file := filepath.Join(a.dir, "rpm-keys.asc")
	testkit.Check(t, os.WriteFile(file, key.Armor(), 0o600))
	if _, err := a.tryExport(export.Options{}); !strings.Contains(fmt.Sprint(err), "whose signing key is revoked") {
		t.Errorf("got %v, want a refusal of the revoked key", err)
	}
	testkit.Check(t, os.Remove(file))
	a.export()
}

func TestTheAddressOfANewIndexForRPMDoesNotMoveTheCustomersOfApt(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	a.exportWeb(export.Options{URLs: []string{repositoryURL}})
	key := evidencetest.Certify(t, "rpm")
	a.changeSuite(func(s *policy.Suite) {
		s.Indexes = append(s.Indexes, policy.Index{Name: "rpm", Format: policy.IndexRPM, Rule: attest.IndexAll, Publishers: s.Indexes[0].Publishers})
		s.Certificates = append(slices.Clone(s.Certificates), policy.Certificate{Fingerprint: key.Fingerprint(), Use: policy.UseIndex, Index: "rpm"})
	})
	a.export(key.Armor())
	if !strings.Contains(a.warnings, "pass --url stable.rpm=URL") {
		t.Errorf("the export only warns: %q", a.warnings)
	}
	if _, err := a.tryExport(export.Options{URLs: []string{"https://pkg.example.org/rpms"}}); err == nil {
		t.Error("the export has guessed which index is at the address")
	}
	// Once both indexes are in one place, they move together.
	for _, address := range []string{repositoryURL, "https://example.org/packages"} {
		a.exportWeb(export.Options{URLs: []string{address}})
		a.wantInFile("web/install/widget.sources", "\nURIs: "+address+"\n")
		a.wantInFile("web/install/widget.repo", "\nbaseurl="+address+"\n")
	}
}

func TestAnUnusableAddressChangesNothing(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	before := a.files()
	for _, address := range []string{
		"", "pkg.example.org", "https://ann:secret@example.org", "https://example.org/a b",
		"https://example.org/?a=b", repositoryURL + "\nTrusted: yes", "stable.other=" + repositoryURL,
	} {
		if _, err := a.tryExport(export.Options{URLs: []string{address}}); err == nil {
			t.Errorf("%q is accepted", address)
		}
	}
	if _, err := a.tryExport(export.Options{WebURL: repositoryURL}); err == nil {
		t.Error("a page without a repository is accepted")
	}
	if diff := cmp.Diff(before, a.files()); diff != "" {
		t.Errorf("the export has changed:\n%s", diff)
	}
}

func TestAnEditedManifestCannotPutCommandsIntoTheLines(t *testing.T) {
	t.Parallel()
	for _, value := range []string{repositoryURL, "https://example.org", "widget"} {
		a := newProject(t, "widget")
		a.exportWeb(export.Options{URLs: []string{repositoryURL}, WebURL: "https://example.org"})
		edited := strings.Replace(a.files()["export.json"], `"`+value+`"`, `"`+value+`; reboot"`, 1)
		testkit.Check(t, os.WriteFile(filepath.Join(a.dir, "export.json"), []byte(edited), 0o644))
		if _, err := a.tryExport(export.Options{}); err == nil {
			t.Errorf("a command after %s is accepted", value)
		}
	}
}

func TestEachOfSeveralIndexesHasItsOwnAddressAndItsNameStaysText(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	key := evidencetest.Certify(t, "Pacman")
	a.changeSuite(func(s *policy.Suite) {
		s.Indexes = append(s.Indexes, policy.Index{
			Name: "pacman", Format: policy.IndexPacman, PublishedAs: "<i>", Rule: attest.IndexAll, Publishers: s.Indexes[0].Publishers,
		})
		s.Certificates = append(slices.Clone(s.Certificates), policy.Certificate{Fingerprint: key.Fingerprint(), Use: policy.UseIndex, Index: "pacman"})
	})
	a.export(key.Armor())
	if _, err := a.tryExport(export.Options{URLs: []string{repositoryURL}}); err == nil {
		t.Error("the export has guessed which index is at the address")
	}
	a.exportWeb(export.Options{URLs: []string{"stable.main=" + repositoryURL, "stable.pacman=https://pkg.example.org/arch"}})
	a.wantInFile("web/install/index.html", "https://pkg.example.org/arch ")
	a.wantInFile("web/install/widget-stable.pacman.asc", string(key.Armor()))
	if strings.Contains(a.files()["web/install/index.html"], "<i>") {
		t.Error("a name has become markup")
	}
}

func TestTheSuiteOfAFurtherProjectIsNotNamedAfterTheTagKeysThatItHasCopied(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	a.exportWeb(export.Options{URLs: []string{repositoryURL}})
	a.releaseTagsOf("widget", "gadget")
	key := evidencetest.Certify(t, "Gadget")
	a.changeSuite(func(s *policy.Suite) {
		further := s.Indexes[0]
		further.Name = "gadget"
		s.Indexes = append(s.Indexes, further)
		s.Certificates = append(slices.Clone(s.Certificates), policy.Certificate{Fingerprint: key.Fingerprint(), Use: policy.UseIndex, Index: "gadget"})
	})
	a.export(key.Armor())
	a.exportWeb(export.Options{URLs: []string{"stable.gadget=https://pkg.example.org/gadget"}})
	a.wantInFile("web/install/index.html", "apt install gadget gadget-keyring")
	a.wantInFile("projects/gadget/keyring/control", "Package: gadget-keyring")
}

func TestTheInstallationsDashboardLearnsOfThePage(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "dashboard.toml")
	testkit.Check(t, os.WriteFile(config, nil, 0o600))
	web := newProject(t, "widget").exportWeb(export.Options{URLs: []string{repositoryURL}, Installation: filepath.Dir(config)})
	var dashboard settings.Dashboard
	if got := dashboard.FindInstallPage(config); got != web.Page {
		t.Errorf("the dashboard links to %q, want %s", got, web.Page)
	}
	dashboard.InstallPage = "https://example.org/download"
	if got := dashboard.FindInstallPage(config); got != dashboard.InstallPage {
		t.Errorf("the dashboard links to %q, and not to its setting", got)
	}
}

// buildKeyring runs keyring/build for a tag of widget, and returns the package's path.
func (a *admins) buildKeyring(version, umask string) string {
	out := a.t.TempDir()
	run(a.t, "env", "REPROSIGN_NAME=widget", "REPROSIGN_VERSION="+version, "SOURCE_DATE_EPOCH=4000000000",
		"sh", "-c", "umask "+umask+`; sh "$0" "$1"`, filepath.Join(a.dir, "keyring/build"), out)
	return testkit.Must(filepath.Glob(out + "/*.deb"))[0]
}

func TestATagBuildsAReproducibleKeyringPackageThatRebuildersAccept(t *testing.T) {
	t.Parallel()
	for version, rule := range map[string]string{"1.0.0": "widget", "1.0.0-rc.1": "widget", "2.0-beta-2": "*"} {
		a := newProject(t, rule)
		a.exportWeb(export.Options{URLs: []string{repositoryURL}})
		deb := a.buildKeyring(version, "022")
		if !bytes.Equal(testkit.Must(os.ReadFile(deb)), testkit.Must(os.ReadFile(a.buildKeyring(version, "077")))) {
			t.Errorf("two builds of %s differ", version)
		}
		fields := strings.Fields(run(t, "dpkg-deb", "--show", "--showformat=${Package} ${Version} ${source:Package}", deb))
		p := pkgname.Package{Kind: "deb", Architecture: "all", Name: fields[0], Version: fields[1], Source: fields[2], SourceVersion: fields[1]}
		if !p.IsOfSource("widget") {
			t.Errorf("%+v does not belong to widget", p)
		}
		if !p.IsOfVersion(version) {
			t.Errorf("%+v does not belong to the tag %s", p, version)
		}
		if fits, _ := p.FitsName(filepath.Base(deb)); !fits {
			t.Errorf("%+v may not have the name %s", p, filepath.Base(deb))
		}
	}
}

func TestAScriptWithWindowsLineEndsStopsTheKeyringsBuildWithTheCause(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	a.exportWeb(export.Options{URLs: []string{repositoryURL}})
	for _, script := range []string{"keyring/build", "keyring/preinst", "keyring/postinst", "keyring/postrm"} {
		writeAt(t, filepath.Join(a.dir, script), []byte(strings.ReplaceAll(a.files()[script], "\n", "\r\n")))
		build := exec.Command("env", "REPROSIGN_VERSION=1.0", "SOURCE_DATE_EPOCH=1", "sh", filepath.Join(a.dir, "keyring/build"), t.TempDir())
		printed, err := build.CombinedOutput()
		if err == nil {
			t.Errorf("the package is built with CRLF in %s", script)
		}
		if !strings.Contains(string(printed), "Windows line ends") {
			t.Errorf("with CRLF in %s, the build prints: %s", script, printed)
		}
		a.export()
		a.buildKeyring("1.0", "022")
	}
}

func TestTheCommittedKeyringTellsABuildJobTheSuitesArchives(t *testing.T) {
	t.Parallel()
	named := apttest.New(t, "named")
	a := newAdmins(t, evidencetest.Options{Index: policy.IndexApt, Change: func(p *policy.Policy) {
		p.Archives = []policy.Archive{named.Policy}
		p.Suites[0].Archives = []string{"named"}
	}})
	a.releaseTagsOf("widget")
	a.export(a.world.Certificate.Armor(), evidencetest.Certify(t, evidencetest.IndexName).Armor())
	installation := t.TempDir()
	writeAt(t, filepath.Join(installation, archive.KeyringFile), testkit.Must(os.ReadFile(named.Keyring)))
	a.exportWeb(export.Options{URLs: []string{repositoryURL}, Installation: installation})
	for _, name := range []string{"trust.json", archive.KeyringFile} {
		run(t, "cmp", filepath.Join(a.dir, name), filepath.Join(a.dir, "keyring", name))
	}
}

func TestTheKeyringsMaintainerHasAnAddressEvenIfNoKeyHasOne(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	key := testkit.Must(openpgp.Certify(openpgp.NewCertificate{UserID: "Example", Created: evidencetest.Issued.Time()}, evidencetest.Ed25519("no address")))
	a.changeSuite(func(s *policy.Suite) {
		s.Certificates = slices.Clone(s.Certificates)
		for i := range s.Certificates {
			s.Certificates[i].Fingerprint = key.Fingerprint()
			s.Certificates[i].Shared = true
		}
	})
	a.export(key.Armor())
	a.exportWeb(export.Options{URLs: []string{repositoryURL}})
	a.wantInFile("keyring/control", "\nMaintainer: Administrators <root@log.example.org>\n")
}
