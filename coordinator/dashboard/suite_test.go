package dashboard_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// try opens a request that differs from others of its version by its way.
func (h *fixture) try(source, version, way string) coordinator.NewRelease {
	h.t.Helper()
	return h.claim(source, version, nil, func(r *attest.Request) { r.Recipe.Parameters = map[string]string{"way": way} })
}

// end has a release of a source come to a result.
func (h *fixture) end(n coordinator.NewRelease, file string, result coordinator.Result) coordinator.NewRelease {
	h.t.Helper()
	for i := range threshold {
		switch result {
		case coordinator.ResultEqual:
			h.vote(n.ID, i, build(h.t, "same", file))
		case coordinator.ResultDiffers:
			h.vote(n.ID, i, build(h.t, fmt.Sprint(i), file))
		default:
			h.report(n.ID, i, attest.BuildFailed)
		}
	}
	h.decide()
	if result == coordinator.ResultEqual {
		h.publish()
		h.sign()
	}
	return n
}

// wantShare compares equal, differs, failed and waiting on the first page, the page of the suite,
// its chart and the lists.
func (h *fixture) wantShare(when string, want [4]int) {
	h.t.Helper()
	h.catalogue()
	suite := decode[dashboard.Suite](h, "/api/v1/suites/stable")
	home := decode[dashboard.Home](h, "/api/v1/home").Suites[0]
	var chart, lists [4]int
	for i, series := range suite.Chart.Series {
		for _, day := range suite.Chart.Columns {
			chart[i] += day.Values[i]
		}
		lists[i] = len(decode[dashboard.List](h, "/api/v1/releases?result="+series.Name).Releases)
	}
	for where, got := range map[string][4]int{
		"first page": {home.Equal, home.Differs, home.Failed, home.Waiting}, "suite": {suite.Equal, suite.Differs, suite.Failed, suite.Waiting},
		"chart": chart, "lists": lists,
	} {
		if got != want {
			h.t.Errorf("%s: %s: got %v, want %v", when, where, got, want)
		}
	}
}

func (h *fixture) badge(name string) string { return h.page("/api/v1/packages/" + name + "/badge.svg") }

func TestTheShareCountsTheNewestVersionOfEachPackage(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	const file = "hello_1.10_amd64.deb"
	h.end(h.try("hello", "1.10", "first"), file, coordinator.ResultDiffers)
	h.wantShare("after a conflict", [4]int{0, 1, 0, 0})
	second := h.try("hello", "1.10", "second")
	h.wantShare("during a further try", [4]int{0, 0, 0, 1})
	h.end(second, file, coordinator.ResultEqual)
	h.end(h.open("hello", "1.9"), "hello_1.9_amd64.deb", coordinator.ResultDiffers)
	h.wantShare("after it, and an older version", [4]int{1, 0, 0, 0})
	wantNoText(t, h.page("/"), "has builds that differ")
	wantText(t, h.page("/api/v1/export?version=1.10"), `"counted":"equal"`)

	newer := h.open("hello", "2.0")
	h.end(h.try("world", "1.0", "first"), "", coordinator.ResultFailed)
	h.wantShare("with a newer version", [4]int{0, 0, 1, 1})
	wantText(t, h.badge("hello"), "reproducible: signed 1.10")
	wantText(t, h.badge("world"), "rebuild failed: 1.0")
	wantText(t, h.page("/"), "world 1.0 (amd64) in stable has no accepted build: ")

	h.withdraw(newer)
	h.wantShare("after its withdrawal", [4]int{1, 0, 1, 0})
	wantText(t, h.badge("hello"), "reproducible: signed 1.10")
	if p := decode[dashboard.PackagePage](h, "/api/v1/sources/hello"); len(p.Latest) != 2 || p.Latest[0].Release != newer.ID || p.Latest[1].Release != second.ID {
		t.Errorf("want the withdrawn version and the one that counts, got %+v", p.Latest)
	}

	h.withdraw(h.open("mistake", "1.0"))
	h.wantShare("with a source that has only withdrawn releases", [4]int{1, 0, 1, 0})
	h.withdraw(h.end(h.try("hello", "1.10", "third"), file, coordinator.ResultEqual))
	h.wantShare("after the withdrawal of the equal file", [4]int{0, 1, 1, 0})
}

func TestWaitingPackagesAreNotCountedAndStuckOnesNeedAttention(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.end(h.open("hello", "1.0"), "hello_1.0_amd64.deb", coordinator.ResultEqual)
	for i := range 6 {
		n := h.open(fmt.Sprint("stuck-", i), "1.0")
		h.report(n.ID, 0, attest.FetchFailed)
		h.report(n.ID, 1, attest.FetchFailed)
	}
	h.catalogue()
	wantText(t, h.page("/"), "<b>100 %</b> reproduced: 1 of 1 package", "6 releases that are not decided yet", "<b>Stuck</b>", "1 more release is stuck.")
}

func TestAPackageIsWaitingWhileAnotherAttemptFollows(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	h.vote(n.ID, 0, build(t, "one", "hello.deb"))
	h.vote(n.ID, 1, build(t, "other", "hello.deb"))
	h.expire(n.ID)
	h.wantShare("under the embargo", [4]int{0, 0, 0, 1})
	wantText(t, h.badge("hello"), "rebuild waiting: 1.0")
	_, err := h.owner.Exec(t.Context(), `UPDATE reprosign.request_progress SET wanted = false, open = false`)
	testkit.Check(t, err)
	h.wantShare("after the attempt was given up", [4]int{0, 1, 0, 0})
}

func TestTriesOfAPackageAreOneRow(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	first := h.end(h.try("hello", "1.0", "first"), "hello.deb", coordinator.ResultDiffers)
	second := h.try("hello", "1.0", "second")
	h.expire(second.ID)
	third := h.attempt(h.requestOf(second.ID), nil, 2)
	h.claim("hello", "1.0", nil, func(r *attest.Request) { r.Recipe.Parameters = map[string]string{"build": "all"} })
	for _, path := range []string{"/", "/releases", "/releases?rebuilder=rebuilder-1", "/releases?rebuilder=rebuilder-1&source=hello", "/suites/stable"} {
		page := h.page(path)
		wantText(t, page, `<a href="/releases/`+third.ID.String()+`#tries">try 3 of 3</a>`, "build all")
		wantNoText(t, page, first.ID.String(), second.ID.String())
	}
	wantText(t, h.page("/packages/hello"), ">3 tries</a>")
	wantText(t, h.page("/releases?state=conflict"), "No release matches.")
	wantText(t, h.page("/releases?state=conflict&tries=all"), "try 1 of 3")
	for query, want := range map[string]int{"": 4, "?tries=last": 2} {
		testkit.Check(t, h.writer.TidyLists(t.Context(), 0))
		l, counted := decode[dashboard.List](h, "/api/v1/releases"+query), 0
		for _, c := range l.Counts {
			counted += c.N
		}
		if len(l.Releases) != want || counted != want {
			t.Errorf("%q: %d listed and %d counted, want %d", query, len(l.Releases), counted, want)
		}
	}

	h.end(third, "hello.deb", coordinator.ResultEqual)
	h.try("hello", "1.0", "once more")
	wantText(t, h.page("/releases"), third.ID.String()) // nothing hides a signed release
}

func TestEveryVerdictUnderAnInsecurePolicySaysSo(t *testing.T) {
	t.Parallel()
	for _, insecure := range []bool{false, true} {
		h := fixtureOn(t, storetest.Borrow(t), 0, func(p *policy.Policy) { p.Insecure = insecure })
		h.end(h.open("hello", "1.0"), "libhello_1.0_amd64.deb", coordinator.ResultEqual)
		h.catalogue()
		h.announce()
		marked := regexp.MustCompile(`>insecure<|\(insecure\)|"insecure": ?true`)
		for path, n := range map[string]int{
			"/": 1, "/releases": 1, "/suites/stable": 1, "/packages/hello": 1, "/packages/libhello": 1, "/log": 1, "/indexes": 1,
			"/api/v1/home": 5, "/api/v1/releases": 1, "/api/v1/suites/stable": 3, "/api/v1/sources/hello": 3, "/api/v1/packages": 1,
			"/api/v1/export": 1, "/reproducible.json": 1, "/api/v1/packages/hello/badge.svg": 3, "/api/v1/packages/libhello/badge.svg": 3,
			"/feeds/suites/stable.atom": 1, "/feeds/packages/hello.atom": 1,
			"/api/v0/pkgs/list": 1, "/api/v1/packages/binary": 1, "/api/v1/packages/source": 1, "/api/v1/builds": 1, "/api/v0/builds/1/log": 1,
		} {
			if !insecure {
				n = 0
			}
			if got := len(marked.FindAllString(h.page(path), -1)); got != n {
				t.Errorf("insecure %t: %s has %d marks, want %d", insecure, path, got, n)
			}
		}
	}
}

func TestEveryPageShowsItsAge(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	for _, path := range []string{"/", "/releases", "/suites/stable", "/packages/hello", "/rebuilders", "/releases/" + n.ID.String()} {
		main, _, _ := strings.Cut(h.page(path), "</main>") // which live updates replace
		wantText(t, main, "As of <time")
	}
}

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
