package dashboard_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestListGoesThroughAllReleasesOnce(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	const releases = 120
	var want []string
	for i := range releases {
		want = append(want, h.open(fmt.Sprintf("source-%03d", i), "1").ID.String())
	}
	var got []string
	pages := 0
	for query := ""; ; pages++ {
		l := decode[dashboard.List](h, "/api/v1/releases"+query)
		for _, r := range l.Releases {
			got = append(got, r.Release.String())
		}
		page := h.page("/releases" + query)
		if has := strings.Contains(page, ">Older</a>"); has != (l.Next != "") {
			t.Errorf("page %q has a link to older releases: %v, JSON %q", query, has, l.Next)
		}
		query = l.Next
		if query == "" {
			break
		}
	}
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) || pages != 2 {
		t.Errorf("%d releases on %d pages, want %d on 3", len(got), pages+1, releases)
	}
}

func TestListIsNarrowedByItsQuery(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.signed("1.0", build(t, "x", "hello.deb"), nil)
	h.open("hello", "2.0")
	h.open("world", "1.0")
	now, err := h.writer.Now(t.Context())
	testkit.Check(t, err)
	today := now.UTC().Format(time.DateOnly)
	for query, want := range map[string]int{
		"": 3, "?source=hello": 2, "?state=signed": 1, "?state=signed&source=world": 0, "?suite=stable": 3, "?suite=none": 0, "?suite=&source=": 3,
		"?architecture=AMD64&state=Signed&source=+Hello&suite=Stable": 1, "?architecture=arm64": 0, "?version=1.0": 2, "?limit=200": 3,
		"?rebuilder=" + h.world.Rebuilders[0].Name(): 3, "?rebuilder=nobody": 0,
		"?architecture=amd64&suite=" + evidencetest.Suite + "&rebuilder=" + h.world.Rebuilders[0].Name(): 3,
		"?architecture=arm64&rebuilder=" + h.world.Rebuilders[0].Name():                                  0,
		"?since=2020-01-01": 3, "?since=2999-01-01": 0, "?until=2020-01-01T00:00:00+01:00": 0, "?since=" + today + "&until=" + today: 3,
	} {
		l := decode[dashboard.List](h, "/api/v1/releases"+query)
		if len(l.Releases) != want {
			t.Errorf("%q: %d releases, want %d", query, len(l.Releases), want)
		}
		if page := h.page("/releases" + query); strings.Count(page, `<th scope="row"`) != want {
			t.Errorf("%q: the page has not %d releases", query, want)
		}
	}
	l := decode[dashboard.List](h, "/api/v1/releases")
	for _, c := range l.Counts {
		want := map[bus.State]int{bus.StateSigned: 1, bus.StateBuilding: 2}[c.State]
		if c.N != want {
			t.Errorf("%d are %s, want %d", c.N, c.State, want)
		}
	}
	for _, bad := range []string{
		"?state=great", "?before=1", "?before=0." + strings.Repeat("0", 64), "?before=%2B1." + strings.Repeat("0", 64),
		"?suite=a&suite=b", "?source=" + strings.Repeat("x", 300), "?source=%00",
		"?limit=0", "?limit=201", "?limit=x", "?since=yesterday", "?until=9999-12-31", "?since=1900-01-01", "?votes=maybe",
	} {
		for _, path := range []string{"/releases", "/api/v1/releases"} {
			if a := h.get(path + bad); a.status != 400 {
				t.Errorf("%s%.40s: status %d, want 400", path, bad, a.status)
			}
		}
	}
}

func TestOnlyProgramsAreToldOfParametersThatDoNotExist(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.open("hello", "1.0")
	a := h.get("/api/v1/releases?sute=stable&arch=amd64")
	if a.status != 400 {
		t.Errorf("status %d, want 400", a.status)
	}
	wantText(t, a.body, `Unknown parameter \"arch\", \"sute\". Valid parameters: architecture, before, limit,`)
	wantText(t, h.page("/releases?sute=none&utm_source=x"), "hello")
}

func TestPartsOfAListKeepItsFilters(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	for i := range 5 {
		h.open("hello", fmt.Sprint(i))
		h.open("world", fmt.Sprint(i))
	}
	var got []string
	for query := "?limit=2&source=hello&architecture=AMD64"; query != ""; {
		l := decode[dashboard.List](h, "/api/v1/releases"+query)
		for _, r := range l.Releases {
			got = append(got, r.Source+" "+r.Version)
		}
		query = l.Next
	}
	slices.Sort(got)
	if want := []string{"hello 0", "hello 1", "hello 2", "hello 3", "hello 4"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAListHasTheVotesOnRequest(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	h.vote(n.ID, 0, build(t, "x", "hello.deb"))
	h.report(n.ID, 1, attest.BuildFailed)
	if l := decode[dashboard.List](h, "/api/v1/releases"); l.Releases[0].Votes != nil {
		t.Errorf("votes that nobody asked for: %v", l.Releases[0].Votes)
	}
	views := map[policy.View]int{}
	for _, v := range *decode[dashboard.List](h, "/api/v1/releases?votes=true").Releases[0].Votes {
		views[v.View]++
		if !v.Set.IsZero() || !v.Statement.IsZero() {
			t.Errorf("%s: a digest under embargo", v.Rebuilder)
		}
	}
	if want := map[policy.View]int{coordinator.Reported: 1, policy.ViewBuildFailed: 1, policy.ViewPending: 2}; !maps.Equal(views, want) {
		t.Errorf("got %v, want %v", views, want)
	}
}

func TestTheListLeavesOutCountersThatAreZero(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.open("hello", "1.0")
	page := h.page("/releases")
	wantText(t, page, "building</span> <b>1</b>")
	wantNoText(t, page, "<b>0</b>")
}
