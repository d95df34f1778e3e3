//go:build long

package dashboard_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// reach presses the tabulator until something with this text or label has the focus.
func (b *browser) reach(name string) {
	b.t.Helper()
	const farthest = 100
	for range farthest {
		b.do(chromedp.KeyEvent(kb.Tab))
		if b.eval("(document.activeElement.labels?.[0] ?? document.activeElement).textContent.trim()") == name {
			return
		}
	}
	b.t.Fatalf("no %q can be reached with the keyboard in\n%s", name, b.outline())
}

// enter presses Enter and waits for the page that it leads to.
func (b *browser) enter() {
	b.t.Helper()
	inBrowser(b, chromedp.WaitEvent(page.LoadEventFired, nil, chromedp.KeyEvent(kb.Enter)))
}

// search types or pastes a text into the search box, and searches.
func (b *browser) search(text string) {
	b.t.Helper()
	b.reach("Package, file, SHA-256, fingerprint or log entry")
	b.do(command(input.InsertText, input.InsertTextParams{Text: text}))
	b.enter()
}

// reads checks what a screen reader reads on the page, and that the page fits the window, on a
// desktop and on a phone.
func (b *browser) reads(step string, texts ...string) {
	b.t.Helper()
	for _, width := range []int{wide, narrow} {
		b.resize(width, "light")
		b.screenshot(fmt.Sprintf("%s-%d", step, width))
		var words []string
		for _, n := range b.nodes() {
			if n.role == "StaticText" {
				words = append(words, strings.Fields(n.name)...)
			}
		}
		said := strings.Join(words, " ")
		for _, text := range texts {
			if !strings.Contains(said, text) {
				b.t.Errorf("%s at %d pixels: nobody reads %q in\n%s", step, width, text, said)
			}
		}
		if got := b.eval("document.documentElement.scrollWidth <= innerWidth"); got != "true" {
			b.t.Errorf("%s: the page is wider than %d pixels", step, width)
		}
	}
	for _, p := range b.problems() {
		// A page that was left closes its stream, and logs have no icon.
		if !strings.Contains(p, `"canceled":true`) && !strings.Contains(p, "/favicon.ico") {
			b.t.Errorf("%s: the console says %s", step, p)
		}
	}
}

func TestLongAPackagerSeesWhatAPackageWaitsForAndWhyBuildsDiffer(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	server := h.live()
	differs := differing(t, h)
	h.decide()
	h.publish()
	h.explain(differs.ID)
	w := startBrowser(t)
	const source = "tool"
	n, b := h.open(source, "1.0"), build(t, "x", source+"_1.0_amd64.deb")
	h.vote(n.ID, 0, b)
	h.evaluate()
	w.open(server.URL)
	w.search(source)
	w.reads("packager-waits", "Waiting: 1 of 4 operators has answered, 3 must agree; waiting for operator-2, operator-3, operator-4 until "+n.Opening.Deadline.Time().Format("15:04"))

	// The page stays open.
	w.eval("window.first = true")
	h.vote(n.ID, 1, b)
	h.vote(n.ID, 2, b)
	h.decide()
	h.announce()
	w.await("document.querySelector('main').textContent.includes('Agreed:')")
	h.publish()
	h.sign()
	h.publish()
	h.announce()
	w.await("document.querySelector('main').textContent.includes('Signed:')")
	w.reads("packager-signed", "Signed: ", "The same files were built by operator-1, operator-2, operator-3.")
	if w.eval("window.first") != "true" {
		t.Error("the page was loaded again")
	}

	w.open(server.URL)
	w.search("hello")
	w.reads("packager-differs", "operator-4 differs")
	w.reach("Compare the builds and read their logs")
	w.enter()
	w.reads("packager-compares", "Version B", "what diffoscope says, run by operator-4", "and more")
	w.reach("Whole output")
	w.enter()
	w.reads("packager-diffoscope", "and more")
	w.open(server.URL + "/releases/" + differs.ID.String() + "/differences")
	w.reach("Log of operator-4")
	w.enter()
	w.reads("packager-log", "and more")
}

func TestLongAUserLearnsWhetherAFileIsTheAgreedOne(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	agreed, other := build(t, "agreed", "hello-doc_1.0_all.deb", "hello_1.0_amd64.deb"), build(t, "other", "hello_1.0_amd64.deb")
	h.signed("1.0", agreed, func(id attest.Digest) { h.vote(id, 3, other) })
	h.catalogue()
	sum, wrong := agreed.artifacts[1].SHA256.String(), other.artifacts[0].SHA256.String()
	w := startBrowser(t)
	for _, pasted := range []string{
		sum + "  /var/cache/apt/archives/hello_1.0_amd64.deb\n", sum[:40] + "\n" + sum[40:] + "  hello_1.0_amd64.deb",
		strings.ToUpper(sum), "SHA256 (hello_1.0_amd64.deb) = " + sum,
	} {
		w.open(h.server.URL)
		w.search(pasted)
		if got, want := w.eval("location.search"), "?file="+sum; got != want {
			t.Errorf("%q leads to %s, want %s", pasted, w.eval("location"), want)
		}
	}
	w.reads("user-agreed", "This is the agreed file: hello_1.0_amd64.deb with this SHA-256 is exactly what the rebuilders agreed on.",
		"reprosign verify hello_1.0_amd64.deb hello_1.0_amd64.evidence.json --trust trust.json", "gpg --verify hello_1.0_amd64.deb.sig hello_1.0_amd64.deb")
	w.reach("Check it yourself")
	w.do(chromedp.KeyEvent(kb.Enter))
	if top := w.eval("Math.round(document.querySelector('#check').getBoundingClientRect().top)"); len(top) > 2 {
		t.Errorf("the commands are at %s after their link was followed", top)
	}

	w.open(h.server.URL)
	w.search(wrong + " *hello_1.0_amd64.deb")
	w.reads("user-other", "This is not the agreed file: hello_1.0_amd64.deb with this SHA-256 was built only by operator-4.")

	w.open(h.server.URL)
	w.search(attest.SHA256([]byte("/usr/bin/hello")).String() + "  /usr/bin/hello")
	w.reads("user-unknown", "No file, release or statement here has this digest.", "reprosign installed --dashboard")
}

func TestLongAnOperatorSeesWhatTheOwnRebuilderDoes(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.signed("1.0", build(t, "agreed", "hello_1.0_amd64.deb"), nil)
	broken, split := h.open("broken", "2.0"), h.open("split", "2.1")
	for i := range threshold { // the fourth never answers
		h.report(broken.ID, i, attest.BuildFailed)
		h.vote(split.ID, i, build(t, fmt.Sprint(i), "split_2.1_amd64.deb"))
	}
	h.evaluate()
	h.publish()
	now, next := h.open("builds-now", "3.0"), h.open("builds-next", "4.0")
	for i, releases := range [][]attest.Digest{nil, nil, {now.ID}, nil} {
		testkit.Check(t, h.writer.NoteWork(t.Context(), h.world.Rebuilders[i].Name(), bus.Working{Agent: "a", Releases: releases}))
		if i < 2 {
			h.vote(now.ID, i, build(t, "3.0", "builds-now_3.0_amd64.deb"))
			h.vote(next.ID, i, build(t, "4.0", "builds-next_4.0_amd64.deb"))
		}
	}
	_, err := h.owner.Exec(t.Context(), "UPDATE reprosign.agents SET seen_at = now() - interval '3 hours' WHERE rebuilder = 'rebuilder-4'")
	testkit.Check(t, err)

	w := startBrowser(t)
	w.open(h.server.URL)
	w.reach("Rebuilders")
	w.enter()
	w.reads("operator-all", "rebuilder-3 builds 1 release now, and has 1 in its queue", "rebuilder-4 silent was last seen 3.0 h ago")
	w.reach("rebuilder-3")
	w.enter()
	w.reads("operator-own", "This rebuilder builds 1 release now, and has 1 in its queue.", "Releases that wait for this rebuilder", "building now builds-now", "queued builds-next",
		"Failed or different", "build failed broken", "different files split", "1 of 2 releases")
}
