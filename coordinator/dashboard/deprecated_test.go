package dashboard_test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/reprosign/reprosign/coordinator/dashboard"
)

func TestABoardWhoseReaderKnowsNoIndexesShowsNone(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.exempt("firmware", time.Hour)
	server := serve(t, struct{ dashboard.Reader }{h.reader}, io.Discard)
	for path, want := range map[string]string{"/": "<h1>", "/api/v1/indexes": `"indexes": [],` + "\n  " + `"exemptions": []`} {
		a := sendRequest(t, server, http.MethodGet, path)
		if a.status != http.StatusOK {
			t.Errorf("%s: status %d", path, a.status)
		}
		wantText(t, a.body, want)
	}
}
