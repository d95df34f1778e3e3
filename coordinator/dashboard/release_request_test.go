package dashboard_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/test/storetest"
)

// newGitFixture is a fixture whose policy names keys for the tags of hello.
func newGitFixture(t testing.TB) *fixture {
	return fixtureOn(t, storetest.Borrow(t), 0, evidencetest.FromGit(evidencetest.TagRule("hello", "ann", "bob")).Change)
}

// signedFromGit brings a release from Git all the way, and returns the path of its page.
func (h *fixture) signedFromGit(source string, from attest.GitSource) string {
	h.t.Helper()
	n := h.claim(source, "1.2", nil, func(r *attest.Request) { r.Recipe = evidencetest.GitRecipe(from) })
	b := build(h.t, source, source+"_1.2_amd64.deb")
	for i := range rebuilders {
		h.vote(n.ID, i, b)
	}
	h.decide()
	h.publish()
	h.sign()
	h.publish()
	return "/releases/" + n.ID.String()
}

func TestPagesSayWhoChoseTheCommit(t *testing.T) {
	t.Parallel()
	h, from := newGitFixture(t), evidencetest.Git()
	from.Repository, from.Tag = `javascript:alert("<i>")`, "<i>v1.2"
	for source, want := range map[string]evidence.Chooser{"hello": evidence.ChosenByTagKey, "other": evidence.ChosenByPublisher} {
		path := h.signedFromGit(source, from)
		release := decode[dashboard.Release](h, "/api/v1"+path).Git
		latest := decode[dashboard.PackagePage](h, "/api/v1/sources/"+source).Latest[0].Git
		for _, got := range []*evidence.Git{release, latest, decode[dashboard.Differences](h, "/api/v1"+path+"/differences").Git} {
			if got == nil || got.GitSource != from || got.ChosenBy != want {
				t.Errorf("%s: %+v", source, got)
			}
		}
		wantText(t, h.page(path), from.Subdirectory)
		for _, page := range []string{h.page(path), h.page("/packages/" + source)} {
			wantText(t, page, from.Commit, from.Tag, from.Repository, "publisher says")
			wantNoText(t, page, "<i>", `="javascript`)
			if strings.Contains(page, "The publisher chose the commit") != (want == evidence.ChosenByPublisher) {
				t.Errorf("%s: the page does not fit the chooser %s:\n%s", source, want, page)
			}
		}
		wantText(t, h.page(path), append(release.TagKeys, from.Image)...)
		wantText(t, h.page(path), "reprosign verify --dir dist", "gpg --verify "+source+"_1.2_amd64.deb.asc ")
	}
}

func TestAReleasePageNamesInputsThatAreNotInTheTag(t *testing.T) {
	t.Parallel()
	h := newGitFixture(t)
	recipe := evidencetest.GitRecipe(evidencetest.Git())
	recipe.Sources = append(recipe.Sources, attest.Source{Name: "host.m4", SHA256: attest.Digest{1}, URLs: []string{"https://example.org/host.m4"}})
	n := h.claim("hello", "1.2", nil, func(r *attest.Request) { r.Recipe = recipe })
	h.publish()
	page := h.page("/releases/" + n.ID.String())
	wantText(t, page, "1 file that is not in the tag: host.m4 from https://example.org/host.m4")
	wantNoText(t, page, `href="https://example.org/host.m4`)
}
