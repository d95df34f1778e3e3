//go:build long

package dashboard_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/dashboard"
)

// contrast is the lowest ratio of a text's colour to the colour behind it.
const contrast = `(() => {
  const read = c => { const x = document.createElement('canvas').getContext('2d'); x.fillStyle = c; x.fillRect(0, 0, 1, 1); return x.getImageData(0, 0, 1, 1).data; };
  const known = {}, rgb = c => known[c] ??= read(c);
  const light = c => { const [r, g, b] = [...rgb(c)].slice(0, 3).map(v => { v /= 255; return v <= 0.03928 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4; }); return 0.2126 * r + 0.7152 * g + 0.0722 * b; };
  let low = [21, ''];
  for (const e of document.querySelectorAll('body *')) {
    if (![...e.childNodes].some(n => n.nodeType === 3 && n.data.trim()) || !e.getClientRects().length) continue;
    let at = e;
    while (at.parentElement && rgb(getComputedStyle(at).backgroundColor)[3] === 0) at = at.parentElement;
    const [a, b] = [light(getComputedStyle(e).color), light(getComputedStyle(at).backgroundColor)];
    const ratio = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
    if (ratio < low[0]) low = [ratio, e.tagName + '.' + e.className + ' ' + e.textContent.trim().slice(0, 40)];
  }
  return low[0] >= 4.5 ? 'enough' : low[0].toFixed(2) + ' at ' + low[1];
})()`

// axe returns the source of axe-core, which knows hundreds of rules for accessible pages.
func axe(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	out, err := exec.CommandContext(t.Context(), "npm", "install", "--prefix", dir, "--no-package-lock", "--no-audit", "--no-fund", "--ignore-scripts", "axe-core@4.14.1").CombinedOutput()
	if err != nil {
		t.Fatalf("installing axe-core with npm, of the package npm: %v\n%s", err, out)
	}
	source, err := os.ReadFile(filepath.Join(dir, "node_modules/axe-core/axe.min.js"))
	must(t, err)
	return string(source)
}

// check runs axe on the page and returns what it finds, a line for each element.
func (b *browser) check(axe string) string {
	b.t.Helper()
	b.do(chromedp.Evaluate[chromedp.Void](axe))
	const violations = `axe.run().then(r => r.violations.flatMap(v => v.nodes.map(n => v.id + ': ' + v.help + ': ' + n.html.slice(0, 200))).join('\n'))`
	return inBrowser(b, chromedp.Evaluate[string](violations, chromedp.EvalAwaitPromise))
}

func TestLongPagesAreReadableInABrowser(t *testing.T) {
	h := newHouse(t)
	b := build(t, "content", "hello_1.0_amd64.deb", "libhello-dev_1.0_amd64.deb", "hello-doc_1.0_all.deb")
	signed := h.signed("1.0", b, func(id attest.Digest) {
		h.vote(id, 3, build(t, "else", "hello_1.0_amd64.deb", "hello-doc_1.0_all.deb"))
	})
	h.complain(signed.ID, 3, decode[dashboard.Release](h, "/api/v1/releases/"+signed.ID.String()).Decision.Digest, b)
	waiting := h.open("age", "1.2.1")
	h.vote(waiting.ID, 0, b)
	h.report(waiting.ID, 1, attest.BuildFailed)
	h.report(waiting.ID, 2, attest.InfraError)
	split := h.open("a-source-with-quite-a-long-name-to-break-lines", "1:20261122.0+really20250101~rc1-1")
	for i := range rebuilders {
		h.vote(split.ID, i, build(t, fmt.Sprint(i%2), "split_1.0_amd64.deb"))
	}
	var files []string
	for i := range 500 {
		files = append(files, fmt.Sprintf("module<b>-%03d-with-a-name-that-goes-on-and-on-and-on_1.0_amd64.deb", i))
	}
	crowd := h.open("<i>many</i>&amp;'\"", "1.0<script>alert(1)</script>"+strings.Repeat("~long", 20))
	for i := range rebuilders {
		h.vote(crowd.ID, i, build(t, "same", files...))
	}
	h.decide()
	h.publish()
	h.sign()
	h.publish()
	h.catalogue()
	h.loosen()
	w, rules := startBrowser(t), axe(t)
	for name, path := range map[string]string{
		"home": "/", "list": "/releases", "none": "/releases?state=held", "search": "/search?q=hell", "package": "/packages/hello", "source": "/packages/a-source-with-quite-a-long-name-to-break-lines",
		"rebuilders": "/rebuilders", "rebuilder": "/rebuilders/rebuilder-4", "suite": "/suites/stable", "policy": "/policies/2", "asked": "/releases/" + signed.ID.String() + "?file=" + b.artifacts[0].SHA256.String(),
		"indexes": "/indexes", "signed": "/releases/" + signed.ID.String(), "waiting": "/releases/" + waiting.ID.String(),
		"crowd": "/releases/" + crowd.ID.String(), "differences": "/releases/" + split.ID.String() + "/differences",
		"conflict": "/releases/" + split.ID.String(), "log": "/log", "entry": "/log/1",
	} {
		for _, width := range []int{360, 1280} {
			for _, scheme := range []string{"light", "dark"} {
				where := fmt.Sprintf("%s-%d-%s", name, width, scheme)
				w.open(h.server.URL+path, width, 800, scheme)
				for _, p := range w.problems() {
					t.Errorf("%s: the console says %s", where, p)
				}
				if got := w.eval("document.documentElement.scrollWidth"); got != fmt.Sprint(width) {
					t.Errorf("%s: the page is %s pixels wide", where, got)
				}
				if got := w.eval(contrast); got != "enough" {
					t.Errorf("%s: contrast %s", where, got)
				}
				dark := w.eval("getComputedStyle(document.body).backgroundColor") == "rgb(20, 24, 23)"
				if dark != (scheme == "dark") {
					t.Errorf("%s: dark is %v", where, dark)
				}
				if width > 360 { // where tables are tables
					if found := w.check(rules); found != "" {
						t.Errorf("%s: axe finds\n%s", where, found)
					}
				}
				w.screenshot(where)
			}
		}
	}
	w.open(h.server.URL+"/releases/"+signed.ID.String(), 1280, 800, "light")
	outline := w.outline()
	for _, want := range []string{
		`heading "hello 1.0"`, `table "`, `columnheader "Rebuilder"`, `rowheader "rebuilder-4"`, `link ".asc"`, `main`, `navigation "Pages"`,
	} {
		if !strings.Contains(outline, want) {
			t.Errorf("a screen reader finds no %s in\n%s", want, outline)
		}
	}
	// The first key press reaches the link that skips the header, and it shows.
	w.do(chromedp.KeyEvent(kb.Tab))
	if got := w.eval("document.activeElement.textContent + ' ' + (document.activeElement.getBoundingClientRect().left >= 0)"); got != "Skip to the content true" {
		t.Errorf("first focus: %q", got)
	}
}
