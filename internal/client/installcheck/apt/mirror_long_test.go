//go:build long

package apt

import (
	"net/http"
	"testing"
)

func TestLongEndlessErrorPageEnds(t *testing.T) {
	m := newMachine(t)
	url := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		writeForEver(w)
	})
	m.use(url)
	wantFiles(t, m.mirror(url), 100, map[string]error{"a": errUnavailable, "b": errUnavailable})
}

func TestLongSilentServerIsGivenUp(t *testing.T) {
	m := newMachine(t)
	url := serve(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	m.use(url)
	wantFiles(t, m.mirror(url), 100, map[string]error{"a": errSlow})
}
