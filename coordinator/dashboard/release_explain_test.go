package dashboard_test

import (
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
