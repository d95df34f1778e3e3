package dashboard_test

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// lines reads an export.
func lines(t testing.TB, body string) []dashboard.Package {
	t.Helper()
	var all []dashboard.Package
	for line := range strings.Lines(body) {
		var p dashboard.Package
		testkit.Check(t, json.Unmarshal([]byte(line), &p))
		all = append(all, p)
	}
	return all
}

func TestTheExportHasEveryPackageOfASuite(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	if a := h.get("/api/v1/export"); a.status != 200 || a.body != "" {
		t.Errorf("without packages: status %d, %q", a.status, a.body)
	}
	h.signed("1.0", build(t, "x", "hello_1.0_amd64.deb", "hello-doc_1.0_all.deb"), nil)
	h.differing("world")
	h.catalogue()
	want := decode[dashboard.Packages](h, "/api/v1/packages").Packages
	a := h.get("/api/v1/export?suite=stable")
	if diff := cmp.Diff(want, lines(t, a.body)); diff != "" || len(want) != 3 {
		t.Errorf("%d packages (-listed +exported):\n%s", len(want), diff)
	}
	packed := h.get("/api/v1/export?suite=stable", "Accept-Encoding", "gzip")
	unpacked, err := gzip.NewReader(strings.NewReader(packed.body))
	testkit.Check(t, err)
	text, err := io.ReadAll(unpacked)
	testkit.Check(t, err)
	if string(text) != a.body || packed.header.Get("Vary") != "Accept-Encoding" {
		t.Errorf("compressed: %q", text)
	}
	if a := h.get("/api/v1/export?suite=other"); a.status != 200 || a.body != "" {
		t.Errorf("another suite: status %d, %q", a.status, a.body)
	}
	if a := h.get("/api/v1/export?site=stable"); a.status != 400 {
		t.Errorf("unknown parameter: status %d", a.status)
	}
	if a := sendRequest(t, h.server, http.MethodHead, "/api/v1/export"); a.status != 200 || a.body != "" || a.header.Get("ETag") == "" {
		t.Errorf("HEAD: status %d, header %v", a.status, a.header)
	}
}

// counting counts the lists of packages that are read, and can fail behind the first part.
type counting struct {
	*store.Reader
	lists int
	fails error
}

func (c *counting) Packages(ctx context.Context, f coordinator.PackageFilter, limit int) ([]coordinator.PackageView, error) {
	c.lists++
	if c.fails != nil && f.After.Name != "" {
		return nil, c.fails
	}
	return c.Reader.Packages(ctx, f, limit)
}

func TestAnUnchangedExportIsNotReadAgain(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	reader := &counting{Reader: h.reader}
	server := serve(t, reader, h.logged)
	h.signed("1.0", build(t, "x", "hello_1.0_amd64.deb"), nil)
	h.catalogue()
	for i, path := range []string{"/api/v1/export", "/reproducible.json"} {
		tag := sendRequest(t, server, http.MethodGet, path).header.Get("ETag")
		reader.lists = 0
		for _, headers := range [][]string{{"If-None-Match", tag}, {"If-None-Match", tag, "Prefer", "wait=50"}, {"If-None-Match", `"x", ` + tag}} {
			if a := sendRequest(t, server, http.MethodGet, path, headers...); a.status != 304 || reader.lists != 0 || a.body != "" {
				t.Errorf("%s with %q: status %d after %d lists", path, headers, a.status, reader.lists)
			}
		}
		// Another file becomes known later than the state of its release changed.
		version := fmt.Sprint(i + 2)
		h.signed(version, build(t, version, "hello_"+version+"_amd64.deb"), nil)
		before := sendRequest(t, server, http.MethodGet, path)
		h.catalogue()
		if a := sendRequest(t, server, http.MethodGet, path, "If-None-Match", before.header.Get("ETag")); a.status != 200 || a.body == before.body {
			t.Errorf("%s: after another package became known: status %d", path, a.status)
		}
	}
}

func TestAnExportThatBreaksOffDoesNotLookComplete(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.signed("1.0", build(t, "x", "hello_1.0_amd64.deb"), nil)
	h.catalogue()
	server := serve(t, &counting{Reader: h.reader, fails: errors.New("the database went away")}, h.logged)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+"/api/v1/export", nil)
	testkit.Check(t, err)
	response, err := new(http.Client).Do(request)
	if err == nil {
		defer response.Body.Close()
		_, err = io.ReadAll(response.Body)
	}
	if err == nil {
		t.Error("the answer ended as if it had all packages")
	}
	wantText(t, h.logged.String(), "the database went away")
}

func TestReproducibleJSONHasTheStatusOfEachPackage(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.signed("1.0", build(t, "x", "hello_1.0_amd64.deb"), nil)
	h.differing("world")
	// Of what is published, one was built by nobody, and one by a single rebuilder.
	for _, source := range []string{"broken", "hard"} {
		published := build(t, "published", source+"_3.0_amd64.deb")
		claim := &attest.Claim{Files: &published.artifacts, Set: published.set}
		copy(claim.Salt[:], attest.PartialSalt)
		n := h.claim(source, "3.0", claim)
		for i := range rebuilders {
			if i == 0 && source == "hard" {
				h.vote(n.ID, i, published)
			} else {
				h.report(n.ID, i, attest.BuildFailed)
			}
		}
	}
	h.evaluate()
	h.catalogue()
	got := map[string]string{}
	var all []dashboard.Verdict
	testkit.Check(t, json.Unmarshal([]byte(h.page("/reproducible.json?suite=stable")), &all))
	for _, v := range all {
		got[fmt.Sprintf("%s %s %s %s", v.Package, v.Version, v.Architecture, v.Release)] = v.Status
		if v.BuildDate == 0 {
			t.Errorf("%s has no date", v.Package)
		}
	}
	want := map[string]string{"hello 1.0 amd64 stable": "reproducible", "world 2.0 amd64 stable": "unreproducible", "broken 3.0 amd64 stable": "FTBFS"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if a := h.get("/reproducible.json?suite=none"); strings.TrimSpace(a.body) != "[]" || a.header.Get("Content-Type") != "application/json" {
		t.Errorf("no packages: %q", a.body)
	}
}

// stalled is a reader whose lists of packages come only when it is released.
type stalled struct {
	blankReader

	asked, released chan struct{}
}

func (stalled) LastUpdate(context.Context) (int64, error) { return 1, nil }

func (s stalled) Packages(ctx context.Context, _ coordinator.PackageFilter, _ int) ([]coordinator.PackageView, error) {
	select {
	case s.asked <- struct{}{}:
		<-s.released
	case <-s.released:
	case <-ctx.Done():
	}
	return nil, nil
}

func TestOnlySoManyExportsAreSentAtATime(t *testing.T) {
	t.Parallel()
	reader := stalled{asked: make(chan struct{}), released: make(chan struct{})}
	server := serve(t, reader, io.Discard)
	export := func(want int) {
		if a := sendRequest(t, server, http.MethodGet, "/api/v1/export"); a.status != want {
			t.Errorf("status %d, want %d", a.status, want)
		}
	}
	var clients sync.WaitGroup
	for range 64 {
		clients.Go(func() { export(http.StatusOK) })
		<-reader.asked
	}
	export(http.StatusServiceUnavailable)
	close(reader.released)
	clients.Wait()
	export(http.StatusOK)
}
