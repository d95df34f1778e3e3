package dashboard_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestPageOfASignedReleaseSaysSoFirst(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	b := build(t, "content", "hello_1.0_amd64.deb", "libhello_1.0_amd64.deb")
	n := h.signed("1.0", b, func(id attest.Digest) { h.vote(id, 3, build(t, "else", "hello_1.0_amd64.deb")) })
	path := "/releases/" + n.ID.String()
	page := h.page(path)
	const sentence = "3 of 4 operators agree; operator-4 differs."
	wantText(t, page, "<b>Signed:</b> "+sentence, b.artifacts[0].SHA256.String(), "not in this build", "different files", "same files",
		"reprosign verify hello_1.0_amd64.deb hello_1.0_amd64.evidence.json --trust trust.json",
		"gpg --verify hello_1.0_amd64.deb.sig hello_1.0_amd64.deb", "Unwitnessed", `<th scope="row">operator-1</th>`,
		`class="cell good"`, `class="cell notice"`)
	if strings.Index(page, sentence) > strings.Index(page, "<table") {
		t.Error("the sentence is not before the table")
	}

	r := decode[dashboard.Release](h, "/api/v1"+path)
	if r.State != bus.StateSigned || r.Sentence != sentence || !r.Disclosed || len(r.Artifacts) != 2 || r.Decision == nil {
		t.Fatalf("JSON twin: %+v", r)
	}
	views := map[string]policy.View{}
	for _, v := range r.Votes {
		views[v.Rebuilder] = v.View
	}
	if views["rebuilder-1"] != policy.ViewAgrees || views["rebuilder-4"] != policy.ViewDiffers {
		t.Errorf("views %v", views)
	}
	s := r.Artifacts[0].Signatures[0]
	want := signatureOf(b.artifacts[0])
	if got := h.page(s.Binary); got != string(want) {
		t.Errorf("binary signature %q, want %q", got, want)
	}
	if got := h.page(s.Armored); got != string(openpgp.Armor(want)) {
		t.Errorf("armored signature %q", got)
	}
	certificate := h.page("/certificates/" + s.Certificate + ".asc")
	wantText(t, certificate, "-----BEGIN PGP PUBLIC KEY BLOCK-----")

	bundle := `{"evidence":"of ` + n.ID.String() + `"}`
	evidence := h.get(r.Evidence)
	if evidence.body != bundle || evidence.header.Get("Content-Disposition") != "attachment; filename=hello_1.0_amd64.evidence.json" {
		t.Errorf("evidence %q as %q", evidence.body, evidence.header.Get("Content-Disposition"))
	}
	found := decode[dashboard.Found](h, "/api/v1/artifacts/"+b.artifacts[1].SHA256.String())
	if found.Release != n.ID || found.Artifact.Name != b.artifacts[1].Name || h.page(found.Evidence) != bundle {
		t.Errorf("by artifact: %+v", found)
	}
	for _, look := range []string{"/artifacts/%v", "/artifacts?sha256=%v"} {
		if a := h.get(fmt.Sprintf(look, b.artifacts[1].SHA256)); a.status != 302 || a.header.Get("Location") != path {
			t.Errorf("%s: %d to %q", look, a.status, a.header.Get("Location"))
		}
	}
}

func TestPageOfAWaitingReleaseSaysWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	path := "/releases/" + n.ID.String()
	wantText(t, h.page(path), "<b>Waiting:</b> 0 of 4 operators have answered, 3 must agree; "+
		"waiting for operator-1, operator-2, operator-3, operator-4 until ", ", then attempt 2 follows.")
	h.vote(n.ID, 0, build(t, "x", "x.deb"))
	h.report(n.ID, 1, attest.InfraError)
	h.evaluate()
	page := h.page(path)
	wantText(t, page, "2 of 4 operators have answered, 3 must agree; operator-2 could not build: the machine had a fault; waiting for operator-3, operator-4 until ",
		"not rebuilt yet", "could not build", "reported a build", "Deadline")
	wantNoText(t, page, "differs", "wrong", "danger", "alert", "What this does not prove")
}

func TestFailingToBuildIsNeverShownAsADifference(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	b := build(t, "content", "hello.deb")
	for _, outcome := range []attest.Outcome{attest.BuildFailed, attest.TimedOut, attest.FetchFailed, attest.InfraError} {
		n := h.signed(string(outcome), b, func(id attest.Digest) { h.report(id, 3, outcome) })
		r := decode[dashboard.Release](h, "/api/v1/releases/"+n.ID.String())
		want := policy.ViewBuildFailed
		if outcome == attest.InfraError || outcome == attest.FetchFailed {
			want = policy.ViewInfraError
		}
		if got := r.Votes[3].View; got != want || len(r.Votes[3].Artifacts) != 0 {
			t.Errorf("%s: shown as %q with %v, want %q", outcome, got, r.Votes[3].Artifacts, want)
		}
	}
	n := h.signed("pending", b, nil)
	if r := decode[dashboard.Release](h, "/api/v1/releases/"+n.ID.String()); r.Votes[3].View != policy.ViewPending {
		t.Errorf("no answer: shown as %q", r.Votes[3].View)
	}
}

func TestConflictShowsWhereBuildsDiffer(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	one, two := build(t, "one", "a.deb", "b.deb"), build(t, "two", "a.deb")
	// The second file is the same in both.
	two.artifacts = append(two.artifacts, one.artifacts[1])
	two.states = append(two.states, one.states[1])
	var err error
	two.set, err = two.artifacts.SetDigest()
	testkit.Check(t, err)
	for i := range rebuilders {
		h.vote(n.ID, i, []built{one, two}[i%2])
	}
	h.evaluate()
	page := h.page("/releases/" + n.ID.String())
	wantText(t, page, "<b>Not signed:</b> only 2 of 4 builds agree, but 3 must agree; operator-1, operator-2, operator-3, operator-4 differ from one another.", one.artifacts[0].SHA256.Short(), two.artifacts[0].SHA256.Short())
	r := decode[dashboard.Release](h, "/api/v1/releases/"+n.ID.String())
	for _, v := range r.Votes {
		if len(v.Artifacts) != 2 || v.Artifacts[0].Name != "a.deb" || v.Artifacts[0].View != policy.ViewDiffers || v.Artifacts[1].View != policy.ViewAgrees {
			t.Errorf("%s: %+v", v.Rebuilder, v.Artifacts)
		}
	}
}

// says returns what is said of a release, which must be the same everywhere.
func (h *fixture) says(release attest.Digest) string {
	h.t.Helper()
	r := decode[dashboard.Release](h, "/api/v1/releases/"+release.String())
	v, err := h.reader.View(h.t.Context(), release) // what the bus tells
	testkit.Check(h.t, err)
	listed := slices.IndexFunc(decode[dashboard.List](h, "/api/v1/releases").Releases, func(s dashboard.Summary) bool {
		return s.Release == release && s.Reason == v.Reason
	})
	if r.Reason != v.Reason || r.Sentence != v.Reason+"." || listed < 0 {
		h.t.Errorf("the bus says %q, the page %q, its twin %q; the list has it: %v", v.Reason, r.Sentence, r.Reason, listed >= 0)
	}
	wantText(h.t, h.page("/releases/"+release.String()), r.Sentence)
	wantText(h.t, h.page("/"), reason.Short(v.Reason, v.Code))
	return v.Reason
}

func (h *fixture) viewsOf(release attest.Digest) []policy.View {
	h.t.Helper()
	var views []policy.View
	for _, v := range decode[dashboard.Release](h, "/api/v1/releases/"+release.String()).Votes {
		views = append(views, v.View)
	}
	return views
}

func TestIdenticalBuildsThatAreNotWhatThePublisherClaimsAreShownToDiffer(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	b := build(t, "content", "a.deb", "b.deb")
	n := h.claim("hello", "1.0", &attest.Claim{Salt: attest.SHA256([]byte("salt")), Set: build(t, "claimed", "a.deb", "b.deb").set})
	for i := range threshold {
		h.vote(n.ID, i, b)
	}
	h.evaluate()
	const want = "a rebuilt file differs from the one that the publisher built (3 of 4 operators built the same); operator-1, operator-2, operator-3 differ from the claim; no answer from operator-4"
	if got := h.says(n.ID); got != want {
		t.Errorf("says %q, want %q", got, want)
	}
	wantNoText(t, h.page("/releases/"+n.ID.String()), "agrees", `class="cell good"`)
	if got := h.viewsOf(n.ID); !slices.Equal(got, []policy.View{policy.ViewDiffers, policy.ViewDiffers, policy.ViewDiffers, policy.ViewPending}) {
		t.Errorf("views %v", got)
	}
}

func TestAnAnswerThatCameLateIsInTheWordsAsItIsInTheTable(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	for i := range threshold {
		h.report(n.ID, i, attest.BuildFailed)
	}
	h.evaluate()
	if got := h.says(n.ID); !strings.HasSuffix(got, "no answer from operator-4") {
		t.Errorf("says %q", got)
	}
	h.vote(n.ID, 3, build(t, "content", "a.deb"))
	h.reword()
	if got, want := h.says(n.ID), "at most 1 of 4 operators can agree, 3 needed; operator-4 agrees, too late to count; operator-1, operator-2, operator-3 failed to build"; got != want {
		t.Errorf("says %q, want %q", got, want)
	}
	if got := h.viewsOf(n.ID)[3]; got != policy.ViewAgrees {
		t.Errorf("operator-4 is shown as %s", got)
	}
}

func TestAContradictionOfTheRequestNamesBothValues(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	for i := range 2 {
		h.ingest(i, attest.Rebuild{Release: n.ID, Outcome: attest.BuildFailed, Source: attest.SHA256([]byte("source")), Environment: map[string]string{
			attest.EnvironmentCause: string(attest.CauseContradiction), attest.EnvironmentRequested: "version 1.0", attest.EnvironmentFound: "version 1.1",
		}}, built{})
	}
	h.evaluate()
	if got := h.says(n.ID); !strings.Contains(got, "operator-1, operator-2 failed to build: source or files are not what the request says (requested: version 1.0; found: version 1.1)") {
		t.Errorf("says %q", got)
	}
}

func TestAFileThatOnlyItsPublisherNamesIsShownAsSuch(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	for _, kind := range []string{"deb", "executable"} {
		b := build(t, "content", "hello-"+kind)
		b.artifacts[0].Kind = kind
		var err error
		b.set, err = b.artifacts.SetDigest()
		testkit.Check(t, err)
		page := h.page("/releases/" + h.signed("1.0-"+kind, b, nil).ID.String())
		if says := strings.Contains(page, "<b>Named by the publisher:</b> only the request says of which source and version hello-executable is"); says != (kind == "executable") {
			t.Errorf("%s: the page says that only its publisher names it: %v", kind, says)
		}
	}
}

func TestNamesCannotWriteThePageNorTheCommands(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	b := build(t, "x", "a$(reboot)&<b>'.deb")
	n := h.signed("1.0", b, nil)
	page := h.page("/releases/" + n.ID.String())
	wantNoText(t, page, "<b>'")
	wantText(t, page, `reprosign verify 'a$(reboot)&<b>'\''.deb' hello_1.0`)
	r := decode[dashboard.Release](h, "/api/v1/releases/"+n.ID.String())
	if got := h.page(r.Artifacts[0].Signatures[0].Binary); got != string(signatureOf(b.artifacts[0])) {
		t.Errorf("signature %q", got)
	}
}

func TestWithdrawnReleaseSaysWhy(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	h.withdraw(n)
	h.publish()
	page := h.page("/releases/" + n.ID.String())
	wantText(t, page, "<b>Withdrawn:</b>", "wrong branch", ">no answer</span>")
	wantNoText(t, page, "not rebuilt yet", "signed its answer", "Compare the builds")
}

// A later version may refuse what an earlier one has opened.
func TestAReleaseThatItsPolicyDoesNotAdmitEndsAndSaysWhy(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.claim("hello", "1.0", nil, func(r *attest.Request) { r.Recipe.Backend = "unknown" })
	h.vote(n.ID, 0, build(t, "content", "hello.deb"))
	h.evaluate()
	h.vote(n.ID, 1, build(t, "content", "hello.deb"))
	h.reword()
	wantText(t, h.page("/releases/"+n.ID.String()), "policy does not admit this release")
}

func TestFourDifferentBuildsAreCalledSoAlthoughTheLastCameLate(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	for i, content := range []string{"a", "b", "c", "d"} {
		h.vote(n.ID, i, build(t, content, "hello.deb"))
		h.evaluate()
	}
	h.reword()
	page := h.page("/releases/" + n.ID.String())
	wantText(t, page, "<b>Not signed:</b> all 4 builds differ, but 3 must agree", "built by <b>operator-4</b>")
}
