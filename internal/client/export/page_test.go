package export_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// page exports with an address, and returns the installation page.
func (a *admins) page() *export.Page {
	a.t.Helper()
	a.exportWeb(export.Options{URLs: []string{repositoryURL}})
	page, err := export.ReadPage(a.dir)
	testkit.Check(a.t, err)
	return page
}

// newSite returns a web server's directory with the given files, each of which contains its own name.
func newSite(t *testing.T, names ...string) string {
	t.Helper()
	site := t.TempDir()
	for _, name := range names {
		testkit.Check(t, export.Write(site, []export.File{{Name: name, Data: []byte(name)}}, false))
	}
	return site
}

func filesBelow(t *testing.T, dir string) map[string]string {
	return (&admins{t: t, dir: dir}).files()
}

func copyPage(t *testing.T, page *export.Page, site string, force bool) (hasOwnIndex bool) {
	t.Helper()
	hasOwnIndex, err := page.CopyTo(site, force)
	testkit.Check(t, err)
	return hasOwnIndex
}

// wantForceNeeded checks that page replaces the page in site only with force.
func wantForceNeeded(t *testing.T, page *export.Page, site, cause string) {
	t.Helper()
	before := filesBelow(t, site)
	_, err := page.CopyTo(site, false)
	if err == nil || !strings.Contains(err.Error(), cause) {
		t.Fatalf("got %v, want an error with %q", err, cause)
	}
	if advice := strings.Join(failure.Advice(err), "\n"); !strings.Contains(advice, "--force") {
		t.Errorf("the advice lacks --force: %s", advice)
	}
	if diff := cmp.Diff(before, filesBelow(t, site)); diff != "" {
		t.Errorf("the refused page has changed the site (-before +after):\n%s", diff)
	}
	copyPage(t, page, site, true)
	copyPage(t, page, site, false)
}

func TestAPageReplacesTheEarlierPageAndNothingElse(t *testing.T) {
	t.Parallel()
	others := []string{"dists/stable/InRelease", "trust.json", "install/manual.pdf", "install/tool.deb", "install/old/key.asc"}
	site := newSite(t, others...)
	copyPage(t, newProject(t, "wigdet").page(), site, false)

	a := newProject(t, "widget")
	if copyPage(t, a.page(), site, false) {
		t.Error("the index.html of the earlier export counts as the vendor's own")
	}
	want := filesBelow(t, filepath.Join(a.dir, export.WebDir))
	for _, name := range others {
		want[name] = name
	}
	if diff := cmp.Diff(want, filesBelow(t, site)); diff != "" {
		t.Errorf("the site differs (-want +got):\n%s", diff)
	}
}

func TestAPageKeepsTheVendorsOwnIndex(t *testing.T) {
	t.Parallel()
	site := newSite(t, "index.html")
	if !copyPage(t, newProject(t, "widget").page(), site, true) {
		t.Error("the vendor's index.html is not reported")
	}
	if got := filesBelow(t, site)["index.html"]; got != "index.html" {
		t.Errorf("index.html has become %q", got)
	}
}

func TestAPageDoesNotReplaceAPageWithANewerPolicy(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	old := a.page()
	site := newSite(t)
	copyPage(t, old, site, false)
	a.releaseTagsOf("widget", "gadget")
	copyPage(t, a.page(), site, false)
	wantForceNeeded(t, old, site, "the host's page has policy 3, and this export has only policy 2")
}

func TestAPageDoesNotUndoARevocation(t *testing.T) {
	t.Parallel()
	a, _, next := rotatedAdmins(t, policy.IndexApt)
	old := a.page()
	site := newSite(t)
	copyPage(t, old, site, false)
	_, revoked := revocationOfIndexKey(t, next)
	a.export(revoked.Armor())
	copyPage(t, a.page(), site, false)
	wantForceNeeded(t, old, site, "of the keys, and this export has only version")
}

func TestAPageOfANewerPolicyDoesNotUndoARevocation(t *testing.T) {
	t.Parallel()
	informed, uninformed := newProject(t, "widget"), newProject(t, "widget")
	informed.export(informed.revokedIndexKey())
	site := newSite(t)
	copyPage(t, informed.page(), site, false)
	uninformed.releaseTagsOf("widget", "gadget")
	wantForceNeeded(t, uninformed.page(), site, "the host's page has a revocation of key")
}

func TestAPageBringsARevocationUntilTheHostHasIt(t *testing.T) {
	t.Parallel()
	forRPM, _ := newRPMProject(t, "widget")
	for _, a := range []*admins{newProject(t, "widget"), forRPM} {
		site := newSite(t)
		copyPage(t, a.page(), site, false)
		next := a.world.Certify(t, "Next")
		a.signIndexWith(next.Fingerprint())
		a.export(next.Armor())
		if a.page().BringsRevocation(site) {
			t.Error("a retired key counts as revoked")
		}
		a.export(a.revokedIndexKey())
		page := a.page()
		if !page.BringsRevocation(site) {
			t.Error("the revocation of a key that the host offers does not count")
		}
		copyPage(t, page, site, false)
		if page.BringsRevocation(site) {
			t.Error("a revocation counts again")
		}
	}
}

func TestAPageDoesNotReplaceFilesThatNoExportHasWritten(t *testing.T) {
	t.Parallel()
	page := newProject(t, "widget").page()
	wantForceNeeded(t, page, newSite(t, "install/index.html"), "install/index.html, which is not from reprosign trust export")
	wantForceNeeded(t, page, newSite(t, "install/trust.json"), "reading the host's page")
}

func TestAnIncompleteCopyOfAnExportHasNoPage(t *testing.T) {
	t.Parallel()
	a := newProject(t, "widget")
	a.page()
	testkit.Check(t, os.Remove(filepath.Join(a.dir, "web/install/widget.sources")))
	if _, err := export.ReadPage(a.dir); err == nil {
		t.Error("a page without its .sources file was read")
	}
}
