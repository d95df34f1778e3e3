package httpclient_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestProxiesAndRedirectsAreUsedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	mux := http.NewServeMux()
	mux.Handle("/moved", http.RedirectHandler("/missing", http.StatusFound))
	server := httptest.NewServer(mux)
	defer server.Close()
	for asked, want := range map[bool]int{false: http.StatusFound, true: http.StatusNotFound} {
		client := httpclient.New(httpclient.Options{Proxy: asked, Redirects: asked})
		response := testkit.Must(client.Get(server.URL + "/moved"))
		response.Body.Close()
		if proxy := client.Transport.(*http.Transport).Proxy != nil; proxy != asked || response.StatusCode != want {
			t.Errorf("got proxy %v and status %d, want %v and %d", proxy, response.StatusCode, asked, want)
		}
	}
}
