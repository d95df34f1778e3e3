package dashboard_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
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

func TestEveryVoteOfAConflictCanBeChecked(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	path := "/api/v1/releases/" + n.ID.String() + "/votes"
	for i := range rebuilders - 1 {
		h.vote(n.ID, i, build(t, fmt.Sprint(i), "hello_1.0_amd64.deb"))
	}
	h.report(n.ID, 3, attest.BuildFailed)
	if a := h.get(path); a.status != 404 {
		t.Fatalf("before the release ended: status %d", a.status)
	}
	h.evaluate()
	v, err := evidence.ParseVotes([]byte(strings.TrimSpace(h.page(path))))
	testkit.Check(t, err)
	trust := evidence.Trust{Policy: h.world.Envelope}
	votes, err := v.Verify(trust)
	testkit.Check(t, err)
	built := map[attest.Digest]bool{}
	for _, vote := range votes {
		if vote.Outcome == attest.Built {
			built[vote.Artifacts[0].SHA256] = true
		}
		if vote.Operator == "" {
			t.Errorf("%s has no operator", vote.Rebuilder)
		}
	}
	if len(votes) != rebuilders || len(built) != rebuilders-1 {
		t.Errorf("%d statements about %d different files", len(votes), len(built))
	}
	spoilt := map[string]func(v *evidence.Votes){
		"a changed statement":     func(v *evidence.Votes) { v.Statements[0].Payload = v.Statements[1].Payload },
		"a missing artifact list": func(v *evidence.Votes) { v.Sets = v.Sets[1:] },
		"another release": func(v *evidence.Votes) {
			other := h.open("age", "1.0")
			v.Opening = other.Envelope
		},
	}
	for what, spoil := range spoilt {
		v, err := evidence.ParseVotes([]byte(strings.TrimSpace(h.page(path))))
		testkit.Check(t, err)
		spoil(v)
		if _, err := v.Verify(trust); err == nil {
			t.Errorf("%s is accepted", what)
		}
	}
}

// withdrawFile has an admin withdraw a file.
func (h *fixture) withdrawFile(file attest.Digest) attest.Withdrawal {
	h.t.Helper()
	w := attest.Withdrawal{Role: attest.RoleAdmin, By: "admin-1", File: file, Reason: "a <b>backdoor</b>", At: attest.At(time.Now())}
	e, err := w.Seal(h.world.Admins[0])
	testkit.Check(h.t, err)
	testkit.Check(h.t, h.writer.WithdrawFile(h.t.Context(), w, e, h.recordAs(attest.RecordWithdrawal, e)))
	h.publish()
	return w
}

func TestAWithdrawnFileIsShownAsSuchAndNotAsExempt(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.exempt("firmware", time.Hour)
	file := attest.SHA256([]byte("firmware"))
	w := h.withdrawFile(file)

	wantText(t, h.page("/log"), "A file was withdrawn: "+file.Short())
	wantText(t, h.page("/indexes"), "Withdrawn files", file.String(), w.Reason)
	wantNoText(t, h.page("/indexes"), "Exempt by the admins")
	page := h.get("/artifacts/" + file.String()).header.Get("Location")
	wantText(t, h.page(page), "This file was withdrawn", "Admin admin-1 gave this reason: "+w.Reason)
	a := h.get("/api/v1/artifacts/" + file.String())
	wantText(t, a.body, "This file was withdrawn by admin admin-1")
	if a.status != http.StatusNotFound {
		t.Errorf("status %d", a.status)
	}
	for _, other := range []attest.Digest{{}, {1}} {
		wantText(t, h.page("/search?q="+other.String()), "No file, release or statement here has this digest.")
	}
}

func TestTheEvidenceOfAWithdrawnFileIsGoneEvenForCaches(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	b := h.buildOf("1.0")
	n := h.signed("1.0", b, nil)
	path := "/api/v1/artifacts/" + b.artifacts[0].SHA256.String() + "/evidence"
	before := h.get(path)
	h.withdrawFile(b.artifacts[0].SHA256)
	after := h.get(path, "If-None-Match", before.header.Get("ETag"))
	if after.status != http.StatusGone {
		t.Errorf("status %d, want 410", after.status)
	}
	for want, response := range map[string]httpResponse{"no-cache": before, "no-store": after} {
		if got := response.header.Get("Cache-Control"); got != want {
			t.Errorf("the response with status %d has Cache-Control %q, want %s", response.status, got, want)
		}
	}
	h.expectStatus(http.StatusOK, "/api/v1/releases/"+n.ID.String()+"/evidence") // Monitors need it.
}
