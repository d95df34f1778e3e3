package backend_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

func TestAReportNamesTheFileAndTheStatusButNoAddress(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/missing":
			w.WriteHeader(http.StatusNotFound)
		case "/forbidden":
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer server.Close()
	for path, want := range map[string]struct{ found, remedy string }{
		"/missing":   {"a.tar: HTTP status 404", "the publisher must put the file at its URL"},
		"/forbidden": {"a.tar: HTTP status 403", "the server answers but does not send the right file"},
		"/empty":     {"a.tar: wrong size or digest", "the server answers but does not send the right file"},
	} {
		url := strings.Replace(server.URL, "//", "//user:secret@", 1) + path + "?token=secret"
		_, err := backend.Fetcher{}.Sources(t.Context(), []attest.Source{{Name: "a.tar", Size: 1, URLs: []string{url}}}, t.TempDir())
		said := backend.Report{}.Explain(err).Environment
		if said[attest.EnvironmentFound] != want.found || !strings.HasPrefix(said[attest.EnvironmentRemedy], want.remedy) {
			t.Errorf("%s: the report says %q, want %q", path, said, want)
		}
	}
}

func TestAReportSaysWhyARecipeWasRefused(t *testing.T) {
	t.Parallel()
	recipe := attest.Recipe{Backend: "debian", Sources: []attest.Source{{Name: "a.tar", SHA256: attest.SHA256(nil)}}}
	report := newFixture(t).run(backend.Debian(backend.Fetcher{}), backend.Job{Source: "a", Version: "1", Architecture: "amd64", Recipe: recipe})
	if found := report.Environment[attest.EnvironmentFound]; report.Outcome != attest.BuildFailed || found != "no source is a .dsc" {
		t.Errorf("%s because of %q: %v", report.Outcome, found, report.Err)
	}
}
