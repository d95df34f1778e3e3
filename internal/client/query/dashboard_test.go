package query_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/client/query"
)

func serve(t *testing.T, handler http.HandlerFunc) query.Dashboard {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	d, err := query.OpenDashboard(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestListEndsWithTheFilterOrTheLastPage(t *testing.T) {
	t.Parallel()
	d := serve(t, func(w http.ResponseWriter, r *http.Request) {
		const page = `{"releases":[{"source":%q,"opened":"%v"},{"source":%q,"opened":"%v"}],"next":%q}`
		if r.URL.Query().Has("before") {
			fmt.Fprintf(w, page, "c", attest.Time(2), "d", attest.Time(1), "")
		} else {
			fmt.Fprintf(w, page, "a", attest.Time(4), "b", attest.Time(3), "?before=b")
		}
	})
	for filter, want := range map[query.Filter]string{{}: "abcd", {Limit: 2}: "ab", {Limit: 3}: "abc", {Since: 2}: "abc", {Since: 5}: ""} {
		releases, err := d.List(t.Context(), filter)
		var got strings.Builder
		for _, r := range releases {
			got.WriteString(r.Source)
		}
		if err != nil || got.String() != want {
			t.Errorf("%+v: got %q, %v; want %q", filter, &got, err, want)
		}
	}
}

func TestAnExplanationIsAboutTheReleaseAndHasNoControlCharacters(t *testing.T) {
	t.Parallel()
	release := attest.SHA256(nil)
	d := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"release":"%v","builds":[{"rebuilder":"a\u001bb","log":{"url":"/log"}}]}`, release)
	})
	x, err := d.Explain(t.Context(), query.Target{Digest: release})
	if err != nil {
		t.Fatal(err)
	}
	if b := x.Differences.Builds[0]; b.Rebuilder != "a b" || b.Log.URL != d.String()+"/log" {
		t.Errorf("rebuilder %q, log %s", b.Rebuilder, b.Log.URL)
	}
	if _, err := d.Explain(t.Context(), query.Target{Digest: attest.Digest{1}}); err == nil {
		t.Error("a response about another release was accepted")
	}
}
