//go:build bench

package dashboard_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// TestBenchPages asks for pages at a steady rate, as many users do, and prints how long the
// answers took. BENCH_RELEASES is how many releases there are, a million if it is not set.
func TestBenchPages(t *testing.T) {
	n := 1_000_000
	if text := os.Getenv("BENCH_RELEASES"); text != "" {
		var err error
		n, err = strconv.Atoi(text)
		testkit.Check(t, err)
	}
	h := newLargeFixture(t)
	h.publish()
	h.fill(n)
	var asked []attest.Digest
	for i := range rate * (warmUp + measured) {
		asked = append(asked, releaseID(nth(i, n)))
	}
	h.formStatements(asked)
	t.Logf("| Page | Median (ms) | 99 of 100 (ms) |")
	for _, page := range measuredPages {
		median, slow := h.load(func(i int) string { return aboutRelease(page, nth(i, n), n) })
		t.Logf("| `%s` | %.1f | %.1f |", page, median, slow)
	}
	h.serveWhileChanging()
	for _, page := range overviewPages {
		median, slow := h.load(func(i int) string { return aboutRelease(page, nth(i, n), n) })
		t.Logf("| `%s`, while the database changes | %.1f | %.1f |", page, median, slow)
	}
}

// overviewPages show numbers about the newest releases, which are read again after each change.
var overviewPages = []string{"/", "/rebuilders", "/rebuilders/REBUILDER", "/suites/stable"}

// serveWhileChanging replaces the dashboard by one that is told of changes all the time.
func (h *fixture) serveWhileChanging() {
	changes := make(chan struct{})
	close(changes)
	board, err := dashboard.New(dashboard.Config{Reader: h.reader, Changes: changes})
	testkit.Check(h.t, err)
	var running sync.WaitGroup
	running.Go(func() { board.Run(h.t.Context()) })
	h.t.Cleanup(running.Wait)
	h.server = httptest.NewServer(board.Handler())
	h.t.Cleanup(h.server.Close)
}

// measuredPages have words in capitals, which differ from one request to the next.
var measuredPages = []string{
	"/",
	"/releases",
	"/releases?state=conflict", // all are replaced
	"/releases?state=conflict&tries=all",
	"/releases?suite=stable&result=equal",
	"/releases?suite=testing&result=differs",
	"/releases?suite=stable&published=reproduced",
	"/releases?suite=stable&published=refused",
	"/releases?suite=testing&architecture=arm64",
	"/releases?source=NAME",
	"/releases?version=VERSION",
	"/releases?rebuilder=REBUILDER&state=conflict",
	"/releases?rebuilder=REBUILDER&source=NAME",
	"/releases?rebuilder=REBUILDER&version=VERSION",
	"/releases?rebuilder=REBUILDER&state=conflict&architecture=arm64", // there is none
	"/releases?rebuilder=arm&architecture=amd64",                      // nor of these
	"/releases?until=DAY",
	"/releases?before=TIME.RELEASE",
	"/releases/RELEASE",
	"/packages/NAME",
	"/search?q=NAME",
	"/search?q=NAME-unknown",
	"/search?q=DIGEST",
	"/search?q=NAME%3DVERSION",
	"/search?q=SHORT",
	"/search?q=pkg:deb/debian/NAME",
	"/rebuilders",
	"/rebuilders/REBUILDER",
	"/suites/stable",
	"/policies/1",
	"/log",
	"/log/ENTRY",
	"/feeds/suites/stable.atom",
	"/feeds/packages/NAME.atom",
	"/feeds/rebuilders/REBUILDER.atom",
	"/api/v1/releases?votes=true",
	"/api/v1/releases/RELEASE",
	"/api/v1/packages",
	"/api/v1/packages/NAME/badge.svg",
	"/api/v1/packages/binary?name=NAME",
	"/api/v0/pkgs/list?name=NAME",
}

// nth returns which of n releases request i is about. It is a signed one.
func nth(i, n int) int {
	g := max(50, min(1+i*7919%n, n-1000))
	if g%50 == 1 || g%50 == 2 {
		g -= g % 50
	}
	return g
}

func releaseID(g int) attest.Digest { return attest.SHA256(fmt.Append(nil, "release ", g)) }

// aboutRelease completes a page with what fill has written about release g of n.
func aboutRelease(page string, g, n int) string {
	opened := time.Now().Add(time.Duration(g-n) * 30 * time.Second)
	return strings.NewReplacer(
		"NAME", fmt.Sprint("package-", g%sources), "VERSION", fmt.Sprint("1.", g/sources), "REBUILDER", fmt.Sprint("rebuilder-", 1+g%7),
		"RELEASE", releaseID(g).String(), "DIGEST", attest.SHA256(fmt.Append(nil, "file ", g)).String(),
		"SHORT", releaseID(g).Short(), "DAY", opened.Format(time.DateOnly), "TIME", fmt.Sprint(opened.Unix()), "ENTRY", fmt.Sprint(1024+g),
	).Replace(page)
}

const (
	rate             = 50    // requests per second
	warmUp, measured = 3, 10 // seconds
)

// load asks for a page 50 times a second, without waiting for answers, and returns the median
// and the 99th percentile of the times in milliseconds. The first seconds do not count: then the
// database plans its queries, once for each connection.
func (h *fixture) load(path func(int) string) (median, slow float64) {
	h.t.Helper()
	h.ask(path, warmUp)
	return h.ask(func(i int) string { return path(i + rate*warmUp) }, measured)
}

func (h *fixture) ask(path func(int) string, seconds int) (median, slow float64) {
	h.t.Helper()
	times := make([]time.Duration, rate*seconds)
	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	defer client.CloseIdleConnections()
	var asked sync.WaitGroup
	clock := time.NewTicker(time.Second / rate)
	defer clock.Stop()
	for i := range times {
		started := <-clock.C
		asked.Go(func() {
			r, err := http.NewRequestWithContext(context.WithoutCancel(h.t.Context()), http.MethodGet, h.server.URL+path(i), nil)
			if err != nil {
				h.t.Error(err)
				return
			}
			a, err := client.Do(r)
			if err != nil {
				h.t.Error(err)
				return
			}
			defer func() { _ = a.Body.Close() }()
			if _, err := io.Copy(io.Discard, a.Body); err != nil || a.StatusCode >= http.StatusBadRequest {
				h.t.Errorf("%s: status %d, %v", path(i), a.StatusCode, err)
			}
			times[i] = time.Since(started)
		})
	}
	asked.Wait()
	slices.Sort(times)
	ms := func(d time.Duration) float64 { return d.Seconds() * 1000 }
	return ms(times[len(times)/2]), ms(times[len(times)*99/100])
}
