//go:build e2e

package repositories_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
)

const (
	shortDeb = "hello_1.0-1_amd64.deb"
	shortRPM = "hello-1.0-1.x86_64.rpm"
)

// releaseForDownload is [mixedVendor.release] for 1.0, with the same version in the request and in all packages,
// as reprosign verify requires.
func (v *mixedVendor) releaseForDownload() {
	v.t.Helper()
	testkit.Check(v.t, os.Mkdir(v.in("1.0"), 0o755))
	r := harness.WriteCatalogue(v.t, v.in("1.0"), "1.0-1", 2)[0]
	r.Files = append(r.Files, harness.WriteRPMCatalogue(v.t, v.in("1.0"), "1.0", 2)[0].Files...)
	v.AwaitState(v.t, v.RebuildPackages(v.t, r), coordinator.Signed)
}

func (v *mixedVendor) read(name string) []byte { return testkit.Must(os.ReadFile(v.in(name))) }

// wantShortSigned checks for how many rpm packages some evidence has a short signature.
func wantShortSigned(t *testing.T, what string, data []byte, want int) {
	t.Helper()
	if got := evidencefile.ShortSigned(testkit.Must(evidence.Parse(data))); len(got) != want {
		t.Errorf("%s has short signatures for %d packages, want %d", what, len(got), want)
	}
}

// releaseIn returns the release of the one file *.evidence.json in a directory.
func (v *mixedVendor) releaseIn(dir string) string {
	v.t.Helper()
	found := testkit.Must(filepath.Glob(filepath.Join(v.in(dir), "*.evidence.json")))
	if len(found) != 1 {
		v.t.Fatalf("%s has the evidence %q", dir, found)
	}
	return strings.TrimSuffix(filepath.Base(found[0]), ".evidence.json")
}

func TestE2EOnlyTheEvidenceOfRPMsHasShortSignaturesAndMonitorsGetThemAll(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.releaseForDownload()
	if printed := v.Run(t, failure.OK, "sh", "-c", "reprosign publish www 1.0/*"); strings.Contains(printed, "4.17.1") {
		t.Errorf("publish warns of short signatures:\n%s", printed)
	}
	v.shell(failure.OK, "reprosign wait 1.0/* --out dist --evidence kept")
	release := v.releaseIn("dist")

	for file, want := range map[string]int{shortDeb: 0, shortRPM: 2} {
		digest := attest.SHA256(v.read("1.0/" + file))
		wantShortSigned(t, "the repository's evidence of "+file, v.read("www/"+repoevidence.EvidencePath("stable", digest)), want)
		wantShortSigned(t, "the dashboard's evidence of "+file, []byte(v.Page(t, "/api/v1/artifacts/"+digest.String()+"/evidence")), want)
	}
	for _, dir := range []string{"dist/", "kept/"} {
		wantShortSigned(t, dir+"RELEASE", v.read(dir+release+".evidence.json"), 0)
		wantShortSigned(t, dir+"RELEASE for rpm", v.read(dir+release+".rpm-evidence.json"), 2)
	}
	route := "/api/v1/releases/" + release + "/evidence"
	wantShortSigned(t, route, []byte(v.Page(t, route)), 0)
	harness.Expect(t, v.Page(t, "/releases/"+release), route+`?signatures=all">evidence for rpm packages`)
	wantShortSigned(t, route+" for rpm packages", []byte(v.Page(t, route+"?signatures=all")), 2)

	harness.Settle(t, v.DSN)
	log, _, trust := v.StartMonitor(t)
	report, err := monitor.Verify(t.Context(), log, trust, monitor.VerifyOptions{})
	if err != nil {
		t.Errorf("a monitor finds %v: %v", report.Findings, err)
	}
}

func TestE2EShortSignaturesAreAttachedAndVerifiedWithEitherEvidenceOfADirectory(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.releaseForDownload()
	v.shell(failure.OK, "reprosign wait 1.0/* --out dist && reprosign verify --dir dist")
	reduced := v.releaseIn("dist") + ".evidence.json"
	whole := v.releaseIn("dist") + ".rpm-evidence.json"
	v.shell(failure.OK, "reprosign attach dist/"+shortRPM+" --out found.rpm")
	v.shell(failure.OK, "reprosign attach dist/"+shortRPM+" dist/"+reduced+" --out named.rpm && cmp found.rpm named.rpm")

	// These are the steps of deploy/ci/github-release.yml.
	v.shell(failure.OK, "reprosign attach --dir dist && cmp found.rpm dist/"+shortRPM)
	v.shell(failure.OK, "reprosign verify --dir dist --suite stable --version 1.0-1")
	v.shell(failure.OK, "reprosign publish www dist/*.deb dist/*.rpm --suite stable --keep=all")
	v.wantFromDnf("1.0")

	v.shell(failure.OK, "reprosign verify dist/"+shortRPM)
	v.shell(failure.OK, "reprosign verify dist/*.deb dist/*.rpm dist/*.evidence.json")
	v.shell(failure.OK, "reprosign wait dist --all --out dist && reprosign verify --dir dist")

	v.shell(failure.OK, "mkdir some && cp dist/"+shortRPM+" dist/"+reduced+" some")
	v.shell(failure.Unverified, "reprosign verify some/"+shortRPM, whole)
	v.shell(failure.Unverified, "reprosign attach 1.0/"+shortRPM+" some/"+reduced, whole)
	v.shell(failure.OK, "cp dist/"+whole+" some && reprosign verify some/"+shortRPM+" && reprosign verify --dir some")
	v.shell(failure.OK, "mkdir only && cp dist/"+shortRPM+" dist/"+whole+" only && reprosign verify only/"+shortRPM+" && reprosign verify --dir only")

	// Sound evidence beside it must not hide that the named evidence is damaged.
	damaged := testkit.Must(evidence.Parse(v.read("some/" + reduced)))
	damaged.Votes = damaged.Votes[1:]
	v.Write(t, "some/"+reduced, string(testkit.Must(damaged.Encode())))
	v.shell(failure.Unverified, "reprosign verify some/"+shortRPM+" some/"+reduced)
}

func TestE2ETwoReleasesOfTheSameRPMsShareADirectory(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.releaseForDownload()
	v.shell(failure.OK, "reprosign wait 1.0/* --out dist --evidence kept")
	again := v.RebuildPackages(t, harness.PackageRelease{Source: "hello", Version: "1.0-1", Files: testkit.Must(filepath.Glob(v.in("1.0/*.rpm")))})
	v.shell(failure.OK, "reprosign wait "+again.String()+" --out dist --evidence kept")
	v.shell(failure.OK, "reprosign attach --dir dist && reprosign verify --dir dist")
}

func TestE2EUpdatingTheReducedEvidenceServesTheWholeDirectory(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.releaseForDownload()
	v.shell(failure.OK, "reprosign wait 1.0/* --out dist && reprosign attach --dir dist")
	// This policy would not allow the release, so the release counts only with a proof of its time.
	next := v.Successor(t, func(p *policy.Policy) {
		p.Suites = slices.Clone(p.Suites)
		p.Suites[0].Kinds = []string{packaging.RPM}
	})
	v.SubmitPolicy(t, next)
	harness.Settle(t, v.DSN)
	trust := testkit.Must(evidence.Trust{Policy: next}.WithHistory([]*attest.Envelope{v.Pinned}))
	v.Write(t, "later.json", string(testkit.Must(trust.Encode())))
	v.shell(failure.Unverified, "reprosign verify --dir dist --trust later.json")
	v.shell(failure.OK, "reprosign evidence update dist/*.evidence.json --trust later.json --dashboard "+v.StartDashboard(t).URL)
	v.shell(failure.OK, "reprosign verify --dir dist --trust later.json")
}
