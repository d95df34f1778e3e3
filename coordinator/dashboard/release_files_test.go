package dashboard_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
)

func TestWhoeverHasADifferingFileIsTold(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	other := build(t, "other", "hello_1.0_amd64.deb")
	n := h.signed("1.0", build(t, "agreed", "hello_1.0_amd64.deb"), func(r attest.Digest) { h.vote(r, 3, other) })
	apart := h.open("world", "2.0")
	for i, content := range []string{"a", "b", "c", "d"} {
		h.vote(apart.ID, i, build(t, content, "world_2.0_amd64.deb"))
	}
	h.evaluate()
	h.catalogue()
	for _, c := range []struct {
		file    attest.Artifact
		release attest.Digest
		state   bus.State
		warning string
	}{
		{other.artifacts[0], n.ID, bus.StateSigned, "This is not the file that the rebuilders agreed on. At least one of them built it for the release of hello 1.0 (amd64) in stable."},
		{build(t, "b", "world_2.0_amd64.deb").artifacts[0], apart.ID, bus.StateConflict, "The rebuilders did not agree on this file. At least one of them built it for the release of world 2.0 (amd64) in stable."},
	} {
		found := decode[dashboard.Found](h, "/api/v1/artifacts/"+c.file.SHA256.String())
		if found.Warning != c.warning || found.Release != c.release || found.State != c.state || found.Artifact.Artifact != c.file || len(found.Artifact.Signatures) > 0 {
			t.Errorf("%s: %+v", c.file.Name, found)
		}
		want := "/releases/" + c.release.String() + "?file=" + c.file.SHA256.String()
		if a := h.get("/artifacts/" + c.file.SHA256.String()); a.status != 302 || a.header.Get("Location") != want {
			t.Errorf("the page: status %d to %s, want %s", a.status, a.header.Get("Location"), want)
		}
		h.page(want)
	}
}

func TestDigestsAreUnderstoodHoweverTheyWereCopied(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	b := build(t, "x", "hello.deb")
	n := h.signed("1.0", b, nil)
	text := b.artifacts[0].SHA256.String()
	var pairs []string
	for i := 0; i < len(text); i += 2 {
		pairs = append(pairs, text[i:i+2])
	}
	for _, typed := range []string{
		strings.ToUpper(text), "sha256:" + text, "SHA256: " + text + "\n", text[:32] + " " + text[32:], strings.Join(pairs, ":"), "\t" + strings.ToUpper(strings.Join(pairs, " ")),
	} {
		if found := decode[dashboard.Found](h, "/api/v1/artifacts/"+url.PathEscape(typed)); found.Release != n.ID || found.Warning != "" {
			t.Errorf("%q: %+v", typed, found)
		}
		if a := h.get("/artifacts?sha256=" + url.QueryEscape(typed)); a.status != 302 {
			t.Errorf("the form with %q: status %d", typed, a.status)
		}
		if r := decode[dashboard.Release](h, "/api/v1/releases/"+n.ID.String()+"?file="+url.QueryEscape(typed)); r.Asked == nil {
			t.Errorf("the page of the release does not mark the file %q", typed)
		}
	}
	h.page("/releases/" + strings.ToUpper(n.ID.String()))
}
