package dashboard_test

import (
	"net/http"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/dashboard"
)

// contradicted opens a release whose rebuilders all build another file than the claimed one.
// It is not evaluated yet.
func (h *fixture) contradicted(source string, public bool) (attest.Digest, built) {
	h.t.Helper()
	file := source + "_1.0_amd64.deb"
	claimed := build(h.t, "claimed", file)
	claim := &attest.Claim{Files: &claimed.artifacts, Set: claimed.set}
	copy(claim.Salt[:], attest.PartialSalt)
	n := h.claim(source, "1.0", claim, func(r *attest.Request) { r.ClaimPublic = public })
	for i := range rebuilders {
		h.vote(n.ID, i, build(h.t, "rebuilt", file))
	}
	return n.ID, claimed
}

func TestWhoeverHasAPublishedFileThatNobodyRebuiltIsTold(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	release, published := h.contradicted("hello", true)
	h.evaluate()
	h.catalogue()
	sum := published.artifacts[0].SHA256.String()
	found := decode[dashboard.Found](h, "/api/v1/artifacts/"+sum)
	const warning = "No rebuilder got this file. It is the published one for the release of hello 1.0 (amd64) in stable."
	if found.Warning != warning || found.Release != release || found.Artifact.Artifact != published.artifacts[0] {
		t.Errorf("found %+v", found)
	}
	for _, path := range []string{"/search?q=" + sum, "/artifacts/" + sum, "/search?q=hello_1.0_amd64.deb"} {
		wantText(t, h.page(h.leads(path)), "No rebuilder got this file", sum)
	}
}

func TestClaimedFilesAreSecretIfBlindOrUnderEmbargo(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	blind, secret := h.contradicted("blind", false)
	h.evaluate()
	open, early := h.contradicted("open", true)
	h.catalogue()
	h.publish()
	pages := h.crawl()
	for release, claimed := range map[attest.Digest]built{blind: secret, open: early} {
		sum := claimed.artifacts[0].SHA256.String()
		if a := h.get("/api/v1/artifacts/" + sum); a.status != http.StatusNotFound {
			t.Errorf("status %d, want 404", a.status)
		}
		wantText(t, h.page("/search?q="+sum), "No file, release or statement")
		wantNoText(t, h.page("/api/v1/releases/"+release.String()+"?file="+sum), "askedFile")
		if found := holding(pages, []string{sum}); len(found) > 0 {
			t.Errorf("the claimed digest stands in %q", found)
		}
		if files, err := h.reader.Published(t.Context(), release); err != nil || len(files) > 0 {
			t.Errorf("the database shows %v, %v", files, err)
		}
	}
}

func TestThePageSaysWhyAClaimedFileIsNotCompared(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	public, published := h.contradicted("hello", true)
	blind, secret := h.contradicted("blind", false)
	h.evaluate()
	page := h.page("/releases/" + public.String() + "/differences")
	wantText(t, page, "Version B", "<b>published</b>", published.artifacts[0].SHA256.String(), "hello_1.0_amd64.deb")
	page = h.page("/releases/" + blind.String() + "/differences")
	wantText(t, page, "have only the digests", "reprosign explain FILE")
	wantNoText(t, page, secret.artifacts[0].SHA256.String())
	found, err := h.writer.Unexplained(t.Context(), []attest.Digest{public, blind})
	if err != nil || len(found) != 2 {
		t.Errorf("logs are wanted of %d releases, want 2: %v", len(found), err)
	}
}
