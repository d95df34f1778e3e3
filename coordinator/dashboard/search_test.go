package dashboard_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/dashboard"
)

func TestReleasesAreFoundByShortIDVersionAndPackageURL(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	b, secret := build(t, "content", "libhello1_1.0_amd64.deb"), build(t, "secret", "libhello2_2.0_amd64.deb")
	signed := h.signed("1.0", b, nil)
	open := h.open("hello", "2.0")
	h.vote(open.ID, 0, secret)
	h.claim("world", "1.0", nil)
	h.claim("world", "1.0", nil, func(r *attest.Request) { r.Architecture = "arm64" })
	h.publish()
	h.catalogue()

	id, file := signed.ID.String(), b.artifacts[0].SHA256
	search := func(text string) string { return "/search?q=" + url.QueryEscape(text) }
	for path, want := range map[string]string{
		search(signed.ID.Short()):                         "/releases/" + id,
		search(strings.ToUpper(id[:12]) + "…"):            "/releases/" + id,
		search(file.Short()):                              "/releases/" + id + "?file=" + file.String(),
		search(h.requestOf(open.ID).Digest().Short()):     "/releases/" + open.ID.String(),
		search("hello=1.0"):                               "/releases/" + id,
		search("libhello1=1.0"):                           "/releases/" + id,
		search("pkg:deb/debian/libhello1@1.0?arch=amd64"): "/releases/" + id,
		search("pkg:deb/debian/hello"):                    "/releases/" + open.ID.String(),
		"/releases/" + id[:12] + "?file=" + file.String(): "/releases/" + id + "?file=" + file.String(),
		"/api/v1/releases/" + id[:8] + "/evidence":        "/api/v1/releases/" + id + "/evidence",
	} {
		if got := h.leads(path); got != want {
			t.Errorf("%s leads to %s, want %s", path, got, want)
		}
	}
	wantText(t, h.page(search("world=1.0")), "These releases match", "amd64", "arm64")
	wantText(t, h.page(search("hello=3.0")), "No release matches", `<a href="/packages/hello">`)
	wantText(t, h.page(search("pkg:deb/ubuntu/hello@1.0")), "No release matches", "ubuntu")

	embargoed := secret.artifacts[0].SHA256.Short()
	for text, want := range map[string]int{"world=1.0": 2, "pkg:deb/debian/world?arch=arm64": 1, "pkg:alpm/arch/libhello1": 0, embargoed: 0, "libhello2=2.0": 0} {
		if got := decode[dashboard.Matches](h, "/api/v1"+search(text)); len(got.Matches) != want {
			t.Errorf("%s: got %+v, want %d matches", text, got, want)
		}
	}
	for path, want := range map[string]int{
		"/releases/" + file.Short(): http.StatusNotFound, "/api/v1" + search("hello"): http.StatusBadRequest, search("pkg:deb/hello"): http.StatusBadRequest,
	} {
		if got := h.get(path).status; got != want {
			t.Errorf("%s: status %d, want %d", path, got, want)
		}
	}
}
