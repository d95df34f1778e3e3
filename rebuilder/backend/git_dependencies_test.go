package backend

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/gomodules"
)

func TestAStatementSaysWhyGoWasNotDownloaded(t *testing.T) {
	empty := httptest.NewServer(http.NotFoundHandler())
	defer empty.Close()
	for _, c := range []struct {
		sumDB   string
		outcome attest.Outcome
		remedy  string
	}{
		{"sum.golang.org " + empty.URL, attest.FetchFailed, "there is no toolchain go1.99.0"},
		{"off", attest.InfraError, "golang.sumdb"},
	} {
		_, err := GoDownloads{Proxy: empty.URL, SumDB: c.sumDB}.fetch(t.Context(), &Site{In: t.TempDir()}, &gomodules.Module{}, "go1.99.0")
		report := Report{}.Explain(err)
		if remedy := report.Environment[attest.EnvironmentRemedy]; report.Outcome != c.outcome || !strings.Contains(remedy, c.remedy) {
			t.Errorf("got %s with remedy %q, want %s with %q", report.Outcome, remedy, c.outcome, c.remedy)
		}
	}
}
