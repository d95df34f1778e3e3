package fetch_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprosign/reprosign/internal/base/fetch"
)

func TestProbeTellsAMissingFileFromOtherProblems(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		head := r.Method == http.MethodHead
		switch path := r.URL.Path; {
		case path == "/file" && !head:
			t.Error("a file was downloaded although HEAD works")
		case path == "/moved":
			http.Redirect(w, r, "/file", http.StatusFound)
		case path == "/no-head" && head:
			w.WriteHeader(http.StatusMethodNotAllowed)
		case path == "/missing", path == "/head-lies" && head:
			w.WriteHeader(http.StatusNotFound)
		case path == "/gone":
			w.WriteHeader(http.StatusGone)
		case path == "/busy":
			w.WriteHeader(http.StatusServiceUnavailable)
		case path == "/broken":
			panic(http.ErrAbortHandler)
		case path == "/chunked":
			_ = http.NewResponseController(w).Flush()
		case path == "/longer":
			_, _ = w.Write([]byte("longer"))
		default:
			_, _ = w.Write([]byte("file"))
		}
	}))
	defer server.Close()
	prober := fetch.Prober{Client: fetch.Client{HTTP: server.Client()}}
	for _, c := range []struct {
		paths   string
		want    fetch.Summary
		missing bool
	}{
		{paths: "/file"},
		{paths: "/moved"},
		{paths: "/no-head"},
		{paths: "/head-lies"},
		{paths: "/chunked"},
		{paths: "/missing /longer /file"},
		{"/missing /gone /missing", fetch.Summary{Text: "a: HTTP status 404, HTTP status 410", Reached: true}, true},
		{"/missing /busy", fetch.Summary{Text: "a: HTTP status 404, HTTP status 503", Reached: true}, false},
		{"/missing /broken", fetch.Summary{Text: "a: HTTP status 404, connection failed"}, false},
		{"/longer", fetch.Summary{Text: "a: wrong size or digest", Reached: true}, false},
	} {
		var urls []string
		for path := range strings.FieldsSeq(c.paths) {
			urls = append(urls, strings.Replace(server.URL, "//", "//user:secret@", 1)+path+"?token=secret")
		}
		err := fetch.Named("a", prober.Probe(t.Context(), urls, 4))
		if got, _ := fetch.Summarize(err); got != c.want || fetch.All(err, fetch.ErrNotFound) != c.missing {
			t.Errorf("%s: %+v (%v), want %+v and missing: %t", c.paths, got, err, c.want, c.missing)
		}
		if err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: the error has a secret: %v", c.paths, err)
		}
	}
}

// unanswering counts requests, and answers none.
type unanswering struct{ requests int }

func (u *unanswering) RoundTrip(r *http.Request) (*http.Response, error) {
	u.requests++
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestProbeWaitsOnlyOnceForAHostThatDoesNotAnswer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		host := &unanswering{}
		prober := fetch.Prober{Client: fetch.Client{HTTP: &http.Client{Transport: host}}}
		for i := range 2 {
			host.requests = 0
			err := prober.Probe(t.Context(), []string{"http://127.0.0.1/file"}, 4)
			if got, _ := fetch.Summarize(err); got.Text != "timeout" || i > 0 && host.requests > 0 {
				t.Errorf("probe %d: %v after %d requests", i, err, host.requests)
			}
		}
	})
}
