//go:build e2e

package repositories_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// mixedVendor has an index for apt and an index for rpm, and publishes both in the directory www.
type mixedVendor struct {
	*harness.Repository
	*harness.Workspace

	t *testing.T
}

// newMixedVendor gives the signer the spare certificates too, which the policy does not name yet.
func newMixedVendor(t *testing.T, rule attest.IndexRule, spare ...signer.Certificate) *mixedVendor {
	t.Helper()
	return startMixedVendor(t, rule, nil, spare...)
}

// startMixedVendor is like newMixedVendor, but wraps the coordinator's store unless wrap is nil.
func startMixedVendor(t *testing.T, rule attest.IndexRule, wrap func(coordinator.Store) coordinator.Store, spare ...signer.Certificate) *mixedVendor {
	t.Helper()
	certificate, device := harness.AnotherCertificate(t)
	h := harness.Start(t, harness.Options{Store: wrap, Also: append(spare, certificate), Change: func(p *policy.Policy) {
		s := &p.Suites[0]
		for _, format := range []policy.IndexFormat{policy.IndexApt, policy.IndexRPM} {
			x := policy.Index{Name: string(format), Format: format, Rule: rule, Relations: format == policy.IndexApt, Publishers: []string{"publisher"}}
			testkit.Check(t, policyedit.DeclareIndex(s, x))
			s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: certificate.Certificate.Fingerprint(), Use: policy.UseIndex, Index: x.Name, Shared: true})
		}
	}})
	v := &mixedVendor{t: t, Repository: &harness.Repository{Installation: h, IndexDevice: device, IndexCertificate: certificate.Certificate}}
	v.Workspace = v.NewWorkspace(t)
	v.Environ = append(v.Environ, "REPROSIGN_KEY="+v.in("publisher.pem"))
	v.Write(t, "packages.asc", string(h.Certificate.Armor()))
	return v
}

func (v *mixedVendor) in(name string) string { return filepath.Join(v.Workspace.Dir, name) }

func (v *mixedVendor) shell(status int, line string, texts ...string) {
	v.t.Helper()
	printed := v.Run(v.t, status, "sh", "-c", line)
	v.t.Logf("$ %s\n%.3000s", line, printed)
	harness.Expect(v.t, printed, texts...)
}

// release has hello and hello-data signed, as debs and as rpms. It leaves them in a directory named after the version.
func (v *mixedVendor) release(version string) {
	v.t.Helper()
	testkit.Check(v.t, os.Mkdir(v.in(version), 0o755))
	r := harness.WriteCatalogue(v.t, v.in(version), version, 2)[0]
	r.Files = append(r.Files, harness.WriteRPMCatalogue(v.t, v.in(version), version, 2)[0].Files...)
	v.AwaitState(v.t, v.RebuildPackages(v.t, r), bus.StateSigned)
}

// wantFromDnf has dnf install hello into an empty system, with both signatures checked.
func (v *mixedVendor) wantFromDnf(version string) {
	v.t.Helper()
	testkit.Require(v.t, testkit.Capabilities)
	const repo = "[www]\nname=www\nbaseurl=file://%s\ngpgcheck=1\nrepo_gpgcheck=1\ngpgkey=file://%s file://%s\n"
	v.Write(v.t, "repos/www.repo", fmt.Sprintf(repo, v.in("www"), v.in("certificate.asc"), v.in("packages.asc")))
	root := v.t.TempDir()
	v.Run(v.t, 0, "unshare", "--map-root-user", "--pid", "--fork", "dnf", "-y", "--installroot", root, "--releasever", "1", "--forcearch", "x86_64",
		"--setopt", "reposdir="+v.in("repos"), "install", "hello")
	if got := string(testkit.Must(os.ReadFile(root + "/usr/share/hello-data.version"))); got != version {
		v.t.Errorf("dnf has installed version %s, want %s", got, version)
	}
}

func TestE2EDebsAndRPMsArePublishedRolledBackAndRestoredTogether(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.release("1.0")
	v.release("2.0")
	built := filesBelow(t, v.in("1.0"))
	v.shell(failure.OK, "reprosign publish www 1.0/*", "apt of suite stable: 2 of 2 packages covered", "rpm of suite stable: 2 of 2 packages covered")
	if diff := cmp.Diff(built, filesBelow(t, v.in("1.0"))); diff != "" {
		t.Errorf("publish has changed the vendor's files:\n%s", diff)
	}
	v.shell(failure.OK, "reprosign publish www 2.0/*", "hello: 1.0 -> 2.0 (amd64)", "hello: 1.0-1 -> 2.0-1 (x86_64)")
	v.shell(failure.OK, "reprosign publish www 2.0/*", "lists these packages already")
	v.shell(failure.OK, "reprosign verify www/repodata/repomd.xml")
	v.wantFromDnf("2.0")

	v.shell(failure.OK, "reprosign rollback hello --dir www"+bothAdmins, "dnf --refresh distro-sync hello", "apt")
	v.shell(failure.OK, "grep -x 'Version: 1.0' www/dists/stable/main/binary-amd64/Packages")
	v.wantFromDnf("1.0")
	v.shell(failure.Refused, "reprosign publish www 2.0/*.rpm", "it was withdrawn", "leave out the files")

	v.shell(failure.OK, "mv www lost && reprosign publish www lost --restore --yes", "apt of suite stable: 2 of 2", "rpm of suite stable: 2 of 2")
	v.shell(failure.Usage, "rm -r www && reprosign publish www 1.0 --restore", "--index apt", "--index rpm")
	v.shell(failure.OK, "reprosign publish www 1.0 --restore --yes --index apt && reprosign publish www lost --restore --yes --index rpm")
	v.shell(failure.OK, "cp -rL www copy && rm -r www copy/.[a-z]* && mv copy www")
	v.release("3.0")
	v.shell(failure.OK, "reprosign publish www 3.0/* --prune 0s")
	v.wantFromDnf("3.0")
	v.shell(failure.Refused, "reprosign publish www 1.0/*.rpm", "*/*/hello-1.0-1.x86_64.rpm", "reprosign rollback 1.0/hello-1.0-1.x86_64.rpm")
	v.shell(failure.OK, "reprosign publish www --prune 0s && find www/Packages -mindepth 1 | wc -l | grep -x 6")
}

func TestE2EABadRPMIsNamedAndLeavesTheRepositoryAsItWas(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.release("1.0")
	v.release("2.0")
	v.shell(failure.OK, "reprosign publish www 1.0/*")
	before := filesBelow(t, v.in("www"))
	v.shell(failure.Usage, "mkdir rpms && cp 2.0/*.rpm rpms && reprosign publish www rpms", "for example rpms/*.rpm")
	unbuilt := rpmtest.Pack(rpmtest.Package{Name: "other", Version: "1"})
	for why, content := range map[string][]byte{
		"payload":                      unbuilt[:len(unbuilt)-1],
		"not an rpm":                   []byte("Not Found"),
		"install only signed packages": unbuilt,
	} {
		v.Write(t, "other-1-1.noarch.rpm", string(content))
		v.shell(failure.OK, "! reprosign publish www 2.0/* other-1-1.noarch.rpm", "other-1-1.noarch.rpm", why)
	}
	v.Write(t, "other-1-1.noarch.rpm", string(repotest.SignAsOther(t, unbuilt)))
	v.shell(failure.Refused, "reprosign publish www 2.0/*.rpm other-1-1.noarch.rpm", "other-1-1.noarch.rpm", "no decision in the log names it")
	if diff := cmp.Diff(before, filesBelow(t, v.in("www"))); diff != "" {
		t.Errorf("the repository has changed (-before +after):\n%s", diff)
	}
}

func TestE2ERollingBackTheFirstKeyringPackageWarnsOfThePageAndAdvisesNoRemoval(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.release("1.0")
	testkit.Check(t, os.Mkdir(v.in("2.0"), 0o755))
	r := harness.WriteRPMCatalogue(t, v.in("2.0"), "2.0", 2)[0]
	keyring := rpmtest.Package{Name: "hello-keyring", Version: "2.0", Source: r.Source}
	v.Write(t, "2.0/"+keyring.FileName(), string(rpmtest.Pack(keyring)))
	r.Files = append(r.Files, v.in("2.0/"+keyring.FileName()))
	v.AwaitState(t, v.RebuildPackages(t, r), bus.StateSigned)
	v.shell(failure.OK, "reprosign publish www 1.0/*.rpm && reprosign publish www 2.0/*.rpm")

	v.shell(failure.OK, "reprosign rollback hello --dir www"+bothAdmins+" 2>printed && ! grep 'remove it' printed && cat printed",
		"hello-keyring has no earlier version, so the installation page's lines fail")
}

func TestE2EARollbackTakesTheSameReleaseFromBothIndexesEvenIfTheyDiffer(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	for _, version := range []string{"1.0", "2.0", "3.0"} {
		v.release(version)
		v.shell(failure.OK, "reprosign publish www "+version+"/*")
	}
	v.release("4.0")
	v.shell(failure.OK, "reprosign publish www 4.0/*.rpm")
	v.shell(failure.OK, "reprosign rollback hello --dir www"+bothAdmins, "www now offers hello 3.0-1")
	v.shell(failure.OK, "reprosign rollback hello=4.0 --dir www"+bothAdmins, "index rpm of suite stable offers hello 3.0-1")
	// No index lists this version any more, but neither may go back to it.
	v.shell(failure.OK, "reprosign rollback hello=2.0 --dir www"+bothAdmins)
	v.shell(failure.OK, "reprosign withdraw 3.0/hello_3.0_amd64.deb --as admin --key alice.pem --reason malware --yes")
	v.shell(failure.Refused, "reprosign publish www", "hello_3.0_amd64.deb: it was withdrawn", "hello-3.0-1.x86_64.rpm: it was withdrawn")
	v.shell(failure.OK, "reprosign rollback hello=3.0 --dir www"+bothAdmins, "www now offers hello 1.0\n")
	v.shell(failure.Refused, "reprosign publish www 3.0/*.rpm", "it was withdrawn", "leave out the files")
	v.release("5.0")
	v.shell(failure.OK, "reprosign publish www 5.0/*.deb")
	v.shell(failure.OK, "reprosign rollback hello --dir www"+bothAdmins, "takes hello from 5.0 to 1.0")
	v.wantFromDnf("1.0")
}
