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
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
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
	v.AwaitState(v.t, v.RebuildPackages(v.t, r), bus.StateSigned)
}

func (v *mixedVendor) read(name string) []byte { return testkit.Must(os.ReadFile(v.in(name))) }

// wantShortSigned checks that some evidence has the short signatures of both rpm packages.
func wantShortSigned(t *testing.T, what string, data []byte) {
	t.Helper()
	isLong := func(s evidence.Signature) bool { return !evidence.IsShort(s.Signature) }
	if short := slices.DeleteFunc(testkit.Must(evidence.Parse(data)).Signatures, isLong); len(short) != 2 {
		t.Errorf("%s has %d short signatures, want 2", what, len(short))
	}
}

// splitEvidence gives the release in a directory two evidence files, as earlier versions of reprosign
// did, and returns their names.
func (v *mixedVendor) splitEvidence(dir string) (reduced, whole string) {
	v.t.Helper()
	reduced, whole = v.releaseIn(dir)+".evidence.json", v.releaseIn(dir)+".rpm-evidence.json"
	v.Write(v.t, dir+"/"+whole, string(v.read(dir+"/"+reduced)))
	v.reduceEvidence(dir + "/" + reduced)
	return reduced, whole
}

// reduceEvidence replaces an evidence file by its reduced form. It does not change other hard links to the file.
func (v *mixedVendor) reduceEvidence(name string) {
	v.t.Helper()
	reduced := evidencefile.Reduce(testkit.Must(evidence.Parse(v.read(name))))
	testkit.Check(v.t, os.Remove(v.in(name)))
	v.Write(v.t, name, string(testkit.Must(reduced.Encode())))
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

func TestE2EAReleaseHasOneEvidenceWithAllItsSignatures(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.releaseForDownload()
	if printed := v.Run(t, failure.OK, "sh", "-c", "reprosign publish www 1.0/*"); strings.Contains(printed, "4.17.1") {
		t.Errorf("publish warns of short signatures:\n%s", printed)
	}
	v.shell(failure.OK, "reprosign wait 1.0/* --out dist --evidence kept")
	release := v.releaseIn("dist")

	for _, file := range []string{shortDeb, shortRPM} {
		digest := attest.SHA256(v.read("1.0/" + file))
		wantShortSigned(t, "the repository's evidence of "+file, v.read("www/"+evidencelayout.EvidencePath("stable", digest)))
		wantShortSigned(t, "the dashboard's evidence of "+file, []byte(v.Page(t, "/api/v1/artifacts/"+digest.String()+"/evidence")))
	}
	for _, dir := range []string{"dist/", "kept/"} {
		wantShortSigned(t, dir+"RELEASE", v.read(dir+release+".evidence.json"))
		if found := testkit.Must(filepath.Glob(v.in(dir + "*.json"))); len(found) != 1 {
			t.Errorf("%s has the evidence %q", dir, found)
		}
	}
	for _, query := range []string{"", "?signatures=all"} {
		route := "/api/v1/releases/" + release + "/evidence" + query
		wantShortSigned(t, route, []byte(v.Page(t, route)))
	}

	harness.Settle(t, v.DSN)
	log, _, trust := v.StartMonitor(t)
	report, err := monitor.Verify(t.Context(), log, trust, monitor.VerifyOptions{})
	if err != nil {
		t.Errorf("a monitor finds %v: %v", report.Findings, err)
	}
}

func TestE2EDirectoriesAndRepositoriesWithReducedEvidenceAreVerifiedAndContinued(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.releaseForDownload()
	v.shell(failure.OK, "reprosign wait 1.0/* --out dist --evidence kept && reprosign publish www dist/*.deb --keep=all")
	reduced, whole := v.splitEvidence("dist")
	v.splitEvidence("kept")
	v.reduceEvidence("www/" + evidencelayout.EvidencePath("stable", attest.SHA256(v.read("1.0/"+shortDeb))))
	v.shell(failure.OK, "reprosign verify --dir dist")
	v.shell(failure.OK, "reprosign attach dist/"+shortRPM+" --out found.rpm")
	v.shell(failure.OK, "reprosign attach dist/"+shortRPM+" dist/"+reduced+" --out named.rpm && cmp found.rpm named.rpm")

	// These are the steps of deploy/ci/github-release.yml.
	v.shell(failure.OK, "reprosign attach --dir dist && cmp found.rpm dist/"+shortRPM)
	v.shell(failure.OK, "reprosign verify --dir dist --suite stable --version 1.0-1")
	v.shell(failure.OK, "reprosign publish www dist/*.deb dist/*.rpm --suite stable --keep=all")
	v.wantFromDnf("1.0")
	wantShortSigned(t, "the repository's evidence", v.read("www/"+evidencelayout.EvidencePath("stable", attest.SHA256(v.read("1.0/"+shortRPM)))))

	v.shell(failure.OK, "reprosign verify dist/"+shortRPM)
	v.shell(failure.OK, "reprosign verify dist/*.deb dist/*.rpm dist/*.evidence.json")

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
	v.shell(failure.Failed, "reprosign wait 1.0/* --evidence some", "exists")

	v.shell(failure.OK, "reprosign wait dist --all --out dist --evidence kept && reprosign verify --dir dist")
	wantShortSigned(t, "dist", v.read("dist/"+reduced))
	wantShortSigned(t, "kept", v.read("kept/"+reduced))
	v.shell(failure.OK, "rm dist/"+whole+" && reprosign verify --dir dist")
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
	v.splitEvidence("dist")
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
