//go:build long

package upgrade_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

func TestLongTheReleasedVerifierAcceptsAReleaseWithShortSignatures(t *testing.T) {
	t.Parallel()
	v := newRPMVendor(t)
	short := v.release(t, "2.0")
	v.Run(t, 0, "sh", "-ec", "reprosign publish www dist-2.0/*.deb --keep all --key publisher.pem")

	verifier := []string{filepath.Join(buildSupported(t), "reprosign-verify"), "--trust", "trust.json"}
	for _, file := range []string{short.deb, short.rpm, short.tarball} {
		for _, evidence := range []string{short.evidence, short.fromDashboard, file + ".from-dashboard"} {
			v.Run(t, 0, slices.Concat(verifier, []string{file, evidence})...)
		}
	}
	v.Run(t, 0, slices.Concat(verifier, []string{short.deb, short.inRepository})...)
	v.Run(t, 0, slices.Concat([]string{"sh", "-c", `"$@" dist-2.0/*.deb dist-2.0/*.evidence.json`, "sh"}, verifier)...)
	v.Run(t, 0, slices.Concat(verifier, []string{short.rpm})...) // It finds the evidence itself.
	v.wantCheckedInstall(t, verifier[0])
}

func TestLongAJobPrintsTheLineThatSeveralSignersWaitFor(t *testing.T) {
	t.Parallel()
	v := newRPMVendor(t, policy.Party{Key: evidencetest.P256Key(t, "signer2", "signer2").VerifierKey, NATS: evidencetest.NATSUser("signer2")})
	v.StopSigner()
	v.ShortRPMSignaturesFrom = 0
	v.StartSigner(t)
	id, _ := v.rebuild(t, "1.0")
	v.Await(t, id, "held by the signer", func(s *bus.ReleaseStatus) bool { return strings.Contains(s.Reason, "new rpm packages wait") })

	printed := v.Run(t, 0, "sh", "-c", "! reprosign wait "+id.String()+" --timeout 1s 2>&1")
	advised := regexp.MustCompile("`short_rpm_signatures_from = \"([^\"]+)\"` at the top of signer.toml on every signer").FindStringSubmatch(printed)
	if advised == nil {
		t.Fatalf("the job prints no line for the signers:\n%s", printed)
	}

	v.StopSigner()
	testkit.Check(t, v.ShortRPMSignaturesFrom.UnmarshalText([]byte(advised[1])))
	v.StartSigner(t)
	v.Await(t, id, "waiting for the time", func(s *bus.ReleaseStatus) bool {
		return strings.Contains(s.Reason, "wait until "+advised[1]) || s.State == "signed"
	})
}

// rpmVendor has a suite that signs rpm headers, and an apt repository.
type rpmVendor struct {
	*harness.Repository
	*harness.Workspace
}

func newRPMVendor(t *testing.T, furtherSigners ...policy.Party) rpmVendor {
	t.Helper()
	certificate, device := harness.AnotherCertificate(t)
	h := harness.Start(t, harness.Options{Also: []signer.Certificate{certificate}, Change: func(p *policy.Policy) {
		harness.AddIndex(p, attest.IndexAll, certificate.Certificate)
		p.Signers = append(p.Signers, furtherSigners...)
		p.Suites[0].RPMHeaders = true
		p.Suites[0].Kinds = []string{packaging.Deb, "file", packaging.RPM}
	}})
	v := rpmVendor{Repository: &harness.Repository{Installation: h, IndexDevice: device, IndexCertificate: certificate.Certificate}}
	v.Workspace = v.NewWorkspace(t)
	return v
}

// mixedRelease has the paths of a release's files, and of its evidence from each place where customers get it.
type mixedRelease struct {
	deb, rpm, tarball                     string
	evidence, fromDashboard, inRepository string
}

// rebuild opens a release of a deb, an rpm and a tarball, and has all rebuilders vote for them. It
// returns the paths of these files in that order.
func (v rpmVendor) rebuild(t *testing.T, version string) (id attest.Digest, paths [3]string) {
	t.Helper()
	built := t.TempDir()
	deb := harness.WriteCatalogue(t, built, version+"-1", 2)[0].Files[1]
	rpm := harness.WriteRPMCatalogue(t, built, version, 2)[0].Files[1]
	tarball := filepath.Join(built, "hello-"+version+".tar.gz")
	harness.Succeed(t, built, nil, "tar", "-czf", tarball, filepath.Base(deb))

	states := map[attest.Artifact]attest.State{}
	for path, kind := range map[string]string{deb: packaging.Deb, rpm: packaging.RPM, tarball: "file"} {
		content := bytes.NewReader(testkit.Must(os.ReadFile(path)))
		file, state, err := attest.HashArtifact(content, filepath.Base(path), kind)
		testkit.Check(t, err)
		states[file] = state
		if kind == packaging.RPM {
			header, state, err := attest.DeriveRPMHeader.Hash(testkit.Must(derive.Value(attest.DeriveRPMHeader, content, file)), file.Name)
			testkit.Check(t, err)
			states[header] = state
		}
	}
	return v.RebuildArtifacts(t, "hello", version+"-1", states), [3]string{deb, rpm, tarball}
}

// release has a deb, an rpm and a tarball signed, and prepares them as the workflow for GitHub does.
func (v rpmVendor) release(t *testing.T, version string) mixedRelease {
	t.Helper()
	id, paths := v.rebuild(t, version)
	deb, rpm, tarball := paths[0], paths[1], paths[2]
	digests := map[string]attest.Digest{}
	for _, path := range paths {
		digests[path] = attest.SHA256(testkit.Must(os.ReadFile(path)))
	}
	v.AwaitState(t, id, bus.StateSigned)
	dist := "dist-" + version + "/"
	v.Run(t, 0, "reprosign", "wait", deb, rpm, tarball, "--out", dist)
	v.Run(t, 0, "reprosign", "attach", "--dir", dist)

	r := mixedRelease{
		deb: dist + filepath.Base(deb), rpm: dist + filepath.Base(rpm), tarball: dist + filepath.Base(tarball),
		evidence: dist + id.String() + ".evidence.json", fromDashboard: version + ".from-dashboard",
		inRepository: "www/" + evidencelayout.EvidencePath("stable", digests[deb]),
	}
	v.Write(t, r.fromDashboard, v.Page(t, "/api/v1/releases/"+id.String()+"/evidence"))
	for path, digest := range digests {
		v.Write(t, dist+filepath.Base(path)+".from-dashboard", v.Page(t, "/api/v1/artifacts/"+digest.String()+"/evidence"))
	}
	return r
}

const checkedAptConfig = `Dir "%[1]s/";
Dir::State::status "%[1]s/var/lib/dpkg/status";
APT::Architecture "amd64";
APT::Sandbox::User "root";
Acquire::http::Proxy "DIRECT";
DPkg::Options { "--root=%[1]s"; "--log=%[1]s/dpkg.log"; "--force-not-root,bad-path"; };
`

// wantCheckedInstall has apt install the newest deb into a directory, with the install-time check of program.
func (v rpmVendor) wantCheckedInstall(t *testing.T, program string) {
	t.Helper()
	server := httptest.NewServer(http.FileServer(http.Dir(filepath.Join(v.Workspace.Dir, "www"))))
	defer server.Close()
	m := &harness.Workspace{Dir: t.TempDir()}
	m.Environ = append(os.Environ(), "LC_ALL=C", "APT_CONFIG="+m.Dir+"/apt.conf", "PATH="+filepath.Dir(program)+":"+os.Getenv("PATH"))
	m.Write(t, "apt.conf", fmt.Sprintf(checkedAptConfig, m.Dir))
	m.Write(t, "var/lib/dpkg/status", "")
	m.Write(t, "key.asc", string(v.IndexCertificate.Armor()))
	m.Write(t, "etc/apt/sources.list.d/vendor.list", fmt.Sprintf("deb [signed-by=%s/key.asc] %s stable main\n", m.Dir, server.URL))
	m.Run(t, 0, "mkdir", "-p", "etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial", "var/lib/dpkg/updates", "var/log/apt")
	m.Run(t, 0, "apt-get", "update")
	m.Run(t, 0, program, "enable", "vendor", "--apt", server.URL, "--suite", "stable", "--trust", filepath.Join(v.Workspace.Dir, "trust.json"), "--state", m.Dir+"/state")
	harness.Expect(t, m.Run(t, 0, "apt-get", "--yes", "install", "hello-data"), "1 package from vendor", "hello-data (2.0-1)")
}
