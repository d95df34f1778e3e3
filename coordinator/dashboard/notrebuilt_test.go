package dashboard_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/client/installed"
	"github.com/reprosign/reprosign/internal/client/signstar"
	"github.com/reprosign/reprosign/internal/client/signstar/signstartest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// urgentFix is a package that is signed by approval, and that nobody has tried to rebuild.
const urgentFix = "fix_2.0_amd64.deb"

// unreproducible returns a fixture in which hello 1.0 is reproduced, and the builds of age
// 2.0 differ.
func unreproducible(t testing.TB) *fixture {
	h := newApprovingFixture(t)
	h.signed("1.0", build(t, "", "hello_1.0_amd64.deb"), nil)
	h.end(h.open("age", "2.0"), "age_2.0_amd64.deb", coordinator.ResultDiffers)
	h.publish()
	h.catalogue()
	return h
}

// approvePackages signs an unknown package, a later version of the reproduced one, and one build of
// the one that differs.
func (h *fixture) approvePackages() (fix, age approval) {
	h.t.Helper()
	h.signApproval(h.approvedFile("hello_1.1_amd64.deb", "cannot wait"))
	x := h.approvedFile("age_2.0_amd64.deb0", "does not reproduce") // what the first rebuilder built
	x.Approval.Name = "age_2.0_amd64.deb"
	fix, age = h.signApproval(h.approvedFile(urgentFix, "cannot wait")), h.signApproval(x)
	h.catalogue()
	return fix, age
}

// expectUnchangedByApprovals compares the answers with the answers of a dashboard that starts after
// the approvals, and so has kept nothing.
func expectUnchangedByApprovals(t *testing.T, paths ...string) *fixture {
	t.Helper()
	h, before := unreproducible(t), map[string]string{}
	for _, path := range paths {
		before[path] = h.page(path)
	}
	h.approvePackages()
	h.server = serve(t, h.reader, io.Discard)
	for _, path := range paths {
		if after := h.page(path); after != before[path] {
			t.Errorf("%s was\n%s\nand is after approvals\n%s", path, before[path], after)
		}
	}
	return h
}

func TestAnApprovedFileIsNotReproducibleInABadge(t *testing.T) {
	t.Parallel()
	badge := func(name string) string { return "/api/v1/packages/" + name + "/badge.svg" }
	h := expectUnchangedByApprovals(t, badge("fix"), badge("hello"), badge("age"), badge(urgentFix))
	for name, text := range map[string]string{"fix": "not rebuilt", "hello": "reproducible: signed 1.0", "age": "not reproduced"} {
		wantText(t, h.page(badge(name)), "<title>"+text+"</title>")
	}
}

func TestAnApprovedFileIsNotGoodAndHasNoAttestationForRebuilderd(t *testing.T) {
	t.Parallel()
	h := expectUnchangedByApprovals(t, "/api/v0/pkgs/list", "/api/v1/packages/binary", "/api/v1/packages/source", "/api/v1/builds", "/api/v1/dashboard")
	if got := brief(t, h.page("/api/v0/pkgs/list"), "name", "version", "status", "has_attestation"); got != "age 2.0 BAD false\nhello 1.0 GOOD false\n" {
		t.Errorf("listed are\n%s", got)
	}
	h.wantNothing(h.pathsOf("age", "attestation")...)
}

func TestAnApprovedFileCountsInNoShareAndNoExport(t *testing.T) {
	t.Parallel()
	h := expectUnchangedByApprovals(t, "/api/v1/export", "/api/v1/packages", "/reproducible.json", "/api/v1/releases")
	h.wantShare("after three approvals", [4]int{1, 1, 0, 0})
}

func TestAnApprovedFileIsNotFoundAsTheFileOfARelease(t *testing.T) {
	t.Parallel()
	h := unreproducible(t)
	fix, age := h.approvePackages()
	lookup := "/api/v1/artifacts/" + fix.Approval.SHA256.String()
	h.expectStatus(http.StatusNotFound, lookup, lookup+"/evidence")
	wantText(t, h.get(lookup).body, "Approved, not rebuilt", twoOfThree, fix.path())
	if found := decode[dashboard.FileReleases](h, "/api/v1/sha512/"+fix.Approval.SHA512.String()); len(found.Releases) > 0 {
		t.Errorf("found by its SHA-512: %+v", found)
	}
	built := decode[dashboard.Found](h, "/api/v1/artifacts/"+age.Approval.SHA256.String())
	if built.Warning == "" || len(built.Artifact.Signatures) > 0 {
		t.Errorf("an approved build that differs is found as %+v", built)
	}
	wantText(t, h.page(age.path()), "The same bytes occur in", built.Release.String())
}

func TestInstalledSaysThatAPackageIsApprovedAndNotRebuilt(t *testing.T) {
	t.Parallel()
	h := unreproducible(t)
	fix, _ := h.approvePackages()
	h.decideApproval(h.approvedFile("unsigned_1.0_amd64.deb", "waits"))
	h.withdrawFile(h.signApproval(h.approvedFile("bad_1.0_amd64.deb", "a mistake")).Approval.SHA256)
	expected := map[string]string{
		"fix 1:2.0 amd64": "approved: " + twoOfThree, "fix 1:2.0 i386": "not rebuilt: ", "fix 1.0 amd64": "not rebuilt: ", "hello 1.1 amd64": "approved: " + twoOfThree,
		"hello 1.0 amd64": "signed: ", "age 2.0 amd64": "differs: " + twoOfThree, "unsigned 1.0 amd64": "not rebuilt: ", "bad 1.0 amd64": "withdrawn: " + twoOfThree,
	}
	export, err := installed.LoadExport(t.Context(), "", h.server.URL, "", nil)
	testkit.Check(t, err)
	for name, status := range expected {
		f, file := strings.Fields(name), filepath.Join(t.TempDir(), "status")
		testkit.Check(t, os.WriteFile(file, fmt.Appendf(nil, "Package: %s\nStatus: install ok installed\nVersion: %s\nArchitecture: %s\n", f[0], f[1], f[2]), 0o600))
		system, err := installed.ReadDpkg(file)
		testkit.Check(t, err)
		r, err := installed.Compare(system.Packages, export, installed.Options{All: true})
		testkit.Check(t, err)
		p := r.Packages[0]
		if got := fmt.Sprintf("%s: %s", p.Status, p.Ground); got != status {
			t.Errorf("%s is %q, expected %q", name, got, status)
		}
		if p.Approval == fix.id && p.URL != h.server.URL+fix.path() {
			t.Errorf("%s links to %s", name, p.URL)
		}
	}
}

func TestSignstarHandsOutNoSignatureByApproval(t *testing.T) {
	t.Parallel()
	h := newApprovingFixture(t)
	a := h.signApproval(h.approvedFile(urgentFix, "cannot wait"))
	request, err := signstar.ReadRequest(t.Context(), bytes.NewReader(signstartest.Request(t, urgentFix, a.Content)))
	testkit.Check(t, err)
	dir := t.TempDir()
	service := signstar.Service{
		Dashboard: h.server.URL, Trust: filepath.Join(dir, "trust"), Suite: evidencetest.Suite, Certificate: filepath.Join(dir, "key"), Timeout: time.Minute,
	}
	trust, err := h.world.Envelope.Encode()
	testkit.Check(t, err)
	testkit.Check(t, os.WriteFile(service.Trust, trust, 0o600))
	for holder, refusal := range map[string]string{evidencetest.Suite: "unknown file: ", evidencetest.ApprovedHolder: "service unavailable: policy 1: certificate"} {
		testkit.Check(t, os.WriteFile(service.Certificate, evidencetest.Certify(t, holder).Armor(), 0o600))
		response, _, err := service.Answer(t.Context(), request, evidencetest.Opened.Time())
		if response.Signature != "" || err == nil || !strings.HasPrefix(err.Error(), refusal) {
			t.Errorf("with the certificate of %s: error %v, expected %s", holder, err, refusal)
		}
	}
}
