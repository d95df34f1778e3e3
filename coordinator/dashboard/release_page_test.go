package dashboard_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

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
