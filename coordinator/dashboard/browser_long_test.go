//go:build long

package dashboard_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/accessibility"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// browserTimeout limits each browser action. It is long enough for a busy machine.
const browserTimeout = 3 * time.Minute

// browser is one tab of a headless Chromium.
type browser struct {
	t      testing.TB
	tab    context.Context //nolint:containedctx // chromedp names a tab by a context
	loaded chan struct{}   // signals that a page has loaded; capacity 1

	mu      sync.Mutex
	console []string // since the last call of open
}

// startBrowser starts a browser that ends with the test. chromedp turns its sandbox off only
// for root, for whom it would not start otherwise.
func startBrowser(t testing.TB) *browser {
	t.Helper()
	program, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatal("Chromium is missing; Debian and Ubuntu have it in the package chromium, and fonts in fonts-dejavu-core")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(program), chromedp.DisableGPU,
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true), chromedp.WSURLReadTimeout(browserTimeout))
	// The test's own context ends before the browser can be asked to close.
	allocator, remove := chromedp.NewExecAllocator(context.WithoutCancel(t.Context()), options...)
	t.Cleanup(remove)
	tab, closeTab := chromedp.NewContext(allocator)
	t.Cleanup(closeTab)
	b := &browser{t: t, tab: tab, loaded: make(chan struct{}, 1)}
	testkit.Check(t, chromedp.Listen(tab, b.handleEvent))
	b.resize(wide, "light")
	return b
}

// handleEvent records page loads, console output and failed requests of the tab.
func (b *browser) handleEvent(event any) {
	switch e := event.(type) {
	case *page.EventLoadEventFired:
		select {
		case b.loaded <- struct{}{}:
		default:
		}
	case *log.EventEntryAdded, *runtime.EventConsoleAPICalled, *runtime.EventExceptionThrown, *network.EventLoadingFailed:
		text, err := json.Marshal(e)
		if err != nil {
			text = fmt.Appendf(nil, "%+v", e)
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		b.console = append(b.console, string(text))
	}
}

// problems returns the console messages and failed requests since the last call of open.
func (b *browser) problems() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.console)
}

// inBrowser runs an action and returns its result.
func inBrowser[T any](b *browser, action chromedp.Action[T]) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.tab, browserTimeout)
	defer cancel()
	result, err := chromedp.Run(ctx, action)
	testkit.Check(b.t, err)
	return result
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	inBrowser(b, chromedp.Steps(steps...))
}

// command returns an action that sends a DevTools protocol command for which chromedp has
// no action.
func command[P any](c cdp.Command[P, cdp.Empty], params P) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, tab *chromedp.Target) error {
		_, err := cdp.Call(ctx, tab, c, params)
		return err
	})
}

// Widths of a phone and of a desktop, in pixels.
const (
	narrow = 360
	wide   = 1280
)

// resize sets the window's width and color scheme without reloading the page.
func (b *browser) resize(width int, scheme string) {
	b.t.Helper()
	const height = 800
	b.do(chromedp.EmulateViewport(int64(width), height), command(emulation.SetEmulatedMedia,
		emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{
			{Name: "prefers-color-scheme", Value: scheme},
			{Name: "prefers-reduced-motion", Value: "reduce"}, // so that colors can be measured at once
		}}))
}

// open loads a page.
func (b *browser) open(url string) {
	b.t.Helper()
	b.mu.Lock()
	b.console = nil
	b.mu.Unlock()
	b.do(chromedp.Navigate(url))
}

// awaitLoad returns when a page has been loaded since the last call.
func (b *browser) awaitLoad() {
	b.t.Helper()
	select {
	case <-b.loaded:
	case <-time.After(browserTimeout):
		b.t.Fatalf("no page is loaded after this one:\n%s", b.outline())
	}
}

// eval evaluates a JavaScript expression through DevTools, which the page's Content
// Security Policy does not restrict, and returns the result as a string.
func (b *browser) eval(expression string) string {
	b.t.Helper()
	return inBrowser(b, chromedp.Evaluate[string]("String("+expression+")"))
}

// await waits until an expression holds on the page. [chromedp.Poll] compiles its expression
// inside the page, which the page's policy forbids.
func (b *browser) await(expression string) {
	b.t.Helper()
	b.do(chromedp.Evaluate[chromedp.Void](`new Promise(done => {
		const look = () => { if (`+expression+`) { observer.disconnect(); done(); } };
		const observer = new MutationObserver(look);
		observer.observe(document, {subtree: true, childList: true, characterData: true, attributes: true});
		look();
	})`, chromedp.EvalAwaitPromise))
}

// screenshot saves an image of the page for manual review, if the environment variable
// SCREENSHOTS names a directory.
func (b *browser) screenshot(name string) {
	b.t.Helper()
	if dir := os.Getenv("SCREENSHOTS"); dir != "" {
		const png = 100 // any lower quality gives JPEG
		testkit.Check(b.t, os.WriteFile(filepath.Join(dir, name+".png"), inBrowser(b, chromedp.FullScreenshot(png)), 0o600))
	}
}

// node is a node of the accessibility tree, which screen readers use.
type node struct{ role, name string }

// nodes returns the nodes of the page's accessibility tree in reading order, without
// ignored nodes.
func (b *browser) nodes() []node {
	b.t.Helper()
	tree, err := chromedp.Call(b.tab, accessibility.GetFullAXTree, accessibility.GetFullAXTreeParams{})
	testkit.Check(b.t, err)
	byID := map[accessibility.NodeID]*accessibility.Node{}
	for _, n := range tree.Nodes {
		byID[n.NodeID] = n
	}
	word := func(v *accessibility.Value) (s string) {
		if v != nil && len(v.Value) > 0 {
			testkit.Check(b.t, json.Unmarshal(v.Value, &s))
		}
		return s
	}
	var out []node
	var read func(n *accessibility.Node)
	read = func(n *accessibility.Node) {
		if !n.Ignored {
			out = append(out, node{word(n.Role), word(n.Name)})
		}
		for _, id := range n.ChildIDs {
			if child := byID[id]; child != nil {
				read(child)
			}
		}
	}
	read(tree.Nodes[0])
	return out
}

// outline returns the role and name of each accessibility node, one per line.
func (b *browser) outline() string {
	b.t.Helper()
	var out strings.Builder
	for _, n := range b.nodes() {
		fmt.Fprintf(&out, "%s %q\n", n.role, n.name)
	}
	return out.String()
}
