package dashboard_test

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// leads returns where a URL redirects to.
func (h *fixture) leads(path string) string {
	h.t.Helper()
	a := h.get(path)
	if a.status != http.StatusFound {
		h.t.Errorf("%s: status %d, want a redirect", path, a.status)
	}
	return a.header.Get("Location")
}

func TestSearchLeadsToWhatATextNames(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	b, other := build(t, "content", "hello_1.0_amd64.deb", "libhello1_1.0_amd64.deb"), build(t, "other", "hello_1.0_amd64.deb")
	signed := h.signed("1.0", b, func(id attest.Digest) { h.vote(id, 3, other) })
	h.catalogue()
	page := "/releases/" + signed.ID.String()
	sum, libhello := b.artifacts[0].SHA256.String(), b.artifacts[1].SHA256.String()
	for query, want := range map[string]string{
		"hello":                          "/packages/hello",
		"  libhello1 ":                   "/packages/libhello1",
		"libhello1_1.0_amd64.deb":        page + "?file=" + libhello,
		sum:                              page + "?file=" + sum,
		"SHA256:" + strings.ToUpper(sum): page + "?file=" + sum,
		sum[:32] + "%0A" + sum[32:]:      page + "?file=" + sum,
		"%5C" + sum + "  a%5Cnb.deb":     page + "?file=" + sum,
		sum + " *" + strings.Repeat("long/", 60) + "hello.deb": page + "?file=" + sum,
		"SHA256 (hello_1.0_amd64.deb) = " + sum:                page + "?file=" + sum,
		other.artifacts[0].SHA256.String():                     page + "?file=" + other.artifacts[0].SHA256.String(),
		signed.ID.String():                                     page,
		"0":                                                    "/log/0",
		"0123 4567 89ab cdef 0123 4567 89AB CDEF 0123 4567":    "/certificates/0123456789ABCDEF0123456789ABCDEF01234567.asc",
	} {
		if got := h.leads("/search?q=" + strings.ReplaceAll(query, " ", "+")); got != want {
			t.Errorf("%q leads to %s, want %s", query, got, want)
		}
	}
	wantText(t, h.page("/search?q=LIBHEL"), `<a href="/packages/libhello1">libhello1</a>`)
	wantText(t, h.page("/search?q=%3Cscript%3E"), "Nothing has this name", `value="<script>"`)
	wantText(t, h.page("/search?q="+strings.Repeat("0", 64)), "No file, release or statement here has this digest")
	wantText(t, h.page("/search"), "Search")
}

func TestAFileThatIsNotTheAgreedOneIsMarkedSo(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	other := build(t, "other", "hello_1.0_amd64.deb")
	b := build(t, "content", "hello_1.0_amd64.deb")
	signed := h.signed("1.0", b, func(id attest.Digest) { h.vote(id, 3, other) })
	page := "/releases/" + signed.ID.String() + "?file="
	wantText(t, h.page(page+other.artifacts[0].SHA256.String()), "This is not the agreed file", "built only by operator-4")
	wantText(t, h.page(page+b.artifacts[0].SHA256.String()), "is exactly what the rebuilders agreed on")
	if a := h.get(page + "x"); a.status != http.StatusBadRequest {
		t.Errorf("a file that is no digest: status %d", a.status)
	}
}

func TestThePageOfAPackageNamesWhoRebuiltIt(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.signed("1.0", build(t, "content", "hello_1.0_amd64.deb", "libhello1_1.0_amd64.deb"), nil)
	open := h.open("age", "1.1")
	h.catalogue()
	wantText(t, h.page("/packages/hello"), "The same files were built by operator-1", "libhello1", `>1.0</span></th>`)
	wantText(t, h.page("/packages/age"), "Waiting:", "waiting for operator-1, operator-2, operator-3, operator-4 until", open.ID.String())
	wantText(t, h.page("/packages/libhello1"), "The same files were built by operator-1, operator-2, operator-3", "Built from the source", `href="/packages/hello"`)
	if a := h.get("/packages/nothing"); a.status != http.StatusNotFound {
		t.Errorf("an unknown package: status %d", a.status)
	}
}

func TestThePageOfAPackageIsFollowedUntilNothingMoreComes(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n, tried := h.open("hello", "1.0"), h.open("tried", "1.0")
	const follows = `<meta name="topic" content="suite/stable">`
	wantText(t, h.page("/packages/hello"), "Waiting:", follows)
	for i := range rebuilders {
		h.report(tried.ID, i, attest.InfraError)
		h.vote(n.ID, i, build(t, "x", "hello_1.0_amd64.deb"))
	}
	h.decide()
	wantText(t, h.page("/packages/tried"), "This attempt ended:", "attempt 2 follows", follows)
	wantText(t, h.page("/packages/hello"), "Agreed:", follows)
	h.publish()
	h.sign()
	h.publish()
	page := h.page("/packages/hello")
	wantText(t, page, "Signed:")
	wantNoText(t, page, follows)
}

func TestAnOldVersionThatIsSubmittedLaterIsNotTheNewest(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	for _, version := range []string{"1.10", "1.9"} {
		h.open("hello", version)
	}
	p := decode[dashboard.PackagePage](h, "/api/v1/sources/hello")
	if len(p.Latest) != 1 || p.Latest[0].Version != "1.10" {
		t.Errorf("the newest release: %+v", p.Latest)
	}
}

func TestADecidedReleaseIsNotCountedAsSigned(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	for i := range threshold {
		h.vote(n.ID, i, build(t, "x", "hello_1.0_amd64.deb"))
	}
	h.decide()
	h.publish()
	h.catalogue()
	if s := decode[dashboard.Suite](h, "/api/v1/suites/stable"); s.Signed != 0 || s.Ended != 1 || s.Equal != 1 {
		t.Errorf("%+v, want one package that is equal and not signed", s.SuiteShare)
	}
}

func TestEqualBuildsHaveTheSameLetter(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	signed := h.signed("1.0", build(t, "content", "hello_1.0_amd64.deb"), func(id attest.Digest) {
		h.vote(id, 3, build(t, "other", "hello_1.0_amd64.deb"))
	})
	r := decode[dashboard.Release](h, "/api/v1/releases/"+signed.ID.String())
	var got strings.Builder
	for _, v := range r.Votes {
		got.WriteString(v.Build)
	}
	if got.String() != "AAAB" || len(r.Builds) != 2 || !r.Builds[0].Agreed || r.Builds[1].Agreed {
		t.Errorf("builds %q: %+v", got.String(), r.Builds)
	}
}

func TestRebuildersAreComparedOnceReleasesAreDecided(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.signed("1.0", build(t, "content", "hello_1.0_amd64.deb"), func(id attest.Digest) {
		h.vote(id, 3, build(t, "other", "hello_1.0_amd64.deb"))
	})
	open := h.open("hello", "1.1")
	h.vote(open.ID, 0, build(t, "1.1", "hello_1.1_amd64.deb"))
	fourth := decode[dashboard.Rebuilder](h, "/api/v1/rebuilders/rebuilder-4")
	if fourth.Differs != 1 || fourth.Agrees != 0 || fourth.Waiting != 1 || len(fourth.Others) != 3 || fourth.Others[0].Compared != 1 || fourth.Others[0].Equal != 0 {
		t.Errorf("the fourth rebuilder: %+v", fourth)
	}
	first := decode[dashboard.Rebuilder](h, "/api/v1/rebuilders/rebuilder-1")
	if first.Agrees != 1 || first.Answers != 2 || first.Waiting != 0 {
		t.Errorf("the first rebuilder: %+v", first)
	}
	wantText(t, h.page("/rebuilders"), "has 1 release in its queue", "has answered all open releases")
	if a := h.get("/rebuilders/nobody"); a.status != http.StatusNotFound {
		t.Errorf("an unknown rebuilder: status %d", a.status)
	}
}

func TestTheFirstPageShowsWhatNeedsAttention(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	split := h.open("hello", "1.0")
	for i := range rebuilders {
		h.vote(split.ID, i, build(t, fmt.Sprint(i), "hello_1.0_amd64.deb"))
	}
	h.evaluate()
	h.publish()
	h.catalogue()
	wantText(t, h.page("/"), "has builds that differ", `href="/releases/`+split.ID.String(), `href="/suites/stable"`, "0 of 1 package", "Share of reproducible packages over time")
	wantText(t, h.page("/suites/stable"), "when 3 of 4 operators agree", `href="/policies/1"`, "Answers by cause")
	wantText(t, h.page("/policies/1"), "This is the newest policy", "Rebuilder rebuilder-1 of operator")
	for _, path := range []string{"/suites/none", "/policies/2"} {
		if a := h.get(path); a.status != http.StatusNotFound {
			t.Errorf("%s: status %d", path, a.status)
		}
	}
}

func TestDissentOnASignedReleaseNeedsAttention(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	other := build(t, "other", "hello.deb")
	h.signed("0.9", build(t, "x", "old.deb"), func(id attest.Digest) { h.report(id, 3, attest.BuildFailed) })
	h.signed("1.0", build(t, "x", "hello.deb"), func(id attest.Digest) { h.vote(id, 3, other) })
	page := h.page("/")
	wantText(t, page, "hello 1.0 (amd64) was accepted, but operator-4 built different files.")
	wantNoText(t, page, "0.9 (amd64) was agreed on")
}

func TestEntriesOfTheLogSayWhatTheyAreAbout(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	signed := h.signed("1.0", build(t, "content", "hello_1.0_amd64.deb"), nil)
	log := decode[dashboard.Log](h, "/api/v1/log")
	var said strings.Builder
	for _, l := range log.Newest {
		said.WriteString(l.What + " " + l.Link + "\n")
	}
	for _, want := range []string{
		"opened attempt 1 of a release: hello 1.0 (amd64) /releases/" + signed.ID.String(), "enough operators built the same 1 file: hello 1.0 (amd64) /releases/", "Policy 1 /policies/1", "signed 1 file",
	} {
		if !strings.Contains(said.String(), want) {
			t.Errorf("no %q in\n%s", want, said.String())
		}
	}
	if a := h.get("/log?before=99"); a.status != http.StatusBadRequest {
		t.Errorf("entries that do not exist: status %d", a.status)
	}
}

func TestAnInstallationWithoutAPolicySaysSo(t *testing.T) {
	t.Parallel()
	reader, err := store.OpenReader(t.Context(), postgrestest.Database(t, storetest.Migrate))
	testkit.Check(t, err)
	t.Cleanup(reader.Close)
	server := serve(t, reader, io.Discard)
	for path, want := range map[string]string{
		"/": "has no policy yet", "/rebuilders": "has no policy yet", "/log": "has no policy yet",
		"/releases": "No release was opened yet", "/indexes": "No index was signed yet", "/search?q=hello": "Nothing has this name",
	} {
		wantText(t, sendRequest(t, server, http.MethodGet, path).body, want)
	}
	if a := sendRequest(t, server, http.MethodGet, "/"); a.status != http.StatusOK {
		t.Errorf("the first page of a new installation: status %d", a.status)
	}
}

func TestChartsLeaveOutEmptyDaysAndHaveAScaleAndLabels(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.differing("hello")
	h.differing("world")
	h.catalogue()
	page := h.page("/suites/stable")
	wantText(t, page, "<td>2 not reproduced</td>")
	wantNoText(t, page, `class="bars"`)

	_, err := h.owner.Exec(t.Context(), `
		INSERT INTO reprosign.published_counts
		SELECT 'stable', day - ago, 'reproduced', false, false, 1 FROM reprosign.published_counts, generate_series(1, 9) AS ago`)
	testkit.Check(t, err)
	page = h.page("/suites/stable")
	ends := regexp.MustCompile(`(?s)class="scale"[^>]*>2</p>.*width="70".*<span>[\d-]{10}</span><span>[\d-]{10}</span>`)
	if !ends.MatchString(page) {
		t.Errorf("no largest value, bars of a tenth of the width, first and last day in:\n%s", page)
	}
	wantText(t, page, `<th scope="row">different files</th><td><svg`)
}
