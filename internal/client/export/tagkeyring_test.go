package export_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const installedKeys = "/etc/pki/rpm-gpg/RPM-GPG-KEY-widget"

// newRPMProject returns admins who release the tags of source for dnf, and have exported the installation
// page. It also returns the key of their index. The keys are valid today, because rpm may check their dates.
func newRPMProject(t *testing.T, source string) (*admins, *openpgp.Certificate) {
	a := newAdmins(t, evidencetest.Options{Index: policy.IndexRPM, Epoch: evidencetest.Recently(time.Now())})
	a.releaseTagsOf(source)
	key := a.world.Certify(t, evidencetest.IndexName)
	a.export(a.world.Certificate.Armor(), key.Armor())
	a.exportWeb(export.Options{URLs: []string{repositoryURL}})
	return a, key
}

// addRPMIndex makes the next policy, in which the suite also has an index for rpm, and exports its page.
func (a *admins) addRPMIndex() {
	key := a.world.Certify(a.t, "rpm")
	a.changeSuite(func(s *policy.Suite) {
		s.Indexes = append(s.Indexes, policy.Index{Name: "rpm", Format: policy.IndexRPM, Rule: attest.IndexAll, Publishers: s.Indexes[0].Publishers})
		s.Certificates = append(slices.Clone(s.Certificates), policy.Certificate{Fingerprint: key.Fingerprint(), Use: policy.UseIndex, Index: "rpm"})
	})
	a.export(key.Armor())
	a.exportWeb(export.Options{URLs: []string{repositoryURL}})
}

// buildKeyringRPM runs keyring/build --rpm for a tag of project, and returns the package's path.
func (a *admins) buildKeyringRPM(project, version, umask string) string {
	out := a.t.TempDir()
	run(a.t, "env", "REPROSIGN_NAME="+project, "REPROSIGN_VERSION="+version, "SOURCE_DATE_EPOCH=1700000000",
		"sh", "-c", "umask "+umask+`; sh "$0" --rpm "$1"`, filepath.Join(a.dir, "keyring/build"), out)
	built := testkit.Must(filepath.Glob(out + "/*"))
	if len(built) != 1 {
		a.t.Fatalf("keyring/build --rpm has made %q, want one file", built)
	}
	return built[0]
}

// wantKeys checks that the file has exactly the given certificates.
func wantKeys(t *testing.T, file string, certificates ...*openpgp.Certificate) {
	t.Helper()
	var want []string
	for _, c := range certificates {
		want = append(want, c.PrimaryFingerprint())
	}
	got := testkit.Must(openpgp.Fingerprints(testkit.Must(os.ReadFile(file))))
	slices.Sort(want)
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the keys in %s differ (-want +got):\n%s", file, diff)
	}
}

// rpmMachine is the root directory of a customer's machine.
type rpmMachine struct {
	t    *testing.T
	root string
}

// newRPMMachine returns a machine with a shell and a few of the programs of coreutils.
func newRPMMachine(t *testing.T) rpmMachine {
	testkit.Require(t, testkit.Capabilities)
	m := rpmMachine{t, t.TempDir()}
	run(t, "install", "-D", testkit.Must(exec.LookPath("busybox")), m.root+"/bin/sh")
	for _, program := range []string{"cat", "chmod", "mv", "sort", "tail"} {
		testkit.Check(t, os.Symlink("sh", m.root+"/bin/"+program))
	}
	return m
}

// addKeyFile installs the page's key file, as the page's second line does.
func (m rpmMachine) addKeyFile(a *admins) {
	writeAt(m.t, m.root+installedKeys, []byte(a.files()["web/install/RPM-GPG-KEY-widget"]))
}

// install installs a package in place of any other version, and returns rpm's output. It skips the check
// of dependencies, because no package owns the machine's shell.
func (m rpmMachine) install(file string) string {
	m.t.Helper()
	return run(m.t, "unshare", "--map-root-user", "rpm", "--root", m.root, "--upgrade", "--oldpackage", "--nodeps", file)
}

// shell runs script with the machine's rpm database, and with its /etc/pki and /var/cache.
func (m rpmMachine) shell(script string) string {
	m.t.Helper()
	inRoot := strings.NewReplacer("/etc/pki", m.root+"/etc/pki", "/var/cache", m.root+"/var/cache", "/usr/bin/rpmkeys", "rpmkeys")
	const database = `rpm() { command rpm --dbpath "$0/db" "$@"; }; rpmkeys() { command rpmkeys --dbpath "$0/db" "$@"; }; `
	return run(m.t, "sh", "-ec", database+inRoot.Replace(script), m.root)
}

// hasImported reports whether the certificate is in the database that [rpmMachine.shell] uses.
func (m rpmMachine) hasImported(c *openpgp.Certificate) bool {
	m.t.Helper()
	return strings.Contains(m.shell("rpm -qa --queryformat '%{summary}\n' gpg-pubkey"), c.UserIDs()[0])
}

func TestATagBuildsAReproducibleKeyringRPMThatRebuildersAccept(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ rule, project, version, want string }{
		{"widget", "widget", "1.0.0", "widget-keyring-1.0.0-1.noarch.rpm"},
		{"my_tool", "my_tool", "2.0-beta-2", "my-tool-keyring-2.0~beta_2-1.noarch.rpm"},
		{"*", "widget", "1.0.0-rc.1", "log.example.org-keyring-1.0.0~rc.1-1.noarch.rpm"},
		{"*", "log.example.org-keyring", "3", "log.example.org-keyring-3-1.noarch.rpm"},
	} {
		a, _ := newRPMProject(t, c.rule)
		file := a.buildKeyringRPM(c.project, c.version, "022")
		built := testkit.Must(os.ReadFile(file))
		if got := filepath.Base(file); got != c.want {
			t.Errorf("the package is called %s, want %s", got, c.want)
		}
		if !bytes.Equal(built, testkit.Must(os.ReadFile(a.buildKeyringRPM(c.project, c.version, "077")))) {
			t.Errorf("two builds of %s differ", c.want)
		}
		if _, err := rpmfile.Describe(bytes.NewReader(built)); err != nil {
			t.Errorf("no index can list %s: %v", c.want, err)
		}
		fields := strings.Fields(run(t, "rpm", "--dbpath", t.TempDir(), "-qp", "--queryformat", "%{version}-%{release} %{sourcerpm}", file))
		if p := (pkgname.Package{Kind: "rpm", SourceVersion: fields[0]}); !p.IsOfVersion(c.version) {
			t.Errorf("version %s does not belong to the tag %s", fields[0], c.version)
		}
		if want := c.project + "-" + fields[0] + ".src.rpm"; fields[1] != want {
			t.Errorf("the source of %s is %s, want %s", c.want, fields[1], want)
		}
	}
}

func TestTheKeyringRPMNeedsNothingThatRPM414OrRPMOSTreeLacks(t *testing.T) {
	t.Parallel()
	a, _ := newRPMProject(t, "widget")
	file := a.buildKeyringRPM("widget", "1.0", "022")
	query := func(format string) string {
		return run(t, "rpm", "--dbpath", t.TempDir(), "-qp", "--queryformat", format, file)
	}
	known := regexp.MustCompile(`^(/bin/sh|rpmlib\((CompressedFileNames|FileDigests|PayloadFilesHavePrefix)\))$`)
	for requirement := range strings.FieldsSeq(query("[%{requirename} ]")) {
		if !known.MatchString(requirement) {
			t.Errorf("the package requires %s", requirement)
		}
	}
	if got := query("%{supplementname}"); got != "widget" {
		t.Errorf("the package supplements %q, so the customers of widget do not get it", got)
	}
}

func TestAFreshKeyringMakesAnRPMOnlyIfTheBuildFileAsksForIt(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	a.addRPMIndex()
	out := filepath.Dir(a.buildKeyring("1.0", "022"))
	if built := testkit.Must(filepath.Glob(out + "/*")); len(built) != 1 {
		t.Errorf("the step of an existing build file has made %q, want only the deb", built)
	}
	a.buildKeyringRPM("widget", "1.0", "022")
}

func TestTheKeyringPackagesProvideTheKeysThatTheyDeliver(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	a.addRPMIndex()
	provided := func(holder string) string { return signingkey.ProvidedName(a.world.Certify(t, holder).Fingerprint()) }
	want := provided(evidencetest.IndexName) + "\n"
	if got := run(t, "dpkg-deb", "--field", a.buildKeyring("1.0", "022"), "Provides"); got != want {
		t.Errorf("the deb provides %q, want %q", got, want)
	}
	got := run(t, "rpm", "--dbpath", t.TempDir(), "-qp", "--provides", a.buildKeyringRPM("widget", "1.0", "022"))
	for _, want := range []string{provided("rpm"), signingkey.ProvidedName(a.world.Certificate.Fingerprint())} {
		if !strings.Contains(got, want+"\n") {
			t.Errorf("the rpm provides %q, want %s", got, want)
		}
	}
}

func TestKeyringBuildNamesTheRemedyForAPackageThatItCannotMake(t *testing.T) {
	t.Parallel()
	onlyRPM, _ := newRPMProject(t, "widget")
	onlyApt := newProject(t, "widget")
	onlyApt.exportWeb(export.Options{URLs: []string{repositoryURL}})
	withoutRPMBuild := t.TempDir()
	for _, program := range []string{"dirname", "mktemp", "mkdir", "rm", "sed"} {
		testkit.Check(t, os.Symlink(testkit.Must(exec.LookPath(program)), filepath.Join(withoutRPMBuild, program)))
	}
	for want, c := range map[string]struct {
		project     *admins
		flags, path string
	}{
		"add rpm to the list packages": {onlyRPM, "--rpm", withoutRPMBuild},
		"add --rpm to it":              {onlyRPM, "", os.Getenv("PATH")},
		"export with its address":      {onlyApt, "--rpm", os.Getenv("PATH")},
	} {
		args := slices.Concat([]string{filepath.Join(c.project.dir, "keyring/build")}, strings.Fields(c.flags), []string{t.TempDir()})
		build := exec.Command("sh", args...)
		build.Env = []string{"PATH=" + c.path, "REPROSIGN_VERSION=1", "SOURCE_DATE_EPOCH=1"}
		out, err := build.CombinedOutput()
		if err == nil {
			t.Errorf("the script succeeds, want the advice %q", want)
		}
		if !strings.Contains(string(out), want) {
			t.Errorf("the script prints %q, want the advice %q", out, want)
		}
	}
}

func TestAnIndexForRPMDoesNotTakeTheKeyringDirectoryOfAProjectForApt(t *testing.T) {
	t.Parallel()
	a, _ := newRPMProject(t, "gadget")
	a.releaseTagsOf("widget", "gadget")
	key := a.world.Certify(t, "apt")
	a.changeSuite(func(s *policy.Suite) {
		s.Indexes = append(s.Indexes, policy.Index{Name: "apt", Format: policy.IndexApt, Rule: attest.IndexAll, Publishers: s.Indexes[0].Publishers})
		s.Certificates = append(slices.Clone(s.Certificates), policy.Certificate{Fingerprint: key.Fingerprint(), Use: policy.UseIndex, Index: "apt"})
	})
	a.export(key.Armor())
	a.exportWeb(export.Options{URLs: []string{"stable.apt=https://pkg.example.org/widget"}})
	a.wantInFile("keyring/control", "Package: widget-keyring")
	a.wantInFile("projects/gadget/keyring/keyring.spec", "%package -n gadget-keyring")
}

func TestTheKeyringRPMBringsNewKeysAndADowngradeKeepsThem(t *testing.T) {
	t.Parallel()
	m := newRPMMachine(t)
	a, old := newRPMProject(t, "widget")
	m.addKeyFile(a)
	const repoFile, edited = "/etc/yum.repos.d/widget.repo", "[widget]\nbaseurl=https://mirror.example.com\n"
	writeAt(t, m.root+repoFile, []byte(edited))
	first := a.buildKeyringRPM("widget", "1.0", "022")
	m.install(first)

	next := a.world.Certify(t, "Next")
	a.signIndexWith(old.Fingerprint(), next.Fingerprint())
	a.export(next.Armor())
	m.install(a.buildKeyringRPM("widget", "1.1", "022"))
	wantKeys(t, m.root+installedKeys, a.world.Certificate, old, next)

	m.install(first)
	wantKeys(t, m.root+installedKeys, a.world.Certificate, old, next)
	if got := string(testkit.Must(os.ReadFile(m.root + repoFile))); got != edited {
		t.Errorf("the customer's .repo file has become %q", got)
	}
}

// rpm-ostree runs a package's script in a tree without the customer's files, and adds those afterwards.
func TestTheDaemonOfRPMOSTreeUpdatesTheKeyFile(t *testing.T) {
	t.Parallel()
	m := newRPMMachine(t)
	a, key := newRPMProject(t, "widget")
	m.install(a.buildKeyringRPM("widget", "1.0", "022"))
	writeAt(t, m.root+installedKeys, key.Armor())
	dropIn := testkit.Must(os.ReadFile(m.root + "/usr/lib/systemd/system/rpm-ostreed.service.d/widget-keyring.conf"))
	_, command, _ := strings.Cut(string(dropIn), "\nExecStartPre=-+")
	run(t, "unshare", append([]string{"--map-root-user", "--root", m.root}, strings.Fields(command)...)...)
	wantKeys(t, m.root+installedKeys, a.world.Certificate, key)
}

func TestTheKeyringRPMReplacesAKeyFileWithoutAVersionButCreatesNone(t *testing.T) {
	t.Parallel()
	m := newRPMMachine(t)
	a, key := newRPMProject(t, "widget")
	m.install(a.buildKeyringRPM("widget", "1.0", "022"))
	if _, err := os.Stat(m.root + installedKeys); err == nil {
		t.Error("the package has added the keys of a repository that the machine does not use")
	}
	writeAt(t, m.root+installedKeys, key.Armor())
	m.install(a.buildKeyringRPM("widget", "1.1", "022"))
	wantKeys(t, m.root+installedKeys, a.world.Certificate, key)
}

func TestAKeyFileThatCannotBeReplacedDoesNotFailTheUpgrade(t *testing.T) {
	t.Parallel()
	m := newRPMMachine(t)
	a, _ := newRPMProject(t, "widget")
	m.addKeyFile(a)
	testkit.Check(t, os.Mkdir(m.root+installedKeys+".new", 0o755))
	out := m.install(a.buildKeyringRPM("widget", "1.0", "022"))
	if !strings.Contains(out, installedKeys+" was not updated") {
		t.Errorf("rpm does not report the file:\n%s", out)
	}
	if strings.Contains(out, "scriptlet") {
		t.Errorf("rpm reports a failed script:\n%s", out)
	}
}

func TestTheKeyringRPMImportsTheKeysForZypperAndDnfAutomatic(t *testing.T) {
	t.Parallel()
	a, key := newRPMProject(t, "widget")
	file := a.buildKeyringRPM("widget", "1.0-rc1", "022")
	for _, hook := range []string{
		"/var/adm/update-scripts/widget-keyring-1.0~rc1-1-import",
		"/usr/lib/systemd/system/dnf-automatic.service.d/widget-keyring.conf",
		"/usr/lib/systemd/system/dnf-automatic-install.service.d/widget-keyring.conf",
	} {
		m := newRPMMachine(t)
		m.addKeyFile(a)
		m.install(file)
		commands := strings.NewReplacer("[Service]", "", "ExecStartPre=-", "")
		m.shell(commands.Replace(string(testkit.Must(os.ReadFile(m.root + hook)))))
		for _, c := range []*openpgp.Certificate{key, a.world.Certificate} {
			if !m.hasImported(c) {
				t.Errorf("%s has not imported the key of %s", hook, c.UserIDs()[0])
			}
		}
	}
}

// The long tests show with dnf5 itself that its automatic upgrades need this command after a rotation.
func TestTheKeyringRPMHasDnf5AcceptNewIndexKeysOnlyForItsRepository(t *testing.T) {
	t.Parallel()
	m := newRPMMachine(t)
	a, _ := newRPMProject(t, "widget")
	m.install(a.buildKeyringRPM("widget", "1.0", "022"))
	section, _, _ := strings.Cut(a.files()["web/install/widget.repo"], "\n")
	want := "\nExecStartPre=-/usr/bin/dnf5 --assumeyes --repo=" + strings.Trim(section, "[]") + " makecache\n"
	dropIn := testkit.Must(os.ReadFile(m.root + "/usr/lib/systemd/system/dnf5-automatic.service.d/widget-keyring.conf"))
	if !strings.Contains(string(dropIn), want) {
		t.Errorf("the drop-in lacks %q:\n%s", want, dropIn)
	}
}

func TestAKeyringWithoutADebStillNamesTheRepositorysAddress(t *testing.T) {
	t.Parallel()
	a, _ := newRPMProject(t, "widget")
	files := a.files()
	if got, want := files["keyring/widget.repo"], files["web/install/widget.repo"]; got != want {
		t.Errorf("keyring/widget.repo is %q, want the page's file %q", got, want)
	}
}
