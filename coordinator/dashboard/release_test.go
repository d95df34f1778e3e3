package dashboard_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/test/storetest"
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

// complain stores the complaint of the i-th rebuilder about a vote that nobody
// has ever counted; whether it is justified is not the dashboard's to judge.
func (h *fixture) complain(release attest.Digest, i int, decision attest.Digest, b built) []*attest.Envelope {
	h.t.Helper()
	key := h.world.Rebuilders[i]
	statement, err := attest.Rebuild{
		Release: release, Rebuilder: key.Name(), Outcome: attest.Built, Set: b.set, Isolation: attest.IsolationUID, Started: 1700000000, Finished: 1700000100,
	}.Seal(key)
	testkit.Check(h.t, err)
	receipt, err := attest.Receipt{
		Coordinator: h.world.Coordinator.Name(), Rebuilder: key.Name(), Issued: 1700000200, Counted: []attest.Digest{statement.Digest()},
	}.Seal(h.world.Coordinator)
	testkit.Check(h.t, err)
	c := attest.Complaint{
		Rebuilder: key.Name(), Release: release, Decision: decision, Statement: statement.Digest(), Receipt: receipt.Digest(), Issued: 1700000300,
	}
	complaint, err := c.Seal(key)
	testkit.Check(h.t, err)
	bodies := []*attest.Envelope{complaint, receipt, statement}
	record, err := attest.NewRecord(h.world.Coordinator.Name(), attest.RecordComplaint, bodies...)
	testkit.Check(h.t, err)
	sealed, err := record.Seal(h.world.Coordinator)
	testkit.Check(h.t, err)
	entry := h.entry(sealed, h.world.Coordinator)
	for _, e := range bodies {
		entry.Bodies[e.Digest()], err = e.Encode()
		testkit.Check(h.t, err)
	}
	_, created, err := h.writer.Complain(h.t.Context(), coordinator.Complaint{Complaint: c, Digest: complaint.Digest(), Vote: true}, entry)
	testkit.Check(h.t, err)
	if !created {
		h.t.Fatal("the complaint was there before")
	}
	return bodies
}

func TestPageOfAReleaseShowsWhoComplainsAndTheProof(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	b := build(t, "content", "hello_1.0_amd64.deb")
	n := h.signed("1.0", b, nil)
	path := "/releases/" + n.ID.String()
	before := decode[dashboard.Release](h, "/api/v1"+path)
	if len(before.Complaints) != 0 {
		t.Fatalf("complaints before there is one: %+v", before.Complaints)
	}
	wantNoText(t, h.page(path), "Complaints")
	bodies := h.complain(n.ID, 3, before.Decision.Digest, b)
	wantNoText(t, h.page(path), "Complaints") // the log does not show it yet
	h.publish()

	r := decode[dashboard.Release](h, "/api/v1"+path)
	if len(r.Complaints) != 1 {
		t.Fatalf("complaints %+v", r.Complaints)
	}
	c := r.Complaints[0]
	sentence := "rebuilder-4 of operator-4 complains that this decision leaves out its vote, although a signed receipt of the coordinator confirms that it is counted."
	if c.Sentence != sentence || c.Rebuilder != "rebuilder-4" || c.Operator != "operator-4" || c.At.IsZero() {
		t.Errorf("complaint %+v", c)
	}
	page := h.page(path)
	wantText(t, page, sentence)
	for i, url := range []string{c.Complaint, c.Receipt, c.Statement} {
		encoded, err := bodies[i].Encode()
		testkit.Check(t, err)
		wantText(t, page, `href="`+url+`"`)
		if got := h.page(url); got != string(encoded) {
			t.Errorf("%s: got %.80q, want the envelope that was shown", url, got)
		}
	}
	wantText(t, h.page(c.Entry), "hashedrekord")
}

func TestThePagesOfTriesLinkToOneAnother(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	path := func(n coordinator.NewRelease) string { return "/releases/" + n.ID.String() }
	link := func(n coordinator.NewRelease) string { return `href="` + path(n) + `"` }
	first := h.end(h.try("hello", "1.0", "first"), "hello.deb", coordinator.ResultDiffers)
	wantNoText(t, h.page(path(first)), "<dt>Attempt", "<dt>Try", `id="tries"`)

	second := h.try("hello", "1.0", "second")
	h.expire(second.ID)
	third, other := h.attempt(h.requestOf(second.ID), nil, 2), h.open("hello", "2.0")
	page := h.page(path(first))
	wantText(t, page, "This is try 1 of 3.", `id="tries"`, "the builds differ", link(second), link(third))
	wantNoText(t, page, "<dt>Attempt", link(other))
	wantText(t, h.page(path(third)), ">3 of 3</a>", "2 of 2 at this request", link(first), link(second))
	if r := decode[dashboard.Release](h, "/api/v1"+path(second)); r.Try != 2 || len(r.AllTries) != 3 || len(r.Attempted) != 1 {
		t.Errorf("try %d of %+v, other attempts %+v", r.Try, r.AllTries, r.Attempted)
	}
}

func TestVerdictsOnOneReleaseOrFileHaveTheMarkOfAnInsecurePolicy(t *testing.T) {
	t.Parallel()
	h := fixtureOn(t, storetest.Borrow(t), 0, func(p *policy.Policy) { p.Insecure = true })
	signed := h.end(h.open("signed", "1.0"), "signed.deb", coordinator.ResultEqual)
	split := h.end(h.open("split", "1.0"), "split.deb", coordinator.ResultDiffers)
	h.catalogue()
	for _, path := range []string{
		"/releases/" + signed.ID.String(), "/releases/" + split.ID.String() + "/differences", "/api/v1/releases/" + split.ID.String() + "/differences",
		"/api/v1/artifacts/" + build(t, "same", "signed.deb").artifacts[0].SHA256.String(),
		"/api/v1/artifacts/" + build(t, "0", "split.deb").artifacts[0].SHA256.String(),
	} {
		if page := strings.ReplaceAll(h.page(path), " ", ""); strings.Count(page, ">insecure<") != 1 && !strings.Contains(page, `"insecure":true`) {
			t.Errorf("%s does not have the mark once", path)
		}
	}
}

func TestVersionsInSentencesAreMarkedAndStayText(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.end(h.open("hello", "1.0"), "hello_1.0-1<b>_amd64.deb", coordinator.ResultEqual)
	page := h.page("/releases/" + n.ID.String() + "?file=" + build(t, "same", "hello_1.0-1<b>_amd64.deb").artifacts[0].SHA256.String())
	if want := `<span class="ver">1.0-1&lt;b&gt;_</span><span class="ver">amd64.deb</span> with this SHA-256`; !strings.Contains(page, want) {
		t.Errorf("no %s in\n%s", want, page)
	}
}

func TestAFailedDownloadIsShownWithFileAndStatus(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	const found = "hello_1.0.orig.tar.gz: HTTP status 404"
	n := h.open("hello", "1.0")
	for i := range rebuilders {
		h.ingest(i, attest.Rebuild{
			Release: n.ID, Outcome: attest.FetchFailed, Source: attest.SHA256([]byte("source")), Environment: map[string]string{attest.EnvironmentFound: found},
		}, built{})
	}
	h.evaluate()
	page := h.page("/releases/" + n.ID.String())
	wantText(t, page, found, ">download failed</span>")
	wantNoText(t, page, "network", "retry")
	wantText(t, h.page("/releases"), `<p class="reason">`+found+"</p>")
}

func TestAnOpenReleaseThatTooFewCanBuildIsMarkedAsStuck(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	h.report(n.ID, 0, attest.FetchFailed)
	wantNoText(t, h.page("/releases/"+n.ID.String()), "is stuck")
	h.report(n.ID, 1, attest.FetchFailed)
	wantText(t, h.page("/releases/"+n.ID.String()), "This release is stuck.", `class="verdict notice"`)
}

func TestThePageOfAFailedBuildSaysSoAndShowsTheEndOfALog(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n, log := h.open("hello", "1.0"), "first line\n"+strings.Repeat("compiling\n", 30)+hostileText
	for i := range rebuilders {
		h.say(n.ID, i, log, nil, built{})
	}
	h.evaluate()
	h.publish()
	path, name := "/releases/"+n.ID.String(), h.world.Rebuilders[1].Name()
	wantText(t, h.page(path), "The build failed.")

	file := bus.BuildFile{Release: n.ID, Kind: bus.FileLog, Name: name, File: bus.RepositoryFile{SHA256: attest.SHA256([]byte(log))}}
	testkit.Check(t, h.writer.WantFiles(t.Context(), coordinator.Explanation{
		Release: n.ID, Statements: rebuilders, Logs: []coordinator.WantedFile{{BuildFile: file, Builders: []string{name}}},
	}, 1<<30, 1<<30))
	_, err := h.writer.WantedFrom(t.Context(), name, []attest.Digest{n.ID})
	testkit.Check(t, err)
	h.bring(1, file, log)
	page := h.page(path)
	wantText(t, page, "The end of the log of operator-2", "and more")
	wantNoText(t, page, "first line", "<script>", "\x1b")
}

func TestPagesSayWhyFilesWithoutAPublicClaimHaveNoLinks(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	path := "/releases/" + h.end(h.open("hello", "1.0"), "hello.deb", coordinator.ResultDiffers).ID.String()
	for _, page := range []string{h.page(path), h.page(path + "/differences")} {
		wantText(t, page, "can be downloaded only if")
		wantNoText(t, page, "The build failed.")
	}
}
