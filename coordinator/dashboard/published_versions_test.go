package dashboard_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// buildOf is what the rebuilders build of a version of hello.
func (h *fixture) buildOf(version string) built {
	return build(h.t, "same", "libhello_"+version+"_amd64.deb")
}

// release has a version of hello reproduced and signed.
func (h *fixture) release(version string) coordinator.NewRelease {
	h.t.Helper()
	return h.settle(h.open("hello", version), h.buildOf(version), 0, 1, 2)
}

// tampered submits a version of hello with the secret claim of another build than the rebuilders'.
func (h *fixture) tampered(version string) coordinator.NewRelease {
	h.t.Helper()
	claim := &attest.Claim{Set: build(h.t, "planted", "libhello_"+version+"_amd64.deb").set}
	return h.settle(h.claim("hello", version, claim), h.buildOf(version), 0, 1, 2)
}

// offer has an index signed that lists one file of hello, and notes it as the coordinator does.
func (h *fixture) offer(previous attest.Digest, version string, file attest.Digest) pkgstatus.Index {
	h.t.Helper()
	x := pkgstatus.Index{Suite: evidencetest.Suite, Name: evidencetest.IndexName, Decision: h.signIndex(previous, 1)}
	files := []pkgstatus.OfferedFile{{SHA256: file, Source: "hello", Version: version, Architecture: "amd64"}}
	testkit.Check(h.t, h.writer.NoteOffered(h.t.Context(), x, []string{x.Suite}, files))
	h.catalogue()
	return x
}

// wantPublished checks every page that names the published version of hello.
func (h *fixture) wantPublished(version, headline, badge string) {
	h.t.Helper()
	wantText(h.t, h.page("/"), "<h1>"+headline+";")
	for _, path := range []string{"/", "/suites/stable", "/packages/hello", "/packages/libhello"} {
		wantText(h.t, h.page(path), `hello</a> <b><span class="ver">`+version+"</span></b>")
	}
	wantText(h.t, h.badge("hello"), ">"+badge+"<")
}

func (h *fixture) publishedRates() []pkgstatus.Rate {
	return decode[dashboard.Home](h, "/api/v1/home").PublishedHistory
}

func TestABuildAndARefusedReleaseChangeNoRate(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	signed := h.release("1.4")
	_, err := h.owner.Exec(t.Context(), `UPDATE reprosign.published_history SET at = at - interval '1 hour'`)
	testkit.Check(t, err)
	before := h.publishedRates()

	refused := h.tampered("1.5")
	h.open("world", "1.0")
	h.catalogue()

	h.wantPublished("1.4", "1 of 1 package is reproducible", "reproducible: signed 1.4")
	wantText(t, h.badge("libhello"), "reproducible: signed 1.4")
	if diff := cmp.Diff(before, h.publishedRates()); diff != "" {
		t.Errorf("history of the rate (-before +after):\n%s", diff)
	}
	for _, path := range []string{"/", "/suites/stable"} {
		page := h.page(path)
		wantText(t, page, "<b>100 %</b>", "was refused: publisher's build differs", "1 refused release", "1 release that is not decided yet")
		wantNoText(t, page, "not reproduced", "Not reproduced")
	}
	wantText(t, h.page("/"), "hello 1.5 (amd64) in stable was not signed. The rebuilders of ", "or it is compromised. The published version is 1.4.")
	wantText(t, h.page("/releases?published=refused"), refused.ID.String())
	wantText(t, h.page("/releases?published=reproduced"), signed.ID.String())
	files := h.page("/api/v1/export?published=true")
	wantText(t, files, "libhello_1.4_amd64.deb", `"published":"reproduced"`)
	wantNoText(t, files, "libhello_1.5")
}

func TestTheReleasedMembersStillCountTheNewestVersion(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.release("1.4")
	h.tampered("1.5")
	home := decode[dashboard.Home](h, "/api/v1/home")
	home.Suites[0].Published = dashboard.SuiteShare{}.Published
	if diff := cmp.Diff(dashboard.SuiteShare{Name: "stable", Differs: 1, Ended: 1, NotReproduced: 1}, home.Suites[0]); diff != "" {
		t.Errorf("share (-want +got):\n%s", diff)
	}
	if got := home.History.Last().Reproduced; got != 0 {
		t.Errorf("the history ends with %d reproduced packages, want 0", got)
	}
}

func TestATamperedBuildOfThePublishedVersionChangesNoRate(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.release("1.4")
	h.tampered("1.4")
	h.wantPublished("1.4", "1 of 1 package is reproducible", "reproducible: signed 1.4")
}

func TestARefusedFirstReleaseIsNotPublished(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.tampered("1.0")
	wantText(t, h.page("/"), "<h1>No package is published yet;", ">not published<", "1 refused release")
	wantText(t, h.badge("hello"), "publisher's build differs: 1.0")
}

func TestAnImportedVersionCountsAlthoughItIsNotSigned(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.release("1.4")
	shipped := claimOfFiles(build(t, "shipped", "libhello_1.5_amd64.deb"))
	h.settle(h.claim("hello", "1.5", shipped), h.buildOf("1.5"), 0, 1, 2)
	h.wantPublished("1.5", "0 of 1 package is reproducible as published", "publisher's build differs: 1.5")
	wantText(t, h.badge("libhello"), "publisher's build differs: 1.5")
	wantNoText(t, h.page("/"), "refused")

	h.try("hello", "1.5", "again")
	h.catalogue()
	h.wantPublished("1.5", "0 of 1 package is reproducible as published", "publisher's build differs: 1.5")
}

func TestThePublishedVersionFollowsTheIndex(t *testing.T) {
	t.Parallel()
	const reproducible = "1 of 1 package is reproducible"
	h := newFixture(t)
	old, next := h.buildOf("1.2").artifacts[0].SHA256, h.buildOf("1.3").artifacts[0].SHA256
	h.release("1.2")
	x := h.offer(attest.Digest{}, "1.2-1", old) // The release's version counts, not the entry's.
	bad := h.release("1.3")
	h.wantPublished("1.2", reproducible, "reproducible: signed 1.2")

	x = h.offer(x.Decision, "1.3", next)
	h.wantPublished("1.3", reproducible, "reproducible: signed 1.3")

	h.withdraw(bad)
	h.catalogue()
	h.wantPublished("1.3", "1 package was withdrawn", "withdrawn 1.3")
	wantText(t, h.badge("libhello"), "withdrawn 1.3")
	wantText(t, h.page("/"), "Withdrawn packages do not count in the rate")
	wantNoText(t, h.page("/"), "No package was compared")

	x = h.offer(x.Decision, "1.2", old)
	h.wantPublished("1.2", reproducible, "reproducible: signed 1.2")

	x = h.offer(x.Decision, "1.4", attest.SHA256([]byte("never submitted")))
	h.wantPublished("1.4", "1 package was not rebuilt", "not rebuilt: 1.4")

	testkit.Check(t, h.writer.ForgetOffered(t.Context(), x))
	h.catalogue()
	h.wantPublished("1.2", reproducible, "reproducible: signed 1.2")
}

func TestAReplacedIndexIsNotNoted(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.release("1.2")
	replaced := h.offer(attest.Digest{}, "1.1", attest.SHA256([]byte("old")))
	h.offer(replaced.Decision, "1.2", h.buildOf("1.2").artifacts[0].SHA256)
	testkit.Check(t, h.writer.NoteOffered(t.Context(), replaced, nil, []pkgstatus.OfferedFile{{Source: "hello", Version: "1.1", Architecture: "amd64"}}))
	h.catalogue()
	wantText(t, h.badge("hello"), "reproducible: signed 1.2")
}

func TestThePagesSayThatAnIndexListsPackagesThatWereNeverSubmitted(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.release("1.2")
	h.signIndex(attest.Digest{}, 10)
	for _, path := range []string{"/", "/suites/stable"} {
		wantText(t, h.page(path), "lists 10 packages. When it was signed, 1 of them had been built from source.")
	}
}

func TestNoChangeIsMissedWhileAnOlderCoordinatorRanks(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.release("1.2")
	h.signed("1.3", h.buildOf("1.3"), nil)
	_, err := h.owner.Exec(t.Context(), `DELETE FROM reprosign.unranked`)
	testkit.Check(t, err)
	h.catalogue()
	wantText(t, h.badge("hello"), "reproducible: signed 1.3")
}
