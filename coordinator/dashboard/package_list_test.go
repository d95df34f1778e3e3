package dashboard_test

import (
	"encoding/xml"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// differing brings version 2.0 of a source to its end with four different builds.
func (h *fixture) differing(source string) coordinator.NewRelease {
	h.t.Helper()
	n := h.open(source, "2.0")
	for i := range rebuilders {
		h.vote(n.ID, i, build(h.t, fmt.Sprint(i), source+"_2.0_amd64.deb"))
	}
	h.evaluate()
	return n
}

func TestPackagesAreListedWithWhatIsKnownOfThem(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	b := build(t, "x", "hello_1.0_amd64.deb", "hello-doc_1.0_all.deb")
	n := h.signed("1.0", b, nil)
	d := h.differing("world")
	h.catalogue()
	want := []dashboard.Package{
		{Name: "hello", Version: "1.0", Architecture: "amd64", File: "hello_1.0_amd64.deb", SHA256: b.artifacts[1].SHA256, Source: "hello", Result: coordinator.ResultEqual, Release: n.ID, State: bus.StateSigned},
		{Name: "hello-doc", Version: "1.0", Architecture: "all", File: "hello-doc_1.0_all.deb", SHA256: b.artifacts[0].SHA256, Source: "hello", Result: coordinator.ResultEqual, Release: n.ID, State: bus.StateSigned},
		{Name: "world", Version: "2.0", Architecture: "amd64", File: "world_2.0_amd64.deb", Source: "world", Result: coordinator.ResultDiffers, Release: d.ID, State: bus.StateConflict},
	}
	for i := range want {
		want[i].Kind, want[i].Suite, want[i].Newest, want[i].Counted = "deb", "stable", true, want[i].Result
	}
	want[0].Comparison, want[1].Comparison = "reproduced", "reproduced"
	want[0].Published, want[1].Published, want[2].Published = "reproduced", "reproduced", "not-reproduced"
	for query, want := range map[string][]dashboard.Package{
		"": want, "?name=Hello": want[:1], "?source=hello&architecture=ALL": want[1:2], "?newest=true&suite=Stable&version=2.0": want[2:],
		"?file=world_2.0_amd64.deb": want[2:], "?suite=none": {},
	} {
		got := decode[dashboard.Packages](h, "/api/v1/packages"+query)
		if diff := cmp.Diff(want, got.Packages, cmpopts.IgnoreFields(dashboard.Package{}, "Opened")); diff != "" {
			t.Errorf("%q (-want +got):\n%s", query, diff)
		}
	}
	var names []string
	for query := "?limit=1"; query != ""; {
		part := decode[dashboard.Packages](h, "/api/v1/packages"+query)
		for _, p := range part.Packages {
			names = append(names, p.Name)
		}
		query = part.Next
	}
	if !slices.Equal(names, []string{"hello", "hello-doc", "world"}) {
		t.Errorf("part by part: %q", names)
	}
	for _, bad := range []string{"?arch=amd64", "?newest=perhaps", "?after=x", "?after=1.", "?limit=1000"} {
		if a := h.get("/api/v1/packages" + bad); a.status != 400 {
			t.Errorf("%s: status %d, want 400", bad, a.status)
		}
	}
}

func TestBadgesSayWhatIsKnownOfTheNewestVersion(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.signed("1.2-3<&", build(t, "x", "hello.deb"), nil)
	h.differing("world")
	h.catalogue()
	for path, want := range map[string]string{
		"hello.deb/badge.svg?suite=stable":             "reproducible: signed 1.2-3<&",
		"hello.deb/badge.svg?architecture=arm64":       "not rebuilt",
		"World/badge.svg?architecture=AMD64":           "not reproduced",
		"%3Cscript%3Ealert()%3C%2Fscript%3E/badge.svg": "not rebuilt",
	} {
		a := h.get("/api/v1/packages/" + path)
		if a.status != 200 || a.header.Get("Content-Type") != "image/svg+xml" || a.header.Get("Cache-Control") != "public, max-age=300" {
			t.Errorf("%s: status %d, header %v", path, a.status, a.header)
		}
		var svg struct {
			Label string `xml:"aria-label,attr"`
			Title string `xml:"title"`
			Text  string `xml:"text"`
		}
		testkit.Check(t, xml.Unmarshal([]byte(a.body), &svg))
		if svg.Label != want || svg.Title != want || svg.Text != want {
			t.Errorf("%s: %+v, want %q", path, svg, want)
		}
	}
	if a := h.get("/api/v1/packages/hello/other.svg"); a.status != 404 {
		t.Errorf("another file: status %d", a.status)
	}
}

func TestABadgeDoesNotHideAnArchitectureThatDiffers(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	first := h.open("hello", "1.0")
	later := h.open("hello-cross", "1.0")
	h.signedAndConflict(later.ID, first.ID, "hello_1.0_arm64.deb", "hello_1.0_amd64.deb")
	wantText(t, h.page("/api/v1/packages/hello/badge.svg"), "not reproduced")
	wantText(t, h.page("/api/v1/packages/hello/badge.svg?architecture=arm64"), "reproducible: signed")
}
