//go:build long

package main

import (
	"context"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongTheSite(t *testing.T) {
	programs, site := t.TempDir(), t.TempDir()
	harness.BuildPrograms(t, programs)
	harness.Succeed(t, "", nil, testkit.Path(".ci/site"), programs, site)

	t.Run("finds everyday words without a server", func(t *testing.T) { checkSearch(t, site) })
	t.Run("fits a phone and asks no other host", func(t *testing.T) { checkPages(t, site) })
	t.Run("has a dark mode", func(t *testing.T) { checkDarkMode(t, site) })
	t.Run("highlights a block with a label", func(t *testing.T) { checkHighlighting(t, site) })
	t.Run("has the commands and their flags", func(t *testing.T) { checkCommands(t, programs, site) })
}

func checkSearch(t *testing.T, site string) {
	b := startBrowser(t)
	b.do(chromedp.Navigate("file://" + site + "/index.html?search=reprosign"))
	evaluate[bool](b, `new Promise(function look(done) {
		document.querySelector('#mdbook-searchresults a') ? done(true) : requestAnimationFrame(() => look(done));
	})`)
	for query, page := range map[string]string{
		"backup":              "operate/backup.html",
		"expired":             "operate/runbook.html",
		"github actions":      "guides/ci.html",
		"install":             "start/install.html",
		"mirror":              "guides/mirrors.html",
		"restore":             "operate/backup.html",
		"revoke":              "operate/signing-key.html",
		"rollback":            "guides/repositories.html",
		"rotate":              "operate/signing-key.html",
		"rpm":                 "guides/rpm.html",
		"show current policy": "operate/keys-and-policy.html",
		"stolen":              "operate/stolen-key.html",
		"undo release":        "guides/repositories.html",
		"upgrade":             "operate/upgrade.html",
		"vault":               "operate/key-services.html",
		"verify":              "start/verify.html",
	} {
		first := evaluate[[]string](b, `{
			const field = document.getElementById('mdbook-searchbar');
			field.value = '`+query+`';
			field.dispatchEvent(new KeyboardEvent('keyup'));
			[...document.querySelectorAll('#mdbook-searchresults a')].slice(0, 3).map(a => a.getAttribute('href'));
		}`)
		if !slices.ContainsFunc(first, func(link string) bool { return strings.HasPrefix(link, page) }) {
			t.Errorf("%q: %s is not among the first results, %q", query, page, first)
		}
	}
}

// showPage puts the text of another page into the open page, and waits for its pictures. All pages
// have the same frame, and this is many times faster than loading the frame again for each of them.
const showPage = `async function showPage(url) {
	const page = new DOMParser().parseFromString(await (await fetch(url)).text(), 'text/html');
	history.replaceState(null, '', url);
	const main = document.querySelector('main');
	main.replaceChildren(document.createRange().createContextualFragment(page.querySelector('main').innerHTML));
	main.querySelectorAll('code').forEach(code => code.classList.add('hljs')); // as mdBook's script does
	await Promise.all([...main.querySelectorAll('img')].map(image => image.decode()));
}`

// checkPages shows every page. A forge serves the site below a path, so the server does too.
func checkPages(t *testing.T, site string) {
	server := httptest.NewServer(http.StripPrefix("/manual", http.FileServer(http.Dir(site))))
	defer server.Close()
	root := server.URL + "/manual/"
	b := startBrowser(t)
	const phoneWidth, phoneHeight = 360, 740
	b.do(chromedp.EmulateViewport(phoneWidth, phoneHeight))
	b.do(chromedp.Navigate(root))
	b.do(chromedp.Evaluate[chromedp.Void](showPage))
	testkit.Check(t, fs.WalkDir(os.DirFS(site), ".", func(page string, _ fs.DirEntry, err error) error {
		// toc.html is the navigation for browsers without scripts.
		if err != nil || filepath.Ext(page) != ".html" || page == "toc.html" {
			return err
		}
		b.do(chromedp.Evaluate[chromedp.Void](`showPage("`+root+page+`")`, chromedp.EvalAwaitPromise))
		// A wide table or block of code scrolls inside its own box.
		if evaluate[bool](b, `[...document.querySelectorAll('html, #mdbook-content')].some(e => e.scrollWidth > e.clientWidth)`) {
			t.Errorf("%s scrolls sideways", page)
		}
		return nil
	}))
	requested := b.requestedURLs()
	if !slices.Contains(requested, root+"operate/runbook.html") {
		t.Errorf("the runbook is not among the %d requests", len(requested))
	}
	for _, url := range requested {
		if !strings.HasPrefix(url, root) && !strings.HasPrefix(url, "data:") {
			t.Errorf("a page loads %s", url)
		}
	}
}

func checkDarkMode(t *testing.T, site string) {
	b := startBrowser(t)
	for _, scheme := range []string{"light", "dark"} {
		features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}
		_, err := chromedp.Call(b.tab, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features})
		testkit.Check(t, err)
		b.do(chromedp.Navigate("file://" + site + "/index.html"))
		if got := evaluate[string](b, `getComputedStyle(document.documentElement).colorScheme`); got != scheme {
			t.Errorf("the page is %s in a browser that prefers %s", got, scheme)
		}
	}
}

// The guides label a block with the machine that runs it, and begin it with a comment.
func checkHighlighting(t *testing.T, site string) {
	b := startBrowser(t)
	b.do(chromedp.Navigate("file://" + site + "/start/adopt.html"))
	if !evaluate[bool](b, `[...document.querySelectorAll('.hljs-comment')].some(e => e.textContent.startsWith('# On '))`) {
		t.Error("no comment that names a machine is highlighted")
	}
}

// checkCommands compares the reference with the shell's completion, which does not use the manual page.
func checkCommands(t *testing.T, programs, site string) {
	page := string(testkit.Must(os.ReadFile(filepath.Join(site, "reference/commands/reprosign.html"))))
	complete := func(words ...string) []string {
		out := harness.Succeed(t, "", nil, filepath.Join(programs, "reprosign"), append([]string{"__complete"}, words...)...)
		var names []string
		for line := range strings.Lines(out) {
			if name, _, described := strings.Cut(line, "\t"); described && name != "help" && name != "completion" {
				names = append(names, name)
			}
		}
		return names
	}
	globalFlags := complete("--")
	commands := complete("")
	if len(commands) == 0 {
		t.Fatal("the shell completes no command")
	}
	// policy edit stands for the subcommands, because it has the most flags.
	for _, command := range append(commands, "policy edit") {
		words := strings.Fields(command)
		_, section, found := strings.Cut(page, `<h2 id="reprosign-`+strings.Join(words, "-")+`">`)
		if !found {
			t.Errorf("no section for %s", command)
			continue
		}
		section, _, _ = strings.Cut(section, "<h2")
		for _, flag := range complete(append(words, "--")...) {
			if !slices.Contains(globalFlags, flag) && !strings.Contains(section, flag) {
				t.Errorf("the section for %s lacks %s", command, flag)
			}
		}
	}
}

// browserTimeout ends a step of the browser that hangs, also on a busy machine.
const browserTimeout = 3 * time.Minute

// browser is one tab of a headless Chromium.
type browser struct {
	t   *testing.T
	tab context.Context //nolint:containedctx // chromedp names a tab by a context

	mu        sync.Mutex
	requested []string
}

// startBrowser starts a browser that ends with the test. It resolves no host name, so a page that
// names another host fails the test without reaching that host.
func startBrowser(t *testing.T) *browser {
	t.Helper()
	program, err := exec.LookPath("chromium")
	testkit.Check(t, err)
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(program), chromedp.DisableGPU,
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"), chromedp.Flag("no-proxy-server", true),
		chromedp.WSURLReadTimeout(browserTimeout))
	// The test's own context ends before the browser can be asked to close.
	allocator, remove := chromedp.NewExecAllocator(context.WithoutCancel(t.Context()), options...)
	t.Cleanup(remove)
	tab, closeTab := chromedp.NewContext(allocator)
	t.Cleanup(closeTab)
	b := &browser{t: t, tab: tab}
	testkit.Check(t, chromedp.Listen(tab, b.noteRequest))
	return b
}

func (b *browser) noteRequest(event any) {
	if e, ok := event.(*network.EventRequestWillBeSent); ok {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.requested = append(b.requested, e.Request.URL)
	}
}

func (b *browser) requestedURLs() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.requested)
}

func (b *browser) do(action chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	inBrowser(b, action)
}

// evaluate returns the value of a script. If the value is a promise, evaluate waits for it.
func evaluate[T any](b *browser, script string) T {
	b.t.Helper()
	return inBrowser(b, chromedp.Evaluate[T](script, chromedp.EvalAwaitPromise))
}

func inBrowser[T any](b *browser, action chromedp.Action[T]) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.tab, browserTimeout)
	defer cancel()
	result, err := chromedp.Run(ctx, action)
	testkit.Check(b.t, err)
	return result
}
