package pacmantest

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// ServeArchive serves [ArchiveDir], and returns its URL. Like the Arch Linux Archive, the
// server does not respond with 404 for a missing package. It redirects to a second server,
// whose handler is internetArchive.
func (r *Repository) ServeArchive(internetArchive http.HandlerFunc) string {
	second := httptest.NewServer(internetArchive)
	r.t.Cleanup(second.Close)
	dir := filepath.Join(r.Dir, ArchiveDir)
	files := http.FileServer(http.Dir(dir))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		name := path.Base(request.URL.Path)
		_, err := os.Stat(filepath.Join(dir, request.URL.Path))
		if err != nil && strings.Contains(name, ".pkg.tar") {
			http.Redirect(w, request, second.URL+"/download/"+name, http.StatusFound)
			return
		}
		files.ServeHTTP(w, request)
	}))
	r.t.Cleanup(server.Close)
	return server.URL
}
