//go:build long

package dashboard_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/repo/indexhealth"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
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
	out, err := exec.CommandContext(t.Context(), "npm", "install", "--prefix", dir, "--prefer-offline", "--no-package-lock", "--no-audit", "--no-fund", "--ignore-scripts", "axe-core@4.14.1").CombinedOutput()
	if err != nil {
		t.Fatalf("installing axe-core with npm, of the package npm: %v\n%s", err, out)
	}
	source, err := os.ReadFile(filepath.Join(dir, "node_modules/axe-core/axe.min.js"))
	testkit.Check(t, err)
	return string(source)
}

// layoutFaults lists what makes a page hard to read at its present width.
const layoutFaults = `(() => {
  const faults = [], lines = rects => new Set([...rects].map(r => Math.round(r.bottom))).size;
  const name = e => e.tagName + '.' + e.className + ' ' + e.textContent.trim().slice(0, 40);
  if (document.documentElement.scrollWidth !== innerWidth) faults.push('the page is ' + document.documentElement.scrollWidth + ' pixels wide');
  for (const e of document.querySelectorAll('table')) {
    if (e.scrollWidth > e.parentElement.clientWidth) faults.push('cut off: ' + name(e));
  }
  if (lines([...document.querySelectorAll('header nav a')].map(a => a.getBoundingClientRect())) > 1) faults.push('the links of the header take two lines');
  const range = document.createRange();
  for (const texts = document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT); texts.nextNode();) {
    const text = texts.currentNode, at = text.data.indexOf('` + longVersion + `');
    if (at < 0 || text.parentElement.closest('pre, .unseen')) continue;
    range.setStart(text, at);
    range.setEnd(text, at + '` + longVersion + `'.length);
    if (lines(range.getClientRects()) > 1) faults.push('a version is broken in ' + name(text.parentElement));
  }
  for (const e of document.querySelectorAll('.reason')) {
    const most = innerWidth > 1000 && e.closest('.release') ? 1 : 2;
    if (Math.round(e.offsetHeight / parseFloat(getComputedStyle(e).lineHeight)) > most) faults.push('a reason is too long: ' + name(e));
  }
  for (const e of document.querySelectorAll('.cell')) {
    const [red, green] = getComputedStyle(e).backgroundColor.match(/\d+/g).map(Number);
    if (e.textContent.endsWith('same') && red >= green) faults.push('an equal file has the colour of a warning: ' + name(e));
  }
  const filters = document.querySelector('#filters'), results = document.querySelector('.listing .list');
  if (filters && results && innerWidth < 700 && filters.offsetTop < results.offsetTop) faults.push('the filters come before the results');
  return faults.join('\n');
})()`

// longVersion is as long as the longer versions in Debian, and has every character at which a line could end.
const longVersion = "1:128.14.0esr-1~deb12u1+b2"

// violations runs rules of axe on the page and returns what it finds, a line for each element.
func (b *browser) violations(options string) string {
	b.t.Helper()
	const lines = `.then(r => r.violations.flatMap(v => v.nodes.map(n => v.id + ': ' + v.help + ': ' + n.html.slice(0, 200))).join('\n'))`
	return inBrowser(b, chromedp.Evaluate[string]("axe.run({resultTypes: ['violations'], "+options+"})"+lines, chromedp.EvalAwaitPromise))
}

// inspect checks a page in both widths and both colour schemes. It is loaded once.
func (b *browser) inspect(name, url, axe string) {
	b.t.Helper()
	b.open(url)
	b.do(chromedp.Evaluate[chromedp.Void](axe))
	// The contrast is measured below, in a tenth of the time. Only one other rule is about colours.
	rules := map[string]string{"light": "rules: {'color-contrast': {enabled: false}}", "dark": "runOnly: ['link-in-text-block']"}
	for _, look := range []struct {
		width  int
		scheme string
	}{{wide, "light"}, {wide, "dark"}, {narrow, "dark"}, {narrow, "light"}} {
		where := fmt.Sprintf("%s-%d-%s", name, look.width, look.scheme)
		b.resize(look.width, look.scheme)
		if faults := b.eval(layoutFaults); faults != "" {
			b.t.Errorf("%s: %s", where, faults)
		}
		if got := b.eval(contrast); got != "enough" {
			b.t.Errorf("%s: contrast %s", where, got)
		}
		if dark := b.eval("getComputedStyle(document.body).backgroundColor") == "rgb(20, 24, 23)"; dark != (look.scheme == "dark") {
			b.t.Errorf("%s: dark is %v", where, dark)
		}
		if look.width == wide { // where tables are tables
			if found := b.violations(rules[look.scheme]); found != "" {
				b.t.Errorf("%s: axe finds\n%s", where, found)
			}
		}
		b.screenshot(where)
	}
	for _, p := range b.problems() {
		b.t.Errorf("%s: the console says %s", name, p)
	}
}

// finds checks that a screen reader finds some elements on a page.
func (b *browser) finds(url string, elements ...string) {
	b.t.Helper()
	b.resize(wide, "light")
	b.open(url)
	outline := b.outline()
	for _, want := range elements {
		if !strings.Contains(outline, want) {
			b.t.Errorf("a screen reader finds no %s in\n%s", want, outline)
		}
	}
}

func TestLongPagesAreReadableInABrowser(t *testing.T) {
	t.Parallel()
	h := newApprovingFixture(t, func(p *policy.Policy) { p.Insecure = true })
	b := build(t, "content", "hello_1.0_amd64.deb", "libhello-dev_1.0_amd64.deb", "hello-doc_1.0_all.deb")
	signed := h.signed(longVersion, b, func(id attest.Digest) {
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
	published := h.differsFromPublished("firefox-esr", longVersion)
	dissent := differing(t, h)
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
	h.explain(dissent.ID)
	h.compareWithPublished(published)
	h.catalogue()
	image := h.signApproval(h.approvedFile("debian-live-13.1.0-amd64-gnome.iso", "monthly image"))
	hostile := h.approvedTag("release/"+strings.Repeat("v1", 50), markup+"\n\t"+strings.Repeat("W", 300)+"\nשלום")
	hostile.Approval.Reason = markup + strings.Repeat("W", 200)
	tag := h.signApproval(hostile)
	h.withdrawFile(h.signApproval(h.approvedFile("fix_1.0_amd64.deb", "cannot wait")).Approval.SHA256)
	h.decideApproval(h.approvedTag("v1.3", "release"))
	h.loosen()
	w, rules := startBrowser(t), axe(t)
	for name, path := range map[string]string{
		"home": "/", "list": "/releases", "none": "/releases?state=held", "search": "/search?q=hell", "package": "/packages/hello", "source": "/packages/a-source-with-quite-a-long-name-to-break-lines",
		"rebuilders": "/rebuilders", "rebuilder": "/rebuilders/rebuilder-4", "suite": "/suites/stable", "policy": "/policies/2", "asked": "/releases/" + signed.ID.String() + "?file=" + b.artifacts[0].SHA256.String(),
		"indexes": "/indexes", "signed": "/releases/" + signed.ID.String(), "waiting": "/releases/" + waiting.ID.String(),
		"crowd": "/releases/" + crowd.ID.String(), "conflict": "/releases/" + split.ID.String(), "differences": "/releases/" + dissent.ID.String() + "/differences",
		"published": published.path(), "environment": published.path() + "/environment", "log": "/log", "entry": "/log/1",
		"approvals": "/approvals", "image": image.path(), "tag": tag.path(),
	} {
		w.inspect(name, h.server.URL+path, rules)
	}
	w.finds(h.server.URL+"/releases/"+dissent.ID.String()+"/differences", `heading "Files that differ"`, `rowheader "kernel"`, `link "Whole output"`, `columnheader "Build log"`)
	w.finds(h.server.URL+"/releases/"+signed.ID.String(),
		`heading "hello `+longVersion+`"`, `table "`, `columnheader "Rebuilder"`, `rowheader "operator-4"`, `link ".asc"`, `main`, `navigation "Pages"`)
	// The first key press reaches the link that skips the header, and it shows.
	w.do(chromedp.KeyEvent(kb.Tab))
	if got := w.eval("document.activeElement.textContent + ' ' + (document.activeElement.getBoundingClientRect().left >= 0)"); got != "Skip to the content true" {
		t.Errorf("first focus: %q", got)
	}
}

func TestLongAVendorsPagesAreReadableInABrowser(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.release("1.4")
	h.offer(attest.Digest{}, "1.4", h.buildOf("1.4").artifacts[0].SHA256)
	h.tampered("1.5")
	h.open("world", "1.0")
	h.catalogue()
	repository := indexhealth.Repository{Suite: evidencetest.Suite, Index: evidencetest.IndexName}
	now := time.Now()
	testkit.Check(t, h.writer.PublishFindings(t.Context(), []health.Finding{
		indexhealth.OfExpiry(repository, attest.At(now)-9000, attest.At(now)-1000, now),
		indexhealth.OfWithdrawnPackages(repository, []indexhealth.ListedPackage{{Name: "tools", Version: "2.0", File: "tools_2.0_all.deb"}}, nil, ""),
	}))
	w, rules := startBrowser(t), axe(t)
	for name, path := range map[string]string{"home": "/", "suite": "/suites/stable", "package": "/packages/hello", "indexes": "/indexes"} {
		w.inspect("vendor-"+name, h.server.URL+path, rules)
	}
}
