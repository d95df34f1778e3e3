//go:build long

package dashboard_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongAnOpenPageFollowsItsReleaseWithoutBeingLoadedAgain(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	server := h.live()
	n := h.open("hello", "1.0")
	h.evaluate()
	w := startBrowser(t)
	w.resize(narrow, "light")
	w.open(server.URL + "/releases/" + n.ID.String())
	w.eval("window.first = true")
	w.await("document.title.includes('Waiting')")
	w.eval("document.querySelector('#facts').scrollIntoView()")
	w.eval("document.querySelector('section[aria-labelledby=facts] a').focus()")

	b := build(t, "x", "hello_1.0_amd64.deb")
	h.vote(n.ID, 0, b)
	h.evaluate()
	w.await("document.querySelector('main').textContent.includes('reported a build')")
	for i := range threshold - 1 {
		h.vote(n.ID, i+1, b)
	}
	h.decide()
	h.publish()
	h.sign()
	h.publish()
	h.announce()
	w.await("document.title.includes('Signed') && document.querySelector('main .artifact')")
	if got := w.eval("[window.first, document.activeElement.textContent, document.querySelector('#news').textContent, scrollY > 0]"); got != "true,stable,"+w.eval("document.title")+",true" {
		t.Errorf("first load, focus, news, scrolled: %s", got)
	}
	for _, p := range w.problems() {
		if !strings.Contains(p, `"canceled":true`) { // the page closed its stream
			t.Errorf("the console says %s", p)
		}
	}
	if page := sendRequest(t, server, "GET", "/releases/"+n.ID.String()).body; strings.Contains(page, "<script") || strings.Contains(page, "http-equiv") {
		t.Error("the page of a signed release is still followed")
	}
}

func TestLongAListThatGrowsKeepsWhatSomebodyTypes(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	server := h.live()
	h.open("first", "1.0")
	w := startBrowser(t)
	w.open(server.URL + "/releases")
	w.await("document.querySelector('th a')")
	w.eval("document.querySelector('input[name=source]').focus()")
	w.do(chromedp.KeyEvent("typed"))
	w.eval("(window.row = document.querySelector('th a').closest('tr'), 0)")
	for i := range 3 {
		h.open(fmt.Sprintf("later-%d", i), "1.0")
		h.announce()
		w.await(fmt.Sprintf("document.querySelector('main').textContent.includes('later-%d')", i))
	}
	const state = "[document.activeElement.name, document.activeElement.value, window.row.isConnected, window.row.querySelector('a').textContent, document.querySelectorAll('tbody tr').length]"
	if got := w.eval(state); got != "source,typed,true,first,4" {
		t.Errorf("focus, its text, the first row and the number of rows: %s", got)
	}
}

func TestLongPagesRefreshThemselvesWithoutScripts(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	server := h.live()
	n := h.open("hello", "1.0")
	w := startBrowser(t)
	w.do(command(emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: true}))
	w.open(server.URL + "/releases/" + n.ID.String())
	if outline := w.outline(); !strings.Contains(outline, "Waiting:") {
		t.Fatalf("before: %s", outline)
	}
	b := build(t, "x", "hello_1.0_amd64.deb")
	for i := range threshold {
		h.vote(n.ID, i, b)
	}
	h.decide()
	h.publish()
	h.sign()
	h.publish()
	for !strings.Contains(w.outline(), "Signed:") {
		w.skipTime()
		w.awaitLoad()
	}
}

// skipTime lets the time pass after which a page without scripts is loaded again.
func (b *browser) skipTime() {
	b.t.Helper()
	const milliseconds = 21_000
	_, err := chromedp.Call(b.tab, emulation.SetVirtualTimePolicy,
		emulation.SetVirtualTimePolicyParams{Policy: emulation.VirtualTimePolicyPauseIfNetworkFetchesPending, Budget: new(float64(milliseconds))})
	testkit.Check(b.t, err)
}
