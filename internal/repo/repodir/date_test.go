package repodir_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var noon = time.Date(2020, time.March, 1, 12, 0, 0, 0, time.UTC)

func openEmpty(t *testing.T, format policy.IndexFormat) *repodir.Repository {
	t.Helper()
	r := testkit.Must(repodir.Open(t.TempDir(), format, "stable"))
	t.Cleanup(func() { testkit.Check(t, r.Close()) })
	return r
}

// publishAt publishes a new index while the clock shows the time now.
func publishAt(t *testing.T, r *repodir.Repository, now time.Time) {
	t.Helper()
	r.Renew()
	testkit.Must(r.Write(r.NextDate(now), 0))
	testkit.Check(t, r.Publish())
}

// cachingClient downloads an index as package managers do: only if the server says that it has changed.
type cachingClient struct{ lastModified string }

func (c *cachingClient) wantNewIndex(t *testing.T, r *repodir.Repository) {
	t.Helper()
	request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	request.Header.Set("If-Modified-Since", c.lastModified)
	response := httptest.NewRecorder()
	http.ServeFile(response, request, r.Current())
	if response.Code != http.StatusOK {
		t.Fatalf("a client with the index of %s gets the status %d", c.lastModified, response.Code)
	}
	c.lastModified = response.Header().Get("Last-Modified")
}

func TestAClientGetsARestoredIndexEvenIfAnEarlierFileWasNewerThanItsDate(t *testing.T) {
	t.Parallel()
	for _, format := range []policy.IndexFormat{policy.IndexApt, policy.IndexPacman, policy.IndexRPM} {
		t.Run(string(format), func(t *testing.T) {
			t.Parallel()
			var client cachingClient
			lost := openEmpty(t, format)
			publishAt(t, lost, noon)
			copied := noon.Add(time.Hour + 100*time.Millisecond)
			testkit.Check(t, os.Chtimes(lost.Current(), copied, copied))
			client.wantNewIndex(t, lost)

			publishAt(t, lost, copied.Add(500*time.Millisecond))
			client.wantNewIndex(t, lost)

			restored := openEmpty(t, format)
			openList := func(f repoindex.File) (io.ReadCloser, error) {
				return os.Open(filepath.Join(filepath.Dir(lost.Current()), f.Name))
			}
			testkit.Check(t, restored.Adopt(read(t, lost.Current()), openList))
			publishAt(t, restored, copied.Add(time.Second))
			client.wantNewIndex(t, restored)
		})
	}
}

func TestAFileFromTheFutureHoldsBackNeitherTheNextIndexNorItsClients(t *testing.T) {
	t.Parallel()
	var client cachingClient
	r := openEmpty(t, policy.IndexApt)
	publishAt(t, r, noon)
	tomorrow := noon.Add(24 * time.Hour)
	testkit.Check(t, os.Chtimes(r.Current(), tomorrow, tomorrow))
	client.wantNewIndex(t, r)

	now := noon.Add(time.Minute)
	if date := r.NextDate(now); !date.Equal(now) {
		t.Errorf("the next index is dated %v, want %v", date, now)
	}
	publishAt(t, r, now)
	client.wantNewIndex(t, r)
}
