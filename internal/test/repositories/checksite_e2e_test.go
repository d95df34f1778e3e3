//go:build e2e

package repositories_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// fileServer serves the files in dir on loopback. It omits Last-Modified, so that clients
// notice changes that happen within the same second.
type fileServer struct {
	*httptest.Server

	dir string
	// hidesMissing makes it answer 403 for a missing file, as S3 does.
	hidesMissing atomic.Bool
}

func newFileServer(t *testing.T) *fileServer {
	t.Helper()
	s := &fileServer{dir: t.TempDir()}
	// With a file: URL, apt reads the directory as a user of its own.
	testkit.Check(t, os.Chmod(filepath.Dir(s.dir), 0o755))
	s.Server = httptest.NewServer(http.HandlerFunc(s.serveFile))
	t.Cleanup(s.Close)
	return s
}

func (s *fileServer) serveFile(w http.ResponseWriter, r *http.Request) {
	f, err := http.Dir(s.dir).Open(r.URL.Path)
	if err != nil && s.hidesMissing.Load() {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	if err != nil {
		http.NotFound(w, r)
		return
	}
	defer f.Close()
	http.ServeContent(w, r, "", time.Time{}, f)
}
