package backend_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

func TestGoModulesAreAskedForThroughTheRebuildersProxy(t *testing.T) {
	var asked atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Store(r.Host == "modules.invalid:443" && r.Header.Get("Proxy-Authorization") != "")
		w.WriteHeader(http.StatusForbidden)
	}))
	defer server.Close()
	t.Setenv("HTTPS_PROXY", "http://gamma:open-sesame@"+server.Listener.Addr().String())
	cfg, job := golangJob(t, right)
	cfg.Proxy = "https://modules.invalid"
	s := newFixture(t)
	report := s.run(backend.Golang(cfg), job)
	wantOutcome(t, report, attest.FetchFailed, "Forbidden")
	if !asked.Load() || strings.Contains(report.Err.Error()+s.log.String(), "open-sesame") {
		t.Errorf("the proxy was asked: %v; the error is %v", asked.Load(), report.Err)
	}
}
