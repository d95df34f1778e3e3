package dashboard_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// say has the i-th rebuilder make a statement with a log and an environment.
func (h *fixture) say(release attest.Digest, i int, log string, environment map[string]string, b built) {
	h.t.Helper()
	key := h.world.Rebuilders[i]
	r := attest.Rebuild{
		Release: release, Rebuilder: key.Name(), Outcome: attest.Built, Set: b.set, Isolation: attest.IsolationUID, Started: 1700000000, Finished: 1700000100,
		Log: attest.SHA256([]byte(log)), Environment: environment,
	}
	if b.set.IsZero() {
		r.Outcome, r.Source = attest.BuildFailed, attest.SHA256([]byte("source"))
	}
	e, err := r.Seal(key)
	testkit.Check(h.t, err)
	_, err = h.writer.Ingest(h.t.Context(), []coordinator.Incoming{{
		Statement: e.Digest(), Envelope: e, Rebuild: r, Operator: h.world.Policy.Rebuilders[i].Operator, Artifacts: b.artifacts, States: b.states,
	}})
	testkit.Check(h.t, err)
}

// bring has the i-th rebuilder bring a file that it was asked for.
func (h *fixture) bring(i int, f bus.BuildFile, text string) {
	h.t.Helper()
	f.File = bus.RepositoryFile{SHA256: attest.SHA256([]byte(text)), Size: int64(len(text))}
	wrong, err := h.writer.StoreBuildPiece(h.t.Context(), h.world.Rebuilders[i].Name(), bus.BuildPiece{File: f, Data: []byte(text)})
	testkit.Check(h.t, err)
	if wrong {
		h.t.Fatalf("%s does not have its digest", f.Name)
	}
}

// hostileText tries to leave the place where it is shown.
const hostileText = "<script>alert(1)</script></pre>\x1b[2J\nand more\n"

// differing is a signed release that one rebuilder built differently and one could not build,
// with the log of the latter and a comparison.
func differing(t testing.TB, h *fixture) coordinator.NewRelease {
	t.Helper()
	n := h.open("hello", "1.0")
	agreed, other := build(t, "agreed", "hello.deb", "same.deb"), build(t, "other", "hello.deb")
	other.artifacts, other.states = append(other.artifacts, agreed.artifacts[1]), append(other.states, agreed.states[1])
	var err error
	other.set, err = other.artifacts.SetDigest()
	testkit.Check(t, err)
	for i := range threshold {
		h.say(n.ID, i, "log", map[string]string{"kernel": "6.1", "gcc": "12"}, agreed)
	}
	h.say(n.ID, threshold, hostileText, map[string]string{"kernel": "6.12", "gcc": "12"}, other)
	return n
}

// explain brings the files that explain a release made by [differing].
func (h *fixture) explain(release attest.Digest) {
	h.t.Helper()
	last := h.world.Rebuilders[threshold].Name()
	log := bus.BuildFile{Release: release, Kind: bus.FileLog, Name: last, File: bus.RepositoryFile{SHA256: attest.SHA256([]byte(hostileText))}}
	version := func(content, builder string) coordinator.WantedFile {
		f := bus.RepositoryFile{SHA256: attest.SHA256([]byte("hello.deb" + content)), Size: int64(len("hello.deb" + content))}
		return coordinator.WantedFile{BuildFile: bus.BuildFile{Release: release, Kind: bus.FileOutput, Name: "hello.deb", File: f}, Builders: []string{builder}}
	}
	first, second := version("agreed", h.world.Rebuilders[0].Name()), version("other", last)
	testkit.Check(h.t, h.writer.WantFiles(h.t.Context(), coordinator.Explanation{
		Release: release, Statements: rebuilders, Logs: []coordinator.WantedFile{{BuildFile: log, Builders: []string{last}}},
		Pairs: []coordinator.WantedPair{{First: first, Second: second}},
	}, 1<<30, 1<<30))
	for _, i := range []int{0, threshold} {
		_, err := h.writer.WantedFrom(h.t.Context(), h.world.Rebuilders[i].Name(), []attest.Digest{release})
		testkit.Check(h.t, err)
	}
	h.bring(threshold, log, hostileText)
	h.bring(0, first.BuildFile, "hello.debagreed")
	h.bring(threshold, second.BuildFile, "hello.debother")
	c, err := h.writer.ClaimComparison(h.t.Context(), last, time.Minute)
	testkit.Check(h.t, err)
	result := bus.ComparisonResult{
		Release: release, Number: c.Number, Try: c.Try, Outcome: bus.Compared,
		Text: bus.RepositoryFile{SHA256: attest.SHA256([]byte(hostileText)), Size: int64(len(hostileText))},
	}
	testkit.Check(h.t, h.writer.FinishComparison(h.t.Context(), last, result))
	h.bring(threshold, result.TextFile(), hostileText)
}

func TestThePageSaysWhoBuiltWhatAndWhyBuildsDiffer(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := differing(t, h)
	at, last := "/releases/"+n.ID.String(), h.world.Rebuilders[threshold].Name()
	for _, path := range []string{at + "/differences", "/api/v1" + at + "/differences", at + "/logs/" + last, at + "/comparisons/1"} {
		if a := h.get(path); a.status != http.StatusNotFound {
			t.Errorf("%s under the embargo: status %d, want 404", path, a.status)
		}
	}
	h.decide()
	h.publish()
	wantText(t, h.page(at+"/differences"), "hello.deb", "Version A", "Version B") // before anything was brought
	h.explain(n.ID)

	page := h.page(at + "/differences")
	wantText(t, page, "why do builds differ?", "1 other file is the same", "what diffoscope says, run by operator-4", "<script>alert(1)</script>", "and more",
		`href="`+at+`/logs/`+last+`"`, `href="`+at+`/comparisons/1"`, "6.12", "3 facts without a difference")
	wantNoText(t, page, "<script>", "\x1b", "have only the digests")
	if kernel, same := strings.Index(page, ">kernel<"), strings.Index(page, "<details>"); kernel < 0 || kernel > same {
		t.Error("the kernels differ, and are not before the facts without a difference")
	}
	wantText(t, h.page(at), `href="`+at+`/differences"`)

	d := decode[dashboard.Differences](h, "/api/v1"+at+"/differences")
	if d.Schema != "reprosign.differences.v1" || len(d.Files) != 1 || len(d.Files[0].Versions) != 2 || d.Files[0].Versions[1].Rebuilders[0] != last || d.Alike != 1 {
		t.Errorf("JSON: %+v", d)
	}
}

func TestLogsAndComparisonsArePlainTextOfWhichAPartCanBeRead(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := differing(t, h)
	h.decide()
	h.publish()
	h.explain(n.ID)
	at, last := "/releases/"+n.ID.String(), h.world.Rebuilders[threshold].Name()
	for _, path := range []string{at + "/logs/" + last, at + "/comparisons/1"} {
		whole := h.get(path)
		if whole.status != http.StatusOK || whole.body != hostileText {
			t.Errorf("%s: status %d, %q", path, whole.status, whole.body)
		}
		if kind, sniff := whole.header.Get("Content-Type"), whole.header.Get("X-Content-Type-Options"); kind != "text/plain; charset=utf-8" || sniff != "nosniff" {
			t.Errorf("%s: type %q, sniffing %q", path, kind, sniff)
		}
		if part := h.get(path, "Range", "bytes=-9"); part.status != http.StatusPartialContent || part.body != "and more\n" {
			t.Errorf("the end of %s: status %d, %q", path, part.status, part.body)
		}
	}
	for _, path := range []string{at + "/logs/" + h.world.Rebuilders[0].Name(), at + "/logs/nobody", at + "/comparisons/2", at + "/comparisons/x", "/releases/x/differences"} {
		if a := h.get(path); a.status != http.StatusNotFound && a.status != http.StatusBadRequest {
			t.Errorf("%s: status %d, want 404", path, a.status)
		}
	}
}

// Texts that explain a [mismatch]. The comparison is diffoscope's.
const (
	buildInfo   = "Format: 1.0\n<script>alert(1)</script>\n"
	packageList = "gcc-12 12.2.0-14+deb12u1 amd64 debian\nlibc6<b> 2.36-9+deb12u13 amd64 security@20260131T120000Z\n"
	onlyBuildID = `--- /first/hello
+++ /second/hello
├── readelf --wide --notes {}
│ @@ -1,4 +1,4 @@
│  Displaying notes found in: .note.gnu.build-id
│    Owner                Data size 	Description
│ -  GNU                  0x00000014	NT_GNU_BUILD_ID (unique build ID bitstring)	    Build ID: 0c1f3a5e7b9d2c4e6f8a0b1c2d3e4f5a6b7c8d9e
│ +  GNU                  0x00000014	NT_GNU_BUILD_ID (unique build ID bitstring)	    Build ID: 9e8d7c6b5a4f3e2d1c0b8a6f4e2c9d7b5e3a1f0c
`
)

// mismatch is a release of two files. All rebuilders get one of them as it was published, and
// another version of the other.
type mismatch struct {
	coordinator.NewRelease

	file               string
	published, rebuilt attest.Digest
}

func (m mismatch) path() string { return "/releases/" + m.ID.String() }

func (m mismatch) download(sum attest.Digest) string {
	return fmt.Sprintf("%s/files/%v", m.path(), sum)
}

// publicClaim is the claim that some files are published.
func publicClaim(b built) *attest.Claim {
	claim := &attest.Claim{Files: &b.artifacts, Set: b.set}
	copy(claim.Salt[:], attest.PartialSalt)
	return claim
}

// with returns a build that has the files of another too.
func (b built) with(t testing.TB, more built) built {
	t.Helper()
	b.artifacts, b.states = append(b.artifacts, more.artifacts...), append(b.states, more.states...)
	var err error
	b.set, err = b.artifacts.SetDigest()
	testkit.Check(t, err)
	return b
}

// differsFromPublished opens a mismatch. It is not evaluated yet.
func (h *fixture) differsFromPublished(source, version string) mismatch {
	h.t.Helper()
	file := source + "_" + version + "_amd64.deb"
	same := build(h.t, "same", "z"+source+"-doc_"+version+"_all.deb")
	published, rebuilt := build(h.t, "published", file).with(h.t, same), build(h.t, "rebuilt", file).with(h.t, same)
	n := h.claim(source, version, publicClaim(published))
	h.publish() // The dashboard offers built files only for a request that is in the log.
	for i := range rebuilders {
		h.say(n.ID, i, "log", nil, rebuilt)
	}
	return mismatch{n, file, published.artifacts[0].SHA256, rebuilt.artifacts[0].SHA256}
}

// compareWithPublished has the first rebuilder upload all that explains a mismatch.
func (h *fixture) compareWithPublished(m mismatch) {
	h.t.Helper()
	name := h.world.Rebuilders[0].Name()
	wanted := func(kind, file, content string) coordinator.WantedFile {
		f := bus.BuildFile{Release: m.ID, Kind: kind, Name: file}
		if content != "" {
			f.File = bus.RepositoryFile{SHA256: attest.SHA256([]byte(content)), Size: int64(len(content))}
		}
		return coordinator.WantedFile{BuildFile: f, Builders: []string{name}}
	}
	log, info := wanted(bus.FileLog, name, "log"), wanted(bus.FileBuildInfo, name, "")
	rebuilt, published := wanted(bus.FileOutput, m.file, m.file+"rebuilt"), wanted(bus.FilePublished, m.file, m.file+"published")
	testkit.Check(h.t, h.writer.WantFiles(h.t.Context(), coordinator.Explanation{
		Release: m.ID, Statements: rebuilders, Packages: []byte(packageList),
		Logs: []coordinator.WantedFile{log, info}, Pairs: []coordinator.WantedPair{{First: rebuilt, Second: published}},
	}, 1<<30, 1<<30))
	_, err := h.writer.WantedFrom(h.t.Context(), name, []attest.Digest{m.ID})
	testkit.Check(h.t, err)
	h.bring(0, log.BuildFile, "log")
	h.bring(0, info.BuildFile, buildInfo)
	h.bring(0, rebuilt.BuildFile, m.file+"rebuilt")
	h.bring(0, published.BuildFile, m.file+"published")
	c, err := h.writer.ClaimComparison(h.t.Context(), name, time.Minute)
	testkit.Check(h.t, err)
	result := bus.ComparisonResult{
		Release: m.ID, Number: c.Number, Try: c.Try, Outcome: bus.Compared,
		Text: bus.RepositoryFile{SHA256: attest.SHA256([]byte(onlyBuildID)), Size: int64(len(onlyBuildID))},
	}
	testkit.Check(h.t, h.writer.FinishComparison(h.t.Context(), name, result))
	h.bring(0, result.TextFile(), onlyBuildID)
}

func (h *fixture) wantStatus(status int, paths ...string) {
	h.t.Helper()
	for _, path := range paths {
		if got := h.get(path).status; got != status {
			h.t.Errorf("%s: status %d, want %d", path, got, status)
		}
	}
}

func TestThePageOfAReleaseShowsHowItDiffersFromThePublishedFile(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	m := h.differsFromPublished("hello", "1.0")
	h.wantStatus(http.StatusNotFound, m.download(m.rebuilt), m.path()+"/environment")
	h.evaluate()
	h.compareWithPublished(m)

	page, info := h.page(m.path()), m.download(attest.SHA256([]byte(buildInfo)))
	wantText(t, page, "<b>Likely cause:</b> Only the build id differs", "NT_GNU_BUILD_ID", "<b>Next step:</b>", "not signed here")
	for _, link := range []string{m.download(m.published), m.download(m.rebuilt), info, m.path() + "/logs/rebuilder-1", m.path() + "/comparisons/1", m.path() + "/environment"} {
		wantText(t, page, `href="`+link+`"`)
		h.wantStatus(http.StatusOK, link)
	}
	wantNoText(t, page, "retry", "ask an operator", "data-pending")
	if warned, equal := strings.Count(page, `class="cell notice"`), strings.Count(page, `class="cell good"`); warned != 1 || equal != 1 {
		t.Errorf("%d files are shown to differ and %d to be equal, want one each", warned, equal)
	}
	if r := decode[dashboard.Release](h, "/api/v1"+m.path()); r.Differences == nil || r.Differences.Cause == "" || r.NextStep == "" {
		t.Errorf("JSON: %+v", r)
	}
	environment := h.page(m.path() + "/environment")
	wantText(t, environment, "2 packages", "gcc-12", "12.2.0-14+deb12u1", "security@20260131T120000Z")
	wantNoText(t, environment, "libc6<b>")
	if text := h.get(info); text.body != buildInfo || text.header.Get("Content-Type") != "text/plain; charset=utf-8" {
		t.Errorf(".buildinfo: %q, header %v", text.body, text.header)
	}
}

func TestUnsignedFilesAreOnlyDownloadedAndNotIfEmbargoedOrWithdrawn(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	m := h.differsFromPublished("hello", "1.0")
	h.evaluate()
	h.compareWithPublished(m)
	got := h.get(m.download(m.rebuilt))
	if got.body != m.file+"rebuilt" {
		t.Errorf("content %q", got.body)
	}
	for name, want := range map[string]string{
		"Content-Type": "application/octet-stream", "X-Content-Type-Options": "nosniff", "Content-Security-Policy": "; sandbox", "Cache-Control": "no-cache",
		"Content-Disposition": "attachment; filename=unsigned-" + m.rebuilt.Short() + "-" + m.file,
	} {
		if !strings.HasSuffix(got.header.Get(name), want) {
			t.Errorf("%s is %q, want %q", name, got.header.Get(name), want)
		}
	}
	if part := h.get(m.download(m.rebuilt), "Range", "bytes=-7"); part.status != http.StatusPartialContent || part.body != "rebuilt" {
		t.Errorf("its end: status %d, %q", part.status, part.body)
	}
	if parts := h.get(m.download(m.rebuilt), "Range", "bytes=0-0,2-2"); parts.body != got.body {
		t.Errorf("several ranges: %q, want the whole file", parts.body)
	}
	h.wantStatus(http.StatusNotFound, m.download(attest.SHA256(nil)))

	for _, another := range []bool{true, false} { // another attempt renews the embargo
		_, err := h.owner.Exec(t.Context(), `UPDATE reprosign.request_progress SET open = $1, wanted = $1`, another)
		testkit.Check(t, err)
		if another {
			h.wantStatus(http.StatusNotFound, m.download(m.rebuilt), m.download(m.published), m.download(attest.SHA256([]byte(buildInfo))), m.path()+"/environment")
		}
	}

	h.withdrawFile(m.published)
	h.wantStatus(http.StatusGone, m.download(m.published))
	h.wantStatus(http.StatusOK, m.download(m.rebuilt))
	wantNoText(t, h.page(m.path()), m.download(m.published))
	h.withdraw(m.NewRelease)
	h.wantStatus(http.StatusGone, m.download(m.rebuilt))
	wantNoText(t, h.page(m.path()), m.download(m.rebuilt))
}

func TestASignedPageSaysThatFilesEqualThePublishedOnesOnlyIfTheyWereClaimed(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	pages := map[string]string{}
	for source, want := range map[string]string{
		"one": "The rebuilt file equals the published one.", "all": "All 2 rebuilt files equal the published ones.",
		"some": "1 of the 2 rebuilt files equals the published one.", "blind": "The files that the publisher built equal the rebuilt ones.", "none": "",
	} {
		b := build(t, "x", source+".deb", "z"+source+".deb")
		first := build(t, "x", source+".deb")
		claim := map[string]*attest.Claim{"one": publicClaim(first), "all": publicClaim(b), "some": publicClaim(first), "blind": {Salt: attest.SHA256(nil), Set: b.set}}[source]
		if source == "one" {
			b = first
		}
		n := h.claim(source, "1.0", claim)
		for i := range threshold {
			h.vote(n.ID, i, b)
		}
		pages["/releases/"+n.ID.String()] = want
	}
	h.decide()
	h.publish()
	for path, want := range pages {
		page := h.page(path)
		wantText(t, page, want)
		if !strings.Contains(want, "published") {
			wantNoText(t, page, "the published")
		}
	}
}
