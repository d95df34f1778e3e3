package dashboard

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// largeBodies is a reader of a log with large statements.
type largeBodies struct{ Reader }

func (largeBodies) Body(context.Context, attest.Digest) ([]byte, error) {
	return make([]byte, largeFile+1), nil
}

func TestLargeFilesInMemoryAreBounded(t *testing.T) {
	t.Parallel()
	b, err := New(Config{Reader: largeBodies{}})
	testkit.Check(t, err)
	want := func(status int) {
		t.Helper()
		w := httptest.NewRecorder()
		b.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/body/"+attest.SHA256(nil).String(), nil))
		if w.Code != status || (status == http.StatusServiceUnavailable) != (w.Header().Get("Retry-After") != "") {
			t.Errorf("status %d, headers %v, want status %d", w.Code, w.Header(), status)
		}
	}
	want(http.StatusOK)
	if !b.sending.TryAcquire(maxSending) { // also if the first one was not given back
		t.Fatal("a file that was sent still counts")
	}
	want(http.StatusServiceUnavailable)
	b.sending.Release(maxSending)
	want(http.StatusOK)
}
