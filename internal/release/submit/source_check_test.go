package submit

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/publisher"
)

func TestADebianSourceThatOnlyASnapshotHasIsNotMissing(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/snapshots/") || !strings.HasSuffix(r.URL.Path, "/pool/removed.dsc") {
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	c := Client{Client: &publisher.Client{Policy: &policy.Version{Policy: policy.Policy{
		Suites:   []policy.Suite{{Name: "stable", Archives: []string{"debian"}}},
		Archives: []policy.Archive{{Name: "debian", Format: policy.IndexApt, URLs: []string{server.URL + "/debian"}, Snapshots: server.URL + "/snapshots"}},
	}}}}
	request := attest.Request{Suite: "stable", Recipe: attest.Recipe{Backend: "debian", Sources: []attest.Source{
		{Name: "removed.dsc", URLs: []string{server.URL + "/debian/pool/removed.dsc"}},
		{Name: "never.tar", URLs: []string{server.URL + "/debian/pool/never.tar"}},
	}}}
	problems, err := new(SourceCheck).probe(t.Context(), c.sourcesOf(request), nil)
	if err != nil || len(problems) != 1 || problems[0].name != "never.tar" || !fetch.All(problems[0].err, fetch.ErrNotFound) {
		t.Errorf("problems: %v, %v; want only that never.tar is missing", problems, err)
	}
}
