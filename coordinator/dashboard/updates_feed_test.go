package dashboard_test

import (
	"encoding/xml"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// atom is what RFC 4287 has in feeds and entries.
type atom struct {
	XMLName xml.Name `xml:"http://www.w3.org/2005/Atom feed"`
	atomHead
	Author  []string   `xml:"http://www.w3.org/2005/Atom author>name"`
	Entries []atomHead `xml:"http://www.w3.org/2005/Atom entry"`
}

type atomHead struct {
	ID      []string `xml:"http://www.w3.org/2005/Atom id"`
	Title   []string `xml:"http://www.w3.org/2005/Atom title"`
	Updated []string `xml:"http://www.w3.org/2005/Atom updated"`
	Links   []struct {
		Rel  string `xml:"rel,attr"`
		Href string `xml:"href,attr"`
	} `xml:"http://www.w3.org/2005/Atom link"`
}

// feed reads a feed and checks what RFC 4287 requires of it. It returns the ids of the
// entries by title.
func (h *fixture) feed(path string) map[string]string {
	h.t.Helper()
	a := h.get(path)
	if a.status != 200 || a.header.Get("Content-Type") != "application/atom+xml; charset=utf-8" {
		h.t.Fatalf("%s: status %d, type %s", path, a.status, a.header.Get("Content-Type"))
	}
	var f atom
	testkit.Check(h.t, xml.Unmarshal([]byte(a.body), &f))
	if len(f.Author) != 1 || f.Author[0] == "" || len(f.Entries) > 50 {
		h.t.Errorf("%s: authors %q, %d entries", path, f.Author, len(f.Entries))
	}
	entries, seen := map[string]string{}, map[string]bool{}
	for i, e := range append([]atomHead{f.atomHead}, f.Entries...) {
		if len(e.ID) != 1 || len(e.Title) != 1 || len(e.Updated) != 1 || seen[e.ID[0]] {
			h.t.Fatalf("%s: entry %d has not one id of its own, one title and one time: %+v", path, i, e)
		}
		seen[e.ID[0]] = true
		if id, err := url.Parse(e.ID[0]); err != nil || !id.IsAbs() {
			h.t.Errorf("%s: id %q is no absolute IRI", path, e.ID[0])
		}
		if _, err := time.Parse(time.RFC3339, e.Updated[0]); err != nil {
			h.t.Errorf("%s: %v", path, err)
		}
		for _, l := range e.Links {
			h.page(l.Href)
		}
		if i > 0 {
			entries[e.Title[0]] = e.ID[0]
		}
	}
	return entries
}

func TestFeedsTellWhatBecameOfReleasesAndBuilds(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	other := build(t, "other", "hello_1.0_amd64.deb")
	h.signed("1.0", build(t, "x", "hello_1.0_amd64.deb", "hello-doc_1.0_all.deb"), func(r attest.Digest) { h.vote(r, 3, other) })
	failed := h.differing("world<&")
	h.report(h.open("hello", "1.1").ID, 3, attest.BuildFailed)
	h.catalogue()
	h.announce()
	fourth := h.world.Rebuilders[3].Name()
	for path, want := range map[string][]string{
		"/feeds/suites/stable.atom":                                   {"hello 1.0 amd64: signed", "world<& 2.0 amd64: conflict"},
		"/feeds/suites/Stable.atom":                                   {"hello 1.0 amd64: signed", "world<& 2.0 amd64: conflict"},
		"/feeds/packages/hello.atom":                                  {"hello 1.0 amd64: signed"},
		"/feeds/packages/hello-doc.atom":                              {"hello 1.0 amd64: signed"},
		"/feeds/packages/world%3C&.atom":                              {"world<& 2.0 amd64: conflict"},
		"/feeds/rebuilders/" + fourth + ".atom":                       {"hello 1.0 amd64: different files", "hello 1.1 amd64: build failed", "world<& 2.0 amd64: different files"},
		"/feeds/rebuilders/" + h.world.Rebuilders[0].Name() + ".atom": {"world<& 2.0 amd64: different files"},
	} {
		got := h.feed(path)
		wanted := map[string]string{}
		for _, title := range want {
			wanted[title] = got[title]
		}
		if diff := cmp.Diff(wanted, got); diff != "" || wanted[want[0]] == "" {
			t.Errorf("%s (-want +got):\n%s", path, diff)
		}
	}
	before := h.feed("/feeds/suites/stable.atom")
	h.withdraw(failed)
	h.announce()
	after := h.feed("/feeds/suites/stable.atom")
	if signed := "hello 1.0 amd64: signed"; after[signed] != before[signed] {
		t.Error("the id of an entry changed")
	}
	if id := after["world<& 2.0 amd64: withdrawn"]; id == "" || id == before["world<& 2.0 amd64: conflict"] {
		t.Errorf("a withdrawal has no entry of its own: %q", after)
	}
	for _, path := range []string{"/feeds/suites/none.atom", "/feeds/packages/none.atom", "/feeds/rebuilders/none.atom", "/feeds/suites/stable.rss"} {
		if a := h.get(path); a.status != 404 {
			t.Errorf("%s: status %d, want 404", path, a.status)
		}
	}
}

func TestFeedsTellNothingUnderEmbargo(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	for i := range 3 {
		h.vote(n.ID, i, build(t, strings.Repeat("x", i), "hello_1.0_amd64.deb"))
	}
	for _, path := range []string{"/feeds/suites/stable.atom", "/feeds/packages/hello.atom", "/feeds/rebuilders/" + h.world.Rebuilders[1].Name() + ".atom"} {
		if got := h.feed(path); len(got) != 0 {
			t.Errorf("%s: %q", path, got)
		}
	}
}
